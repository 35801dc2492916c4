import type {
  DeleteRequest,
  GetOutcome,
  GetRequest,
  HistoryEvent,
  PutRequest,
  RangeOutcome,
  RangeRequest,
  WriteOutcome,
} from "../../support/histories/event.ts";
import { HistoryRecorder } from "../../support/histories/recorder.ts";
import { seededRandom } from "../../support/seeded-random.ts";
import { CorrectStore } from "./correct-store.ts";

export interface RandomHistoryOptions {
  readonly seed: number;
  readonly processes: number;
  readonly keys: number;
  /** Calls, retries included. */
  readonly operations: number;
  /** How many of 1 000 writes end without an answer. Default: 100. */
  readonly unknownPerMille?: number;
  /** How many of 1 000 writes tell their session. Default: 500. */
  readonly sessionPerMille?: number;
  /** How many of 1 000 gets do not tell the store's revision. Default: 300. */
  readonly silentPerMille?: number;
  /** Default: true. */
  readonly hasDeletes?: boolean;
  /** Only puts, deletes and plain linearizable gets. Default: false. */
  readonly isPlain?: boolean;
  /** Values of which each may be written several times; default: none is. */
  readonly values?: readonly string[];
}

type WriteRequest = PutRequest | DeleteRequest;

/** What a process is in the middle of: from one step of the simulation to the next. */
type Step = () => void;

/** What has happened to a real store, told as clients would tell it. A write may take effect long after it was given up. */
export function randomHistory(options: RandomHistoryOptions): HistoryEvent[] {
  return new RandomHistory(options).run();
}

class RandomHistory {
  private readonly options: Required<Omit<RandomHistoryOptions, "values">> &
    Pick<RandomHistoryOptions, "values">;
  private readonly random: () => number;
  private readonly store = new CorrectStore();
  private readonly recorder: HistoryRecorder;
  private readonly processes: Process[];
  private readonly stragglers: WriteRequest[] = [];
  private nowMs = 0;
  private values = 0;
  private started: number;

  constructor(options: RandomHistoryOptions) {
    const defaults = {
      unknownPerMille: 100,
      sessionPerMille: 500,
      silentPerMille: 300,
      hasDeletes: true,
      isPlain: false,
    };
    this.options = { ...defaults, ...options };
    this.random = seededRandom(options.seed);
    this.recorder = new HistoryRecorder(() => this.nowMs);
    this.started = options.processes;
    this.processes = Array.from({ length: options.processes }, (_, number) => new Process(number));
  }

  run(): HistoryEvent[] {
    while (this.recorder.size < this.options.operations) {
      // Now and then two things happen at the same time.
      if (this.random() < 0.9) this.nowMs += 1;
      if (this.stragglers.length > 0 && this.random() < 0.05) this.arrive();
      const process = this.pick(this.processes);
      const next = process.next;
      process.next = undefined;
      if (next === undefined) this.begin(process);
      else next();
    }
    return this.recorder.events();
  }

  /** A write that its client has given up comes to the store, or is lost for good. */
  private arrive(): void {
    const [write] = this.stragglers.splice(Math.floor(this.random() * this.stragglers.length), 1);
    if (this.random() < 0.7) this.store.write(storeWrite(write!));
  }

  private begin(process: Process): void {
    const dice = this.random();
    if (process.retry !== undefined) this.beginWrite(process, process.retry);
    else if (dice < 0.35) this.beginWrite(process, this.put(process));
    else if (dice < 0.5 && this.options.hasDeletes) this.beginWrite(process, this.delete(process));
    else if (dice < 0.9 || this.options.isPlain) this.beginGet(process);
    else this.beginRange(process);
  }

  private put(process: Process): PutRequest {
    const key = this.key();
    return { op: "put", key, value: this.value(), ...this.condition(key), ...this.session(process) };
  }

  private delete(process: Process): DeleteRequest {
    const key = this.key();
    return { op: "delete", key, ...this.condition(key), ...this.session(process) };
  }

  private condition(key: string): { ifRevision?: number } {
    if (this.options.isPlain || this.random() < 0.6) return {};
    const now = this.store.get(key)?.modRevision ?? 0;
    return { ifRevision: this.random() < 0.8 ? now : Math.floor(this.random() * (this.store.revision + 1)) };
  }

  private session(process: Process): { session?: string; sequence?: number } {
    return this.happens(this.options.sessionPerMille) ? process.nextSession() : {};
  }

  private beginWrite(process: Process, request: WriteRequest): void {
    const { random } = this;
    process.retry = undefined;
    const end = this.recorder.beginWrite(process.number, request);
    const isLost = this.happens(this.options.unknownPerMille);
    const isLostBefore = isLost && random() < 0.6;
    process.next = () => {
      if (random() < 0.03) return end({ kind: "refused" });
      if (isLostBefore) {
        this.stragglers.push(request);
        return this.giveUp(process, request, end);
      }
      const outcome = this.store.write(storeWrite(request));
      process.next = () => {
        if (isLost) return this.giveUp(process, request, end);
        end(outcome);
        if (outcome.kind === "refused") process.drawSession();
      };
    };
  }

  /** Some clients wait for ever, and another takes their place; some send the same again, most go on. */
  private giveUp(process: Process, request: WriteRequest, end: (outcome: WriteOutcome) => void): void {
    if (this.random() < 0.1) {
      this.processes[this.processes.indexOf(process)] = new Process(this.started++);
      return;
    }
    end({ kind: "unknown" });
    if (request.session !== undefined && this.random() < 0.5) process.retry = request;
  }

  private beginGet(process: Process): void {
    const key = this.key();
    const read = this.read();
    const request: GetRequest = { op: "get", key, ...read.request };
    const end = this.recorder.beginGet(process.number, request);
    const isSilent = this.happens(this.options.silentPerMille);
    process.next = () => {
      const revision = read.position(this.store.revision);
      const outcome: GetOutcome =
        revision === undefined
          ? { kind: "future" }
          : {
              kind: "ok",
              ...(isSilent ? {} : { revision: Math.max(revision, read.isPast ? this.store.revision : 0) }),
              pair: this.store.get(key, revision),
            };
      process.next = () => end(this.random() < 0.03 ? { kind: "failed" } : outcome);
    };
  }

  private beginRange(process: Process): void {
    const bounds = [this.key(), this.random() < 0.3 ? "" : this.key()].sort();
    const [start, end] = this.random() < 0.3 ? [bounds[0]!, ""] : [bounds[0]!, bounds[1]!];
    const read = this.read();
    const limit = this.random() < 0.3 ? { limit: 1 + Math.floor(this.random() * 2) } : {};
    const request: RangeRequest = { op: "range", start, end, ...limit, ...read.request };
    const finish = this.recorder.beginRange(process.number, request);
    process.next = () => {
      const revision = read.position(this.store.revision);
      let outcome: RangeOutcome = { kind: "future" };
      if (revision !== undefined) {
        const all = this.store.range(start, end, revision);
        const pairs = all.slice(0, limit.limit ?? all.length);
        outcome = { kind: "ok", revision, pairs, more: pairs.length < all.length };
      }
      process.next = () => finish(outcome);
    };
  }

  /** How a read is made, and which revision it sees of a store of some revision. */
  private read(): {
    readonly request: { readonly consistency: "linearizable" | "serializable"; readonly at?: number };
    readonly isPast: boolean;
    readonly position: (revision: number) => number | undefined;
  } {
    const dice = this.options.isPlain ? 0 : this.random();
    if (dice < 0.7)
      return { request: { consistency: "linearizable" }, isPast: false, position: (revision) => revision };
    if (dice < 0.85) {
      const lag = Math.floor(this.random() * 6);
      const position = (revision: number): number => Math.max(0, revision - lag);
      return { request: { consistency: "serializable" }, isPast: false, position };
    }
    const at = 1 + Math.floor(this.random() * (this.store.revision + 2));
    const position = (revision: number): number | undefined => (at > revision ? undefined : at);
    return { request: { consistency: "linearizable", at }, isPast: true, position };
  }

  private key(): string {
    return `k${Math.floor(this.random() * this.options.keys)}`;
  }

  private value(): string {
    if (this.options.values !== undefined) return this.pick(this.options.values);
    this.values += 1;
    return `v${this.values}`;
  }

  private happens(perMille: number): boolean {
    return this.random() * 1000 < perMille;
  }

  private pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.random() * items.length)]!;
  }
}

class Process {
  readonly number: number;
  next: Step | undefined;
  /** A write of unknown outcome that is to be sent again. */
  retry: WriteRequest | undefined;
  private sessions = 0;
  private sequence = 0;

  constructor(number: number) {
    this.number = number;
  }

  nextSession(): { session: string; sequence: number } {
    this.sequence += 1;
    return { session: `s${this.number}.${this.sessions}`, sequence: this.sequence };
  }

  drawSession(): void {
    this.sessions += 1;
    this.sequence = 0;
  }
}

function storeWrite(request: WriteRequest) {
  const { key, ifRevision, session, sequence } = request;
  return { key, value: request.op === "put" ? request.value : null, ifRevision, session, sequence };
}
