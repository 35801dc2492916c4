import { PendingResult } from "../../../oncrpc/pending-result.ts";
import type { LogIndex, Raft, ServerId, Term } from "../../../raft/index.ts";
import { KV_SESSION_MIN_MS, KvStatus } from "../../gen/kv.ts";
import { LOG_ENTRY_MAX } from "../../gen/log.ts";
import type { Clock } from "../../platform/ports.ts";
import { type KvCall, renewsLease } from "../../protocol/procedures.ts";
import { refusal, statusOfReply } from "../../protocol/refusal.ts";
import type { Log } from "../log/log.ts";
import { commandArgs, encodeCommand, stampCommand } from "../state/command.ts";
import type { UnreadResult } from "../state/transactions.ts";
import type { WriteResult } from "../state/writes.ts";
import type { FeatureLevels } from "./feature-levels.ts";
import { IndexQueue } from "./index-queue.ts";
import type { LogTime } from "./log-time.ts";
import type { LeaderLine } from "./peers/leader-line.ts";
import {
  answer,
  giveUp,
  giveUpBusy,
  giveUpUncertain,
  isTrueOf,
  type PendingWrite,
  uncertainOr,
  type WriteAnswer,
} from "./pending-write.ts";
import { ProposalWindow } from "./proposal-window.ts";

export type { WriteAnswer };

interface ProposedWrite {
  readonly index: LogIndex;
  readonly write: PendingWrite;
}

/** A write in the hands of another server, which leads or did. */
interface Forward {
  readonly number: number;
  readonly write: PendingWrite;
  readonly leader: ServerId;
}

export interface WriteQueueOptions {
  readonly raft: Pick<Raft, "role" | "leader" | "propose">;
  readonly line: Pick<LeaderLine, "forward">;
  readonly clock: Clock;
  /** Asks for a `flush` at the end of this turn. */
  readonly wake: () => void;
  readonly levels: Pick<FeatureLevels, "reached" | "reach" | "obstacleTo">;
  /** To stamp commands with; as long as it is not known they wait. */
  readonly logTime: Pick<LogTime, "nowMs">;
  /** Finds the results that a transaction lacks. It never rejects. */
  readonly replay: (argBytes: Uint8Array, unread: UnreadResult) => Promise<WriteResult>;
  /** False: entries of this total size do not fit on the disk. */
  readonly hasRoomFor: (bytes: number, entries: number) => boolean;
  readonly log: Pick<Log, "pendingRoomFor" | "shortage">;
  /** A client gets an answer within this time, unless bulk data is being replicated. */
  readonly requestTimeoutMs: number;
  /**
   * Commands that wait to be proposed, here or by the leader, in bytes; beyond, writes are answered KV_BUSY.
   * Default: 64 MiB.
   */
  readonly waitingBytesLimit?: number;
}

const WAITING_BYTES = 64 << 20;
/** How much longer than the request timeout a write may wait while entries cross a slow link. */
export const TRANSFER_WAIT_MS = 30_000;

const OUT_OF_FILES =
  "the leader has too many open files; nothing was written, but reads still work; raise its limit (ulimit -n)";

const asItIs = (answered: WriteAnswer): WriteAnswer => answered;

/**
 * Writes on their way into the log. A write waits here until this server can propose it (when it leads) or
 * hand it to the leader, then until its entry is applied; if leadership moves meanwhile it is tried again
 * where that cannot apply it twice. What cannot be known is answered KV_UNCERTAIN, never as a plain failure.
 */
export class WriteQueue {
  private readonly options: WriteQueueOptions;
  private waiting: PendingWrite[] = [];
  private waitingBytes = 0;
  private reading = 0;
  /** Proposed in this term of office, by the index of their entries. */
  private readonly proposed = new IndexQueue<PendingWrite>();
  /** Proposed in earlier ones, without a session: what becomes of their entries must be awaited. */
  private undecided: ProposedWrite[] = [];
  /** Calls to the leader whose answers are awaited. */
  private readonly forwards = new IndexQueue<Forward>();
  private nextForward = 1;
  private forwardedBytes = 0;
  /** Writes that are newer than what the log may hold, until it may. */
  private readonly held = new Set<PendingWrite>();
  private heldBytes = 0;
  /** The leader that was asked last. */
  private askedLeader: ServerId = 0;
  /**
   * The last entry whose write timed out, until it is applied; 0: none. Nothing is proposed meanwhile. Retries
   * could otherwise fill the log faster than slow disks take it, and no write would ever be in time again.
   */
  private overdueIndex: LogIndex = 0;
  /** The times of the writes that have come in this turn. */
  private turn: Pick<PendingWrite, "deadlineMs" | "takenAtMs"> | null = null;
  private readonly window: ProposalWindow;
  /** Until this time, writes may exceed their deadlines by `TRANSFER_WAIT_MS`. */
  private transferEndsMs = Number.NEGATIVE_INFINITY;
  /** Writes are waiting for the next log segment. */
  private awaitsRoom = false;
  private stopped = false;

  constructor(options: WriteQueueOptions) {
    this.options = options;
    this.window = new ProposalWindow(options.clock);
  }

  /** Writes that are not answered yet. */
  get size(): number {
    const inHand = this.waiting.length + this.held.size + this.forwards.size;
    return inHand + this.proposed.size + this.undecided.length;
  }

  /** @param argBytes  the XDR form of valid arguments; copied */
  submit(
    procedure: KvCall,
    argBytes: Uint8Array,
    exactlyOnce: boolean,
    rightsVersion: number = 0,
  ): PromiseLike<WriteAnswer> {
    return this.submitFor(asItIs, procedure, argBytes, exactlyOnce, rightsVersion);
  }

  /** The same as `submit(…).then(reply)`, without a promise. */
  submitFor<Reply>(
    reply: (answer: WriteAnswer) => Reply,
    procedure: KvCall,
    argBytes: Uint8Array,
    exactlyOnce: boolean,
    rightsVersion: number,
  ): PromiseLike<Reply> {
    const { clock, requestTimeoutMs, waitingBytesLimit = WAITING_BYTES, wake } = this.options;
    if (this.stopped) return Promise.resolve(reply(refusal(KvStatus.KV_UNAVAILABLE)));
    if (this.waitingBytes + this.forwardedBytes + this.heldBytes > waitingBytesLimit)
      return Promise.resolve(reply(refusal(KvStatus.KV_BUSY)));
    const command = encodeCommand(procedure, argBytes, rightsVersion);
    if (command.length > LOG_ENTRY_MAX)
      return Promise.resolve(
        reply(refusal(KvStatus.KV_TOO_LARGE, "the request exceeds 2 MiB; split it into several requests")),
      );
    this.turn ??= { deadlineMs: clock.nowMs() + requestTimeoutMs, takenAtMs: clock.timeOfDayMs() };
    const { deadlineMs, takenAtMs } = this.turn;
    const result = new PendingResult<Reply>();
    this.enqueue({
      procedure,
      rightsVersion,
      command,
      exactlyOnce,
      deadlineMs,
      takenAtMs,
      result,
      reply,
      term: 0,
      uncertain: false,
    });
    wake();
    return result;
  }

  /** Moves what waits: into the log, when this server leads; to the leader, when it is known. */
  flush(): void {
    this.turn = null;
    const { raft } = this.options;
    if (raft.leader !== 0 && raft.leader !== this.askedLeader) this.leaveFormerLeader(raft.leader);
    this.holdNewer();
    if (this.waiting.length === 0) return;
    if (raft.role === "leader") this.proposeWaiting();
    else if (raft.leader !== 0) this.forwardWaiting(raft.leader);
  }

  /** The entry at `index` was applied with this result (null: it was no write). */
  applied(index: LogIndex, term: Term, result: WriteResult | null): void {
    const write = this.proposed.delete(index);
    if (write !== undefined) this.decide(write, term, result);
    if (this.window.applied(index) && this.waiting.length > 0) this.options.wake();
    if (this.undecided.length > 0) this.decideEarlier(index, term, result);
    if (this.overdueIndex !== 0 && index >= this.overdueIndex) this.resume();
  }

  /**
   * This server does not lead any more. Its writes may be lost or may be applied later by the next leader:
   * those with a session are tried again at once, the others when their index is applied. That can be long
   * after this server has proposed something else there in another term of office.
   */
  leadershipLost(): void {
    for (const [index, write] of this.proposed) {
      if (write.exactlyOnce) {
        this.tryAgainUncertain(write);
      } else {
        this.undecided.push({ index, write });
      }
    }
    this.proposed.clear();
    this.window.clear();
    this.transferEndsMs = Number.NEGATIVE_INFINITY;
    this.overdueIndex = 0;
  }

  /** Bulk data is being replicated. Timing writes out now would only make their clients send them again. */
  allowForTransfer(): void {
    this.transferEndsMs = this.options.clock.nowMs() + this.options.requestTimeoutMs / 2;
  }

  /** Answers the writes whose time is over. */
  sweep(nowMs: number): void {
    this.turn = null;
    this.expireOwn(nowMs < this.transferEndsMs ? nowMs - TRANSFER_WAIT_MS : nowMs);
    for (const [, forward] of this.forwards) {
      if (forward.leader === this.options.raft.leader && !this.stopped) continue;
      if (forward.write.deadlineMs <= nowMs && this.endForward(forward)) giveUpUncertain(forward.write);
    }
  }

  private expireOwn(nowMs: number): void {
    if (this.waiting.some((write) => write.deadlineMs <= nowMs)) {
      const kept = this.waiting.filter((write) => write.deadlineMs > nowMs);
      const isBusy = this.overdueIndex !== 0 || (this.awaitsRoom && this.options.raft.role === "leader");
      const refuse = isBusy && !this.stopped ? giveUpBusy : giveUp;
      for (const write of this.waiting) if (write.deadlineMs <= nowMs) refuse(write);
      this.waiting = kept;
      this.waitingBytes = kept.reduce((bytes, write) => bytes + write.command.length, 0);
    }
    for (const write of this.held) if (write.deadlineMs <= nowMs && this.release(write)) giveUp(write);
    for (const [index, write] of this.proposed) {
      if (write.deadlineMs > nowMs) continue;
      this.overdueIndex = Math.max(this.overdueIndex, index);
      this.proposed.delete(index);
      giveUpUncertain(write);
    }
    if (this.undecided.length === 0) return;
    for (const { write } of this.undecided) if (write.deadlineMs <= nowMs) giveUpUncertain(write);
    this.undecided = this.undecided.filter(({ write }) => write.deadlineMs > nowMs);
  }

  /** The server stops: all writes are answered now, and later ones at once. */
  stop(): void {
    this.stopped = true;
    this.sweep(Number.POSITIVE_INFINITY);
  }

  /** The log has caught up. Writes with little time left would only time out in it, and delay the others. */
  private resume(): void {
    const { clock, requestTimeoutMs, wake } = this.options;
    this.overdueIndex = 0;
    const soonMs = clock.nowMs() + requestTimeoutMs / 2;
    for (const write of this.takeWaiting()) {
      if (write.deadlineMs > soonMs) this.enqueue(write);
      else giveUpBusy(write);
    }
    wake();
  }

  /** The ranges of the last entry are being read. The next one has to wait: it may compact them away. */
  get isReading(): boolean {
    return this.reading > 0;
  }

  private decide(write: PendingWrite, term: Term, result: WriteResult | null): void {
    // Another leader's entry stands in its place: it was not applied, and can be tried again.
    if (write.term !== term || result === null) this.tryAgain(write);
    else if ("before" in result) void this.answerAfterReplay(write, result as UnreadResult);
    else if (isTrueOf(write, result.status)) answer(write, result);
    else giveUp(write);
  }

  private async answerAfterReplay(write: PendingWrite, unread: UnreadResult): Promise<void> {
    const { replay, wake } = this.options;
    this.reading += Number(unread.isFirst);
    answer(write, await replay(commandArgs(write.command), unread));
    this.reading -= Number(unread.isFirst);
    wake();
  }

  private decideEarlier(index: LogIndex, term: Term, result: WriteResult | null): void {
    const here = this.undecided.filter((proposed) => proposed.index === index);
    if (here.length === 0) return;
    this.undecided = this.undecided.filter((proposed) => proposed.index !== index);
    for (const { write } of here) this.decide(write, term, result);
  }

  private enqueue(write: PendingWrite): void {
    this.waiting.push(write);
    this.waitingBytes += write.command.length;
  }

  private tryAgain(write: PendingWrite): void {
    if (this.stopped || write.deadlineMs <= this.options.clock.nowMs()) {
      giveUp(write);
      return;
    }
    this.enqueue(write);
  }

  private takeWaiting(): PendingWrite[] {
    const taken = this.waiting;
    this.waiting = [];
    this.waitingBytes = 0;
    return taken;
  }

  /**
   * What is newer than the log may hold waits until the cluster has come to its level, or is refused where
   * that cannot be.
   */
  private holdNewer(): void {
    const { levels, raft, wake } = this.options;
    const isNewer = ({ procedure: { since = 1 } }: PendingWrite): boolean => since > levels.reached;
    if (!this.waiting.some(isNewer)) return;
    const waiting = this.takeWaiting();
    for (const write of waiting) {
      const { since = 1 } = write.procedure;
      const obstacle = isNewer(write) ? levels.obstacleTo(since) : undefined;
      if (obstacle !== undefined)
        answer(write, refusal(uncertainOr(write, KvStatus.KV_UNAVAILABLE), obstacle));
      else if (!isNewer(write) || raft.role !== "leader") this.enqueue(write);
      else {
        this.held.add(write);
        this.heldBytes += write.command.length;
        void levels.reach(since).then(() => {
          if (this.release(write)) this.tryAgain(write);
          wake();
        });
      }
    }
  }

  /** Returns false when it was answered meanwhile. */
  private release(write: PendingWrite): boolean {
    if (!this.held.delete(write)) return false;
    this.heldBytes -= write.command.length;
    return true;
  }

  private proposeWaiting(): void {
    const { raft, hasRoomFor, log, logTime } = this.options;
    if (!hasRoomFor(this.waitingBytes, this.waiting.length)) {
      for (const write of this.takeWaiting()) {
        const message = log.shortage === "files" && !write.uncertain ? OUT_OF_FILES : undefined;
        answer(write, refusal(uncertainOr(write, KvStatus.KV_NO_SPACE), message));
      }
      return;
    }
    const nowMs = logTime.nowMs();
    if (nowMs === undefined || this.overdueIndex !== 0) return;
    const { batch, batchBytes, rest } = this.nextBatch();
    if (batch.length === 0) return;
    const pendingRoom = log.pendingRoomFor(batchBytes, batch.length);
    if (pendingRoom !== undefined) {
      if (!this.awaitsRoom) void this.awaitRoom(pendingRoom);
      return;
    }
    for (const write of batch) stampCommand(write.command, nowMs);
    const result = raft.propose(batch.map((write) => write.command));
    // While leadership is handed over, or too much is uncommitted, they go on waiting.
    if (result.outcome !== "accepted") return;
    this.waiting = rest;
    this.waitingBytes -= batchBytes;
    let index = result.firstIndex;
    for (const write of batch) {
      write.term = result.term;
      this.proposed.set(index++, write);
    }
    this.window.proposed(index - 1, batchBytes);
  }

  private async awaitRoom(pendingRoom: Promise<void>): Promise<void> {
    this.awaitsRoom = true;
    await pendingRoom;
    this.awaitsRoom = false;
    this.options.wake();
  }

  /** Selects the oldest writes that fit the window, and all renewals. */
  private nextBatch(): { batch: PendingWrite[]; batchBytes: number; rest: PendingWrite[] } {
    const batch: PendingWrite[] = [];
    const rest: PendingWrite[] = [];
    let batchBytes = 0;
    for (const write of this.waiting) {
      const { length } = write.command;
      if ((rest.length === 0 && this.window.fits(length, batchBytes)) || renewsLease(write.procedure.proc)) {
        batch.push(write);
        batchBytes += length;
      } else {
        rest.push(write);
      }
    }
    return { batch, batchBytes, rest };
  }

  private forwardWaiting(leader: ServerId): void {
    const nowMs = this.options.clock.nowMs();
    for (const write of this.takeWaiting()) this.forward(write, leader, nowMs);
  }

  private forward(write: PendingWrite, leader: ServerId, nowMs: number): void {
    const forward: Forward = { number: this.nextForward++, write, leader };
    const { procedure, command, rightsVersion } = write;
    this.forwards.set(forward.number, forward);
    this.forwardedBytes += command.length;
    // The leader enforces the deadline, because only it knows whether a transfer delays the write.
    const timeoutMs = Math.max(1, write.deadlineMs - nowMs) + TRANSFER_WAIT_MS;
    this.options.line.forward(leader, procedure.proc, commandArgs(command), timeoutMs, rightsVersion).then(
      (result) => {
        if (this.endForward(forward)) this.forwarded(write, result);
      },
      () => {
        if (this.endForward(forward)) this.unanswered(write);
      },
    );
  }

  private unanswered(write: PendingWrite): void {
    if (!write.exactlyOnce) giveUpUncertain(write);
    else this.tryAgainUncertain(write);
  }

  /** @param result  null: the other server does not lead, and did nothing */
  private forwarded(write: PendingWrite, result: Uint8Array | null): void {
    if (result === null) this.tryAgain(write);
    else if (!write.uncertain || isTrueOf(write, statusOfReply(result))) answer(write, result);
    else giveUp(write);
  }

  /** Returns false when its answer is not awaited any more. */
  private endForward(forward: Forward): boolean {
    if (this.forwards.delete(forward.number) === undefined) return false;
    this.forwardedBytes -= forward.write.command.length;
    return true;
  }

  /**
   * Another server leads than the one that was asked, whose answer may never come. Where that cannot apply a
   * write twice, the new one is asked.
   */
  private leaveFormerLeader(leader: ServerId): void {
    this.askedLeader = leader;
    for (const [, forward] of this.forwards) {
      if (forward.leader === leader || !forward.write.exactlyOnce) continue;
      this.endForward(forward);
      this.tryAgainUncertain(forward.write);
    }
  }

  /**
   * But not if this machine has slept so long that the session may be forgotten: the write would be applied
   * again.
   */
  private tryAgainUncertain(write: PendingWrite): void {
    write.uncertain = true;
    if (this.options.clock.timeOfDayMs() - write.takenAtMs >= KV_SESSION_MIN_MS) giveUp(write);
    else this.tryAgain(write);
  }
}
