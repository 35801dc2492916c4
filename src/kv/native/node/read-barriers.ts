import type { ConfirmedRead, LogIndex, Raft, ServerId, Term } from "../../../raft/index.ts";
import type { ReadRequester } from "../../../raft/read-index.ts";
import type { Clock } from "../../platform/ports.ts";
import type { StateMachine } from "../state/state-machine.ts";
import type { Peers } from "./peers/peers.ts";

export interface ReadBarriersOptions {
  readonly raft: Pick<Raft, "role" | "leader" | "term" | "readIndex" | "learnCommit">;
  readonly peers: Pick<Peers, "readIndex">;
  readonly clock: Clock;
  /** Schedules `flush` for the end of this turn of the event loop. */
  readonly wake: () => void;
  readonly machine: Pick<StateMachine, "appliedIndex">;
  /** The longest time that a read waits for its barrier. */
  readonly requestTimeoutMs: number;
}

interface Reader {
  readonly resolve: (passed: boolean) => void;
  readonly deadlineMs: number;
}

/** Reads that the leader has confirmed, and that may proceed once the entries up to `index` are applied. */
interface ConfirmedReaders {
  readers: Reader[];
  readonly index: LogIndex;
}

/** A ReadIndex request to the leader, and the local reads that wait for it. */
interface LeaderRequest {
  readonly leader: ServerId;
  readers: Reader[];
}

/** A ReadIndex request to the local consensus core, on behalf of local reads or of a follower. */
type Confirmation =
  | { readonly kind: "readers"; readers: Reader[] }
  | {
      readonly kind: "peer";
      readonly resolve: (index: LogIndex | null) => void;
      readonly deadlineMs: number;
    };

/**
 * Provides linearizable reads on every server (ReadIndex, dissertation §6.4). A read may proceed once the leader has
 * confirmed its leadership, and this server has applied the entries that were committed at that time.
 *
 * Reads in one turn of the event loop share one confirmation. A follower has one request to the leader in flight at a
 * time, and reads that arrive meanwhile share the next.
 */
export class ReadBarriers {
  private readonly options: ReadBarriersOptions;
  private waiting: Reader[] = [];
  /** The ReadIndex requests that the consensus core has yet to confirm, by request id. */
  private readonly confirming = new Map<number, Confirmation>();
  private request: LeaderRequest | null = null;
  private awaitingApply: ConfirmedReaders[] = [];
  /** The barrier that all reads in this turn of the event loop share. It has a single item in `waiting`. */
  private joinable: Promise<boolean> | null = null;
  private nextId = 1;
  private stopped = false;

  constructor(options: ReadBarriersOptions) {
    this.options = options;
  }

  /** Resolves with true once a local read is linearizable, or with false on a timeout or shutdown. */
  pass(): Promise<boolean> {
    if (this.stopped) return Promise.resolve(false);
    this.joinable ??= new Promise((resolve) => {
      this.waiting.push({ resolve, deadlineMs: this.deadlineMs() });
      this.options.wake();
    });
    return this.joinable;
  }

  /** Resolves with a read index for a follower, or with null if this server cannot confirm that it is the leader. */
  readIndexForPeer(requester: ReadRequester): Promise<LogIndex | null> {
    const id = this.nextId++;
    if (this.stopped || !this.options.raft.readIndex(id, requester)) return Promise.resolve(null);
    return new Promise((resolve) => {
      this.confirming.set(id, { kind: "peer", resolve, deadlineMs: this.deadlineMs() });
      this.options.wake();
    });
  }

  /** Some readers wait only for entries to be applied. */
  get awaitEntries(): boolean {
    return this.awaitingApply.length > 0;
  }

  flush(): void {
    this.joinable = null;
    const { raft } = this.options;
    if (this.request !== null && raft.leader !== 0 && raft.leader !== this.request.leader)
      this.retryAtNewLeader(this.request);
    if (this.waiting.length === 0) return;
    if (raft.role === "leader") {
      const id = this.nextId++;
      raft.readIndex(id);
      this.confirming.set(id, { kind: "readers", readers: this.takeWaiting() });
    } else if (raft.leader !== 0 && this.request === null) {
      void this.ask({ leader: raft.leader, readers: this.takeWaiting() });
    }
  }

  confirmed({ id, index }: ConfirmedRead): void {
    const confirmation = this.takeConfirmation(id);
    if (confirmation?.kind === "peer") confirmation.resolve(index);
    else if (confirmation !== undefined) this.releaseWhenApplied(confirmation.readers, index);
  }

  /** Handles a request that was not confirmed before leadership was lost. Its reads retry at the next leader. */
  refused(id: number): void {
    const confirmation = this.takeConfirmation(id);
    if (confirmation?.kind === "peer") confirmation.resolve(null);
    else if (confirmation !== undefined) this.waitAgain(confirmation.readers);
  }

  /** Releases the reads that were waiting for entries up to `index` to be applied. */
  applied(index: LogIndex): void {
    if (this.awaitingApply.length === 0) return;
    const remaining = this.awaitingApply.filter((group) => group.index > index);
    for (const group of this.awaitingApply) if (group.index <= index) settle(group.readers, true);
    this.awaitingApply = remaining;
  }

  /** Fails the reads that have timed out. */
  poll(nowMs: number): void {
    this.joinable = null;
    this.waiting = failExpired(this.waiting, nowMs);
    if (this.request !== null) this.request.readers = failExpired(this.request.readers, nowMs);
    for (const group of this.awaitingApply) group.readers = failExpired(group.readers, nowMs);
    for (const [id, confirmation] of this.confirming) {
      if (confirmation.kind === "readers") {
        confirmation.readers = failExpired(confirmation.readers, nowMs);
      } else if (confirmation.deadlineMs <= nowMs) {
        this.confirming.delete(id);
        confirmation.resolve(null);
      }
    }
  }

  /** Fails all pending and future reads, because the server is stopping. */
  stop(): void {
    this.stopped = true;
    this.poll(Number.POSITIVE_INFINITY);
    this.request = null;
  }

  private async ask(request: LeaderRequest): Promise<void> {
    const { peers, clock, raft, wake } = this.options;
    this.request = request;
    const lastDeadlineMs = request.readers[request.readers.length - 1]!.deadlineMs;
    let answer: { index: LogIndex; term: Term } | null = null;
    try {
      answer = await peers.readIndex(request.leader, Math.max(1, lastDeadlineMs - clock.nowMs()), raft.term);
    } catch {
      // Ignore a failed call to the leader. The reads are queued again below, until a leader responds.
    }
    if (this.request !== request) return;
    this.request = null;
    if (answer === null) {
      this.waitAgain(request.readers);
      return;
    }
    raft.learnCommit(answer.term, answer.index);
    this.releaseWhenApplied(request.readers, answer.index);
    wake();
  }

  /** Requeues the reads after a leader change, because the former leader may never respond. */
  private retryAtNewLeader({ readers }: LeaderRequest): void {
    this.request = null;
    this.waitAgain(readers);
  }

  private releaseWhenApplied(readers: Reader[], index: LogIndex): void {
    if (index <= this.options.machine.appliedIndex) settle(readers, true);
    else this.awaitingApply.push({ readers, index });
  }

  private waitAgain(readers: Reader[]): void {
    this.waiting = readers.concat(this.waiting);
  }

  private takeWaiting(): Reader[] {
    const taken = this.waiting;
    this.waiting = [];
    return taken;
  }

  private takeConfirmation(id: number): Confirmation | undefined {
    const confirmation = this.confirming.get(id);
    this.confirming.delete(id);
    return confirmation;
  }

  private deadlineMs(): number {
    return this.options.clock.nowMs() + this.options.requestTimeoutMs;
  }
}

/** Fails the reads that have timed out, and returns the others. */
function failExpired(readers: Reader[], nowMs: number): Reader[] {
  if (readers.every(({ deadlineMs }) => deadlineMs > nowMs)) return readers;
  settle(
    readers.filter(({ deadlineMs }) => deadlineMs <= nowMs),
    false,
  );
  return readers.filter(({ deadlineMs }) => deadlineMs > nowMs);
}

function settle(readers: readonly Reader[], passed: boolean): void {
  for (const { resolve } of readers) resolve(passed);
}
