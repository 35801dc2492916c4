import { KV_SESSION_MIN_MS, type KvStatus } from "../../../src/kv/gen/kv.ts";
import { checkStore, type FinalStore, revisionsOfValues } from "../histories/check-store.ts";
import type { GetEvent, HistoryEvent, RangeEvent, WriteEvent, WriteOutcome } from "../histories/event.ts";
import { HistoryRecorder, shortValue } from "../histories/recorder.ts";
import { TransactionHistory } from "../transaction-history.ts";

/** What became of a write, as its client knows it. */
export type WriteEnd =
  | {
      readonly kind: "ok";
      readonly revision: number;
      readonly prevRevision: number;
      /** 0 for a delete. */
      readonly keyVersion: number;
    }
  | { readonly kind: "conflict"; readonly modRevision: number }
  | { readonly kind: "notFound" }
  /** It was not carried out, and will not be. */
  | { readonly kind: "refused"; readonly status: KvStatus; readonly message: string }
  | { readonly kind: "uncertain" };

/** What a read came to. */
export type ReadEnd =
  /** `revision`: of the store that was read; `modRevision` 0: there is no such key. */
  | {
      readonly kind: "ok";
      readonly revision: number;
      readonly modRevision: number;
      readonly value: string;
      readonly createRevision: number;
      readonly keyVersion: number;
    }
  | { readonly kind: "refused"; readonly status: KvStatus }
  /** No answer. */
  | { readonly kind: "failed" };

const NO_ANSWERS: readonly string[] = ["unknown", "refused", "failed"];

interface WriteNote {
  readonly client: number;
  readonly key: string;
  readonly ifRevision: number | undefined;
  /** Different for each put of a history; null: a delete. */
  readonly value: string | null;
  readonly startMs: number;
  endMs: number;
  end: WriteEnd;
}

interface ReadNote {
  readonly client: number;
  readonly key: string;
  readonly isLinearizable: boolean;
  readonly startMs: number;
  endMs: number;
  end: ReadEnd;
}

/**
 * What clients asked and heard, to be compared with what the store came to.
 *
 * Revisions number all writes in one order, and every answer tells its place in it: a write the revision that it
 * made, a read the revision of the store that it saw. So it need not be searched for an order that explains the
 * history, as with stores that do not tell; it is enough that this one does. It is linearizable when each answer is
 * what the store held at that place (legality), and no answer has a place before that of another one that was
 * known when its call began (real time).
 */
export class SimulatedHistory {
  /** What clients did that tell less: `KvClient` shows only some of the revisions. */
  readonly recorder: HistoryRecorder;
  private readonly writes: WriteNote[] = [];
  private readonly reads: ReadNote[] = [];
  readonly ranges: RangeEvent[] = [];
  readonly transactions: TransactionHistory = new TransactionHistory();
  /** What clients have heard that cannot be, whatever the store holds. */
  private readonly untruths: string[] = [];

  /** @param nowMs  the clock by which `recorder` takes down what it is told */
  constructor(nowMs: () => number = () => 0) {
    this.recorder = new HistoryRecorder(nowMs);
  }

  get size(): number {
    return this.writes.length + this.reads.length + this.recorder.size + this.transactions.size;
  }

  /** How many operations came to an answer. */
  get answered(): number {
    const writes = this.writes.filter(({ end }) => end.kind !== "uncertain" && end.kind !== "refused");
    const recorded = this.recorder.events().filter(({ outcome }) => !NO_ANSWERS.includes(outcome.kind));
    const reads = this.reads.filter(({ end }) => end.kind === "ok");
    return writes.length + reads.length + recorded.length + this.transactions.answered;
  }

  beginWrite(
    client: number,
    key: string,
    value: string | null,
    startMs: number,
    ifRevision?: number,
  ): (end: WriteEnd, endMs: number) => void {
    const endMs = Number.POSITIVE_INFINITY;
    const note: WriteNote = { client, key, ifRevision, value, startMs, endMs, end: { kind: "uncertain" } };
    this.writes.push(note);
    return (end, at) => {
      note.end = end;
      note.endMs = at;
    };
  }

  beginRead(
    client: number,
    key: string,
    isLinearizable: boolean,
    startMs: number,
  ): (end: ReadEnd, endMs: number) => void {
    const endMs = Number.POSITIVE_INFINITY;
    const note: ReadNote = { client, key, isLinearizable, startMs, endMs, end: { kind: "failed" } };
    this.reads.push(note);
    return (end, at) => {
      note.end = end;
      note.endMs = at;
    };
  }

  /** The same for the checkers of histories, which know nothing of the store. Without transactions. */
  events(): HistoryEvent[] {
    const events = [
      ...this.writes.map(writeEvent),
      ...this.reads.map(readEvent),
      ...this.ranges.map(shortRange),
      ...this.recorder.events(),
    ];
    return events.sort((a, b) => a.call - b.call);
  }

  /** A client was told that its session has expired, so long after an answer to a write of that session. */
  sessionExpired(client: number, idleMs: number): void {
    if (idleMs < KV_SESSION_MIN_MS)
      this.untruths.push(`client ${client}'s session has expired after ${Math.round(idleMs)} ms`);
  }

  /** What is wrong; empty when the history is linearizable and each write was carried out as often as it may be. */
  problems(store: FinalStore): string[] {
    return [
      ...this.untruths,
      ...this.illegalWrites(store),
      ...this.illegalReads(store),
      ...this.outOfTime(),
      ...checkStore(this.recorder.events(), store),
      ...this.transactions.problems(store),
    ];
  }

  private illegalWrites(store: FinalStore): string[] {
    const problems: string[] = [];
    const made = revisionsOfValues(
      this.writes.map(({ key }) => key),
      store,
    );
    for (const write of this.writes) {
      const { key, value, end } = write;
      const revisions = value === null ? [] : (made.get(`${key}=${shortValue(value)}`) ?? []);
      const at = end.kind === "ok" && value === null ? store.get(Buffer.from(key), end.revision) : undefined;
      if (revisions.length > 1)
        problems.push(`${describeWrite(write)} was carried out at ${revisions.join(" and ")}`);
      if (end.kind === "ok" && value !== null && revisions[0] !== end.revision)
        problems.push(
          `${describeWrite(write)}, but the store has it at ${revisions.join() || "no revision"}`,
        );
      if (end.kind === "ok" && value === null && at !== undefined)
        problems.push(`${describeWrite(write)}, but it is there`);
      if (end.kind === "ok") {
        const before = store.get(Buffer.from(key), end.revision - 1)?.modRevision ?? 0;
        if (end.revision > 1 && before !== end.prevRevision)
          problems.push(`${describeWrite(write)}, before it there was ${before}`);
      }
      const wasRefused = end.kind === "refused" || end.kind === "conflict";
      if (wasRefused && revisions.length > 0)
        problems.push(`${describeWrite(write)}, and yet was carried out`);
    }
    return problems;
  }

  private illegalReads(store: FinalStore): string[] {
    const problems: string[] = [];
    for (const read of this.reads) {
      const { key, end } = read;
      if (end.kind !== "ok") continue;
      // Revision 0 has nothing; to the store it would mean "now".
      const pair = end.revision === 0 ? undefined : store.get(Buffer.from(key), end.revision);
      const isRight =
        pair === undefined
          ? end.modRevision === 0
          : pair.modRevision === end.modRevision && Buffer.from(pair.value).toString() === end.value;
      if (!isRight)
        problems.push(`${describeRead(read)}, but the store had ${pair?.modRevision ?? 0} there then`);
    }
    return problems;
  }

  /** Goes through all calls and answers in the order of time. */
  private outOfTime(): string[] {
    const problems: string[] = [];
    const moments: { readonly atMs: number; readonly isStart: boolean; readonly note: Placed }[] = [];
    for (const note of this.placed()) {
      moments.push({ atMs: note.startMs, isStart: true, note });
      moments.push({ atMs: note.endMs, isStart: false, note });
    }
    // Of the same moment the calls come first: they may not have known of the answers.
    moments.sort((a, b) => a.atMs - b.atMs || Number(b.isStart) - Number(a.isStart));
    let known: Placed | undefined;
    const knownAtStart = new Map<Placed, Placed | undefined>();
    for (const { isStart, note } of moments) {
      if (isStart) knownAtStart.set(note, known);
      else {
        const before = knownAtStart.get(note);
        if (before !== undefined && !mayFollow(note, before))
          problems.push(
            `${note.name} at ${note.revision}, after ${before.name} at ${before.revision} was known`,
          );
        if (known === undefined || note.revision > known.revision) known = note;
      }
    }
    return problems;
  }

  private placed(): Placed[] {
    const placed: Placed[] = [];
    for (const write of this.writes) {
      const { startMs, endMs, end } = write;
      if (end.kind === "ok")
        placed.push({ startMs, endMs, revision: end.revision, isWrite: true, name: describeWrite(write) });
    }
    for (const read of this.reads) {
      const { startMs, endMs, end, isLinearizable } = read;
      if (end.kind === "ok" && isLinearizable)
        placed.push({ startMs, endMs, revision: end.revision, isWrite: false, name: describeRead(read) });
    }
    return [...placed, ...this.transactions.placed()];
  }
}

/** An operation whose place in the order of all writes is known. */
export interface Placed {
  readonly startMs: number;
  readonly endMs: number;
  readonly revision: number;
  readonly isWrite: boolean;
  readonly name: string;
}

function mayFollow(later: Placed, earlier: Placed): boolean {
  return later.isWrite ? later.revision > earlier.revision : later.revision >= earlier.revision;
}

function describeWrite({ client, key, value, end }: WriteNote): string {
  return `client ${client}'s ${value === null ? `delete of ${key}` : `put of ${key}=${value}`} (${JSON.stringify(end)})`;
}

function describeRead({ client, key, end }: ReadNote): string {
  return `client ${client}'s read of ${key} (${JSON.stringify(end)})`;
}

function writeEvent({ client, key, value, ifRevision, startMs, endMs, end }: WriteNote): WriteEvent {
  const span = { process: client, call: startMs, return: Number.isFinite(endMs) ? endMs : null };
  const request = { ...span, key, ...(ifRevision === undefined ? {} : { ifRevision }) };
  const outcome = outcomeOf(end);
  return value === null
    ? { ...request, op: "delete", outcome }
    : { ...request, op: "put", value: shortValue(value), outcome };
}

function outcomeOf(end: WriteEnd): WriteOutcome {
  if (end.kind === "uncertain") return { kind: "unknown" };
  return end.kind === "refused" ? { kind: "refused" } : end;
}

function readEvent({ client, key, isLinearizable, startMs, endMs, end }: ReadNote): GetEvent {
  const consistency = isLinearizable ? "linearizable" : "serializable";
  const span = { process: client, call: startMs, return: Number.isFinite(endMs) ? endMs : null };
  const request = { ...span, op: "get", key, consistency } as const;
  if (end.kind !== "ok") return { ...request, outcome: { kind: "failed" } };
  const { revision, modRevision, createRevision, keyVersion, value } = end;
  const pair =
    modRevision === 0 ? null : { key, value: shortValue(value), createRevision, modRevision, keyVersion };
  return { ...request, outcome: { kind: "ok", revision, pair } };
}

function shortRange(event: RangeEvent): RangeEvent {
  const { outcome } = event;
  if (outcome.kind !== "ok") return event;
  const pairs = outcome.pairs.map((pair) => ({ ...pair, value: shortValue(pair.value) }));
  return { ...event, outcome: { ...outcome, pairs } };
}
