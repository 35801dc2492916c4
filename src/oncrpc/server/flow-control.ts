import type { ConnectionBudget, ConnectionTurns } from "../connection-budget.ts";
import { RecordQueue } from "../message/record-queue.ts";
import {
  FLUSH_BYTES,
  OVERTAKING_FACTOR,
  READ_AHEAD_BYTES,
  STALLED_PEER_MS,
  UPLOAD_BYTES,
} from "../policy.ts";
import type { ByteStream } from "../stream/byte-stream.ts";
import type { CallInput } from "./call-input.ts";
import { CallLoad } from "./call-load.ts";
import { CALL_BYTES } from "./in-flight-memory.ts";
import type { MessageKind } from "./message-room.ts";
import type { ReplyOutput } from "./reply-output.ts";
import type { SharedMemory } from "./rpc-connection.ts";
import { isOverdue, type ServerLimits } from "./server-limits.ts";

/** The facts about a connection that its flow control depends on. */
export interface ControlledConnection {
  /** Whether a handler has called `keepConnection`. */
  readonly isKept: boolean;
  /** Whether reading must continue to avoid a deadlock with a peer that also serves calls. */
  readonly dependsOnReading: boolean;
  /** Whether a handler listens for a disconnect. */
  readonly hasGoneListeners: boolean;
}

export interface FlowControlParts {
  readonly connection: ControlledConnection;
  readonly stream: ByteStream;
  readonly reader: CallInput;
  readonly output: ReplyOutput;
  readonly budget: ConnectionBudget;
  readonly memory: SharedMemory;
  readonly limits: ServerLimits;
  /** Whether the server's calls wait in a `CallQueue`, for one handler at a time. */
  readonly isSerial: boolean;
}

/**
 * Decides when a connection reads, starts a call and writes a reply, and holds the work that must wait.
 *
 * Reading stops when too many calls are in flight or too many replies are unsent (`isFull`). Records that had arrived by
 * then wait in `held`. While this side waits for replies, it keeps reading and queues up to `recordLimitBytes` of calls.
 * Otherwise two sides that wait for each other would deadlock until their calls time out.
 *
 * Beyond these limits of the connection, work needs memory from its `ConnectionBudget`, and a step from its `ConnectionTurns`.
 *
 * Tested in `test/oncrpc/server/server-flow.test.ts` and `test/oncrpc/server/both-directions.test.ts`.
 */
export class FlowControl {
  readonly load: CallLoad;
  /** The records that have been received and cannot start yet. */
  readonly held: RecordQueue = new RecordQueue();
  isPaused = false;
  private readonly connection: ControlledConnection;
  private readonly stream: ByteStream;
  private readonly reader: CallInput;
  private readonly output: ReplyOutput;
  private readonly budget: ConnectionBudget;
  private readonly turns: ConnectionTurns | undefined;
  private readonly memory: SharedMemory;
  private readonly limits: ServerLimits;
  private readonly isSerial: boolean;
  /** Authenticated calls that wait for output buffer space before they start, oldest first. */
  private readonly roomWaiters: (() => void)[] = [];
  /** Replies that wait for output buffer space or for CPU time, oldest first. */
  private readonly deferredReplies: (() => void)[] = [];

  constructor(parts: FlowControlParts) {
    this.connection = parts.connection;
    this.stream = parts.stream;
    this.reader = parts.reader;
    this.output = parts.output;
    this.budget = parts.budget;
    this.turns = parts.budget.turns;
    this.memory = parts.memory;
    this.limits = parts.limits;
    this.isSerial = parts.isSerial;
    this.load = new CallLoad(parts.memory);
  }

  /** Whether the output has space for another reply. */
  get hasRoom(): boolean {
    return this.output.unsentBytes < this.memory.unread.connectionLimitBytes;
  }

  /** Whether a deferred reply waits for nothing but the connection's next turn. */
  get hasReadyReplies(): boolean {
    return this.deferredReplies.length > 0 && this.hasRoom && this.turns?.isThrottled !== true;
  }

  /** Whether the connection's limits and budget allow this call to go to the dispatcher now. */
  mayDispatch(call: Uint8Array): boolean {
    if (this.output.writer.position >= FLUSH_BYTES || this.isFull()) {
      this.output.flush();
      if (this.isFull()) return false;
    }
    // A `CallQueue` asks when the call's turn has come.
    return this.isSerial || this.mayStart(call);
  }

  /** Whether the call has the memory and the CPU time to start now. */
  mayStart(call: Uint8Array): boolean {
    return this.budget.hasMemoryForCall(call) && this.takeStep();
  }

  /** Whether this call may start ahead of the held calls. */
  mayOvertake(call: Uint8Array): boolean {
    const { callsInFlightLimit, unsentLimitBytes } = this.limits;
    return (
      this.load.calls < OVERTAKING_FACTOR * callsInFlightLimit &&
      this.output.unsentBytes < OVERTAKING_FACTOR * unsentLimitBytes &&
      this.takeUrgentStep(call)
    );
  }

  /** Whether the reply to this call may be written now. Otherwise, it goes to `deferReply`. */
  mayReply(call: Uint8Array): boolean {
    return (
      (this.deferredReplies.length === 0 && this.hasRoom && this.takeStep()) || this.takeUrgentStep(call)
    );
  }

  deferReply(write: () => void): void {
    this.deferredReplies.push(write);
  }

  writeDeferredReplies(): void {
    while (this.deferredReplies.length > 0 && this.hasRoom && this.takeStep())
      this.deferredReplies.shift()!();
  }

  /** Resolves when the output has space, or the connection has closed. */
  room(): Promise<void> {
    return new Promise((resolve) => this.roomWaiters.push(resolve));
  }

  /** Wakes one call that waits in `room`. The remaining space is known only after its reply is written. */
  wakeRoomWaiter(): void {
    if (this.roomWaiters.length > 0 && this.hasRoom) this.roomWaiters.shift()!();
  }

  /** Ends all waits, because the connection has closed. */
  releaseWaiters(): void {
    for (const write of this.deferredReplies.splice(0)) write();
    for (const notify of this.roomWaiters.splice(0)) notify();
  }

  /** Sends the replies of the steps that have run, and ends those steps. */
  endSteps(): void {
    this.output.behindBytes = this.held.bytes + this.load.calls * CALL_BYTES;
    this.output.flush();
    this.turns?.endSteps();
  }

  /** Reads or pauses, as the limits of an open connection demand. */
  pauseOrResume(): void {
    const mayRead = this.held.length > 0 || this.isFull() ? this.readsAhead() : this.reader.mayContinue();
    // Replies to callbacks may arrive behind queued calls, so keep reading until `recordLimitBytes` are queued.
    const seeksReplies = this.connection.dependsOnReading && this.held.bytes < this.limits.recordLimitBytes;
    const mustPause = (!mayRead || this.mustWaitForMemory) && !seeksReplies;
    if (mustPause === this.isPaused) return;
    this.isPaused = mustPause;
    for (const input of [this.stream, this.reader]) {
      if (mustPause) input.pause();
      else input.resume();
    }
  }

  /** Pauses the stream of a finishing connection. */
  stopReading(): void {
    this.isPaused = true;
    this.stream.pause();
  }

  /** Resumes the stream of a finishing connection, which waits for replies. */
  keepReading(): void {
    if (this.isPaused) this.stream.resume();
    this.isPaused = false;
  }

  /** Returns the kind of message whose memory other connections wait for, if this peer holds it and makes no progress. */
  blockedMemory(nowMs: number): MessageKind | undefined {
    const { reader, output, budget } = this;
    const hasStoppedReading = isOverdue(output.heldSinceMs, STALLED_PEER_MS, nowMs);
    if (hasStoppedReading && !output.isExempt && budget.isWanted("replies")) return "replies";
    const hasStoppedSending = isOverdue(reader.quietSinceMs, STALLED_PEER_MS, nowMs);
    const holdsCalls = this.held.bytes > UPLOAD_BYTES || this.load.isLarge || reader.hasRoom;
    if ((hasStoppedSending || (hasStoppedReading && holdsCalls)) && budget.isWanted("calls")) return "calls";
    return undefined;
  }

  private takeStep(): boolean {
    return this.turns === undefined || this.turns.takeStep();
  }

  private takeUrgentStep(call: Uint8Array): boolean {
    return this.turns?.takeUrgentStep(call) === true;
  }

  private isFull(): boolean {
    return this.load.calls >= this.limits.callsInFlightLimit || !this.hasRoom || this.hasTooManyBytes();
  }

  private hasTooManyBytes(): boolean {
    if (!this.load.isLarge) return false;
    // A queue gains nothing from reading far ahead. The backlog would only delay the reply that ends a client's batch.
    const isQueueFull = this.isSerial && !this.connection.dependsOnReading;
    return isQueueFull || this.memory.inFlight.isFull;
  }

  private get mustWaitForMemory(): boolean {
    return this.memory.inFlight.isExhausted && !this.connection.isKept;
  }

  /** Whether to keep reading although no further call can start. */
  private readsAhead(): boolean {
    const hasMemory = this.held.bytes < READ_AHEAD_BYTES && this.load.mayReadAhead;
    // An urgent call may be behind the calls that wait for their turn.
    if (this.turns !== undefined) return hasMemory && !this.reader.isUpload;
    if (!this.reader.mayContinue()) return false;
    // Keep reading while handlers listen for a disconnect (`onGone`), because a paused stream does not report its end,
    // and those handlers could wait forever.
    const seeksEnd = this.hasRoom && this.connection.hasGoneListeners;
    // An upload that has room must finish, because others may wait for it.
    return this.reader.hasRoom || (seeksEnd && hasMemory);
  }
}
