import { WaitQueue } from "../../../base/wait-queue.ts";
import type { Clock } from "../../platform/ports.ts";
import {
  ALONE_AFTER_MS,
  QUEUE_STALLED_MS,
  WINDOW_BYTES,
  WINDOW_GUARANTEED_BYTES,
  WINDOW_SHARE_BYTES,
} from "../policy.ts";

const EXPIRY_CHECK_MS = 100;

export interface WindowUser {
  /** The cost of this connection's calls in the engine, and of the results that they are expected to hold. */
  engineBytes: number;
}

/** What a call needs in order to start. */
export interface Demand {
  readonly bytes: number;
  /** The expected size of a result that the engine builds before the reply is written, or 0. */
  readonly resultBytes: number;
}

export interface QueuedCall {
  readonly demand: Demand;
  readonly deadlineMs: number;
  /** How much longer the call may wait, as long as the queue advances. */
  readonly patienceMs: number;
  /** Starts the call, which enters the window. It must not throw. */
  start(): void;
  /** Called when this call, or an earlier call of its connection, reaches its deadline in the queue. */
  expire(): void;
}

/**
 * Limits the work inside the engine. The engine's queues, above all the log, are first in, first out, so a call waits
 * for everything ahead of it. Heavy connections therefore queue here instead, where they take turns.
 */
export class WorkWindow {
  private readonly clock: Clock;
  private readonly queue: WaitQueue<WindowUser, QueuedCall>;
  usedBytes = 0;
  /** The expected results of the calls in the engine, and their limit. One result always fits. */
  resultBytes = 0;
  resultLimitBytes: number = Number.POSITIVE_INFINITY;
  private lastCaller: WindowUser | undefined;
  private sharedUntilMs = 0;
  private lastStartMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.clock = clock;
    this.queue = new WaitQueue(clock, {
      hasRoom: ({ demand }, connection) =>
        this.hasRoomForResult(demand.resultBytes) &&
        (isGuaranteed(connection, demand.bytes) || this.hasRoomFor(connection)),
      start: (call) => call.start(),
      onStarted: () => {
        this.lastStartMs = clock.nowMs();
      },
      checkMs: EXPIRY_CHECK_MS,
      check: () => this.expireLate(),
    });
  }

  /** Notes a new call, and returns whether it may start without waiting. */
  admits(connection: WindowUser, { bytes, resultBytes }: Demand): boolean {
    if (connection !== (this.lastCaller ?? connection))
      this.sharedUntilMs = this.clock.nowMs() + ALONE_AFTER_MS;
    this.lastCaller = connection;
    if (this.queue.has(connection) || !this.hasRoomForResult(resultBytes)) return false;
    // Beyond its connection's guaranteed allowance, a new call may not take capacity that queued calls are about to
    // get.
    return isGuaranteed(connection, bytes) || (!this.queue.isStartScheduled && this.hasRoomFor(connection));
  }

  enter(connection: WindowUser, bytes: number): void {
    connection.engineBytes += bytes;
    this.usedBytes += bytes;
  }

  leave(connection: WindowUser, bytes: number): void {
    connection.engineBytes -= bytes;
    this.usedBytes -= bytes;
    this.scheduleStart();
  }

  /** Schedules the start of queued calls. Call it whenever capacity has become free. */
  scheduleStart(): void {
    // Start queued calls only once per event loop turn, so that calls that complete immediately cannot monopolize it.
    this.queue.scheduleStart();
  }

  enqueue(connection: WindowUser, call: QueuedCall): void {
    this.queue.add(connection, call);
  }

  private hasRoomFor({ engineBytes }: WindowUser): boolean {
    if (Math.max(this.usedBytes, engineBytes) >= WINDOW_BYTES) return false;
    return engineBytes < WINDOW_SHARE_BYTES || this.clock.nowMs() >= this.sharedUntilMs;
  }

  private hasRoomForResult(bytes: number): boolean {
    return bytes === 0 || this.resultBytes === 0 || this.resultBytes + bytes <= this.resultLimitBytes;
  }

  private expireLate(): void {
    const nowMs = this.clock.nowMs();
    const isAdvancing = nowMs - this.lastStartMs < QUEUE_STALLED_MS;
    const isLate = ({ deadlineMs, patienceMs }: QueuedCall): boolean =>
      deadlineMs + (isAdvancing ? patienceMs : 0) <= nowMs;
    for (const call of this.queue.takeOwnersWhere(isLate)) call.expire();
  }
}

function isGuaranteed({ engineBytes }: WindowUser, bytes: number): boolean {
  return engineBytes + bytes <= WINDOW_GUARANTEED_BYTES;
}
