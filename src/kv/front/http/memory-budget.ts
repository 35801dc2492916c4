import { WaitQueue } from "../../../base/wait-queue.ts";
import type { MemoryAccount } from "../../platform/memory-account.ts";
import type { Clock } from "../../platform/ports.ts";
import type { ResourceUse } from "../../protocol/resources.ts";
import type { WaitObserver } from "../../protocol/write-waits.ts";
import { MemoryPool } from "../fairness/memory-pool.ts";
import { UploadQueue } from "../fairness/upload-queue.ts";
import {
  HTTP_FREE_BYTES,
  HTTP_POOL_BYTES,
  HTTP_QUEUE_STALLED_CHECKS,
  HTTP_READER_STALLED_CHECKS,
  HTTP_ROOM_WAIT_MS,
  HTTP_WORKING_BYTES,
  UPLOAD_CHECK_MS,
} from "../policy.ts";
import { Problem } from "./problem.ts";

/** A body or response whose memory is freed only when its client sends or reads more. */
export interface Transfer {
  readonly bytes: number;
  isStalled(): boolean;
  /** Fails the request, which frees its memory. */
  giveUp(): void;
}

interface Waiter {
  readonly response: ResponseMemory;
  readonly bytes: number;
  readonly sinceCheck: number;
  readonly resolve: (hasRoom: boolean) => void;
}

/**
 * The memory for request bodies and responses, which is the share `httpBodies` of the server's account.
 *
 * - A large body waits unread in the `UploadQueue`.
 * - The size of a response is known only after the read. If it does not fit, it is dropped. Its request waits here for
 *   that much room, and then reads again.
 * - Stalled transfers are given up when others need their memory.
 */
export class MemoryBudget {
  readonly clock: Pick<Clock, "after" | "endOfTurn">;
  readonly uploads: UploadQueue;
  onWait: WaitObserver = () => {};
  /** Time is counted in checks, so that a pause of this process is not blamed on a client. */
  checks = 0;
  /** The number of responses that hold more than `HTTP_FREE_BYTES`. */
  largeResponses = 0;
  private readonly pool = new MemoryPool(HTTP_POOL_BYTES);
  private readonly heldBytes = new Map<string, number>();
  private readonly receiving = new Set<Transfer>();
  private readonly sending = new Set<Transfer>();
  private readonly waiters: WaitQueue<ResponseMemory, Waiter>;
  private refusals = 0;
  /** The check at which a large response last made progress. */
  private progressCheck = 0;

  constructor(clock: Pick<Clock, "after" | "endOfTurn">) {
    this.clock = clock;
    this.waiters = new WaitQueue(clock, {
      hasRoom: ({ response, bytes }) => response.fits(bytes),
      start: ({ response, bytes, resolve }) => resolve(response.tryHold(bytes)),
      onStarted: () => this.noteProgress(),
      keepsOrder: () => this.isShort,
      checkMs: UPLOAD_CHECK_MS,
      check: () => this.check(),
      needsChecks: () => this.receiving.size + this.sending.size > 0,
    });
    this.uploads = new UploadQueue(
      clock,
      {
        receivingBytes: () => this.pool.limitBytes / 2,
        workingBytes: () => Math.min(this.pool.limitBytes / 2, HTTP_WORKING_BYTES),
      },
      (cause, waitedMs) => this.onWait(cause, waitedMs),
    );
  }

  get use(): ResourceUse {
    return { ...this.pool.use, refusals: this.refusals, holders: () => this.heldBytes };
  }

  /** Makes the pool follow its share of the account. */
  chargeTo(account: MemoryAccount): void {
    const share = account.open("httpBodies", () => this.pool.usedBytes);
    account.onCheck(() => this.pool.fitInto(share.limitBytes));
  }

  /** Counts memory whether it fits or not. A negative number frees memory. */
  add(caller: string, bytes: number): void {
    if (bytes === 0) return;
    const heldBytes = (this.heldBytes.get(caller) ?? 0) + bytes;
    this.pool.usedBytes += bytes;
    if (heldBytes === 0) this.heldBytes.delete(caller);
    else this.heldBytes.set(caller, heldBytes);
    if (bytes < 0) this.waiters.scheduleStart();
  }

  /** Whether the caller may take `bytes` more. */
  admits(caller: string, bytes: number): boolean {
    return this.pool.admits(this.heldBytes.get(caller) ?? 0, bytes);
  }

  /** Counts a refusal, and returns its problem. */
  refuse(): Problem {
    this.refusals += 1;
    return new Problem("BUSY", "too many large requests and responses are in progress; retry later");
  }

  /** Whether new large responses must wait behind the others, which might otherwise never find enough room. */
  get isQueueing(): boolean {
    return !this.waiters.isEmpty && this.isShort;
  }

  /** Watches a transfer for a stall, until the returned function is called. */
  watch(direction: "receiving" | "sending", transfer: Transfer): () => void {
    this[direction].add(transfer);
    this.waiters.scheduleCheck();
    return () => void this[direction].delete(transfer);
  }

  noteProgress(): void {
    this.progressCheck = this.checks;
  }

  /** Resolves to true once `response` holds `bytes`, or to false if the wait is hopeless or was cancelled. */
  enqueue(response: ResponseMemory, bytes: number): Promise<boolean> {
    if (this.waiters.isEmpty) this.noteProgress();
    return new Promise((resolve) => {
      this.waiters.add(response, { response, bytes, sinceCheck: this.checks, resolve });
      this.waiters.scheduleStart();
    });
  }

  cancelWait(response: ResponseMemory): void {
    for (const { resolve } of this.waiters.delete(response)) resolve(false);
  }

  /** Whether the account has lowered the pool's limit. */
  private get isShort(): boolean {
    return this.pool.limitBytes < HTTP_POOL_BYTES;
  }

  private check(): void {
    const { limitBytes } = this.pool;
    this.checks += 1;
    this.waiters.startWaiting();
    this.giveUpStalled(this.receiving, this.waiters.isEmpty ? limitBytes : limitBytes / 4, 1);
    // With the full pool, unread responses stay until `HTTP_STALLED_MS`, and requests that need their room are refused.
    if (this.isQueueing) this.giveUpStalled(this.sending, limitBytes / 4, 0);
    else if (this.isShort) this.giveUpStalled(this.sending, limitBytes, 1);
    this.refuseHopeless();
  }

  /** Refuses the responses that have waited too long, or all of them if only stalled clients hold the room. */
  private refuseHopeless(): void {
    if (this.waiters.isEmpty) return;
    // A response that is still being read or encoded does not depend on its client.
    const sent = [...this.sending].filter(({ bytes }) => bytes > HTTP_FREE_BYTES);
    if (this.largeResponses > sent.length) this.noteProgress();
    const isStalled = this.checks - this.progressCheck >= HTTP_QUEUE_STALLED_CHECKS;
    const isHopeless = ({ sinceCheck }: Waiter): boolean =>
      isStalled || (this.checks - sinceCheck) * UPLOAD_CHECK_MS >= HTTP_ROOM_WAIT_MS;
    for (const { resolve } of this.waiters.takeOwnersWhere(isHopeless)) resolve(false);
  }

  /**
   * Gives up the largest stalled transfers, until the rest hold at most `keptBytes`.
   * @param keptCount  how many are kept in any case, because one transfer of the largest size can exceed a small pool
   */
  private giveUpStalled(transfers: ReadonlySet<Transfer>, keptBytes: number, keptCount: number): void {
    if (this.pool.usedBytes <= keptBytes) return;
    const stalled = [...transfers].filter((one) => one.isStalled()).sort((a, b) => a.bytes - b.bytes);
    let stalledBytes = stalled.reduce((sum, { bytes }) => sum + bytes, 0);
    while (stalledBytes > keptBytes && stalled.length > keptCount) {
      const largest = stalled.pop()!;
      stalledBytes -= largest.bytes;
      largest.giveUp();
    }
  }
}

/** The memory of one request's response: first the data that was read for it, and then its encoded form. */
export class ResponseMemory {
  bytes = 0;
  private readonly budget: MemoryBudget;
  private readonly caller: string;
  private progressCheck = 0;
  private hasEnded = false;

  constructor(budget: MemoryBudget, caller: string) {
    this.budget = budget;
    this.caller = caller;
  }

  /** A small response always fits, and so does the only large one. */
  fits(bytes: number): boolean {
    const { budget } = this;
    return (
      bytes <= Math.max(this.bytes, HTTP_FREE_BYTES) ||
      budget.largeResponses === Number(this.isLarge) ||
      budget.admits(this.caller, bytes - this.bytes)
    );
  }

  /** Changes the reserved memory, if it fits. */
  tryHold(bytes: number): boolean {
    const fits = this.fits(bytes);
    if (fits) this.hold(bytes);
    return fits;
  }

  /** Like `tryHold`, for data that can be read again. It does not overtake the responses that wait for room. */
  tryHoldInTurn(bytes: number): boolean {
    if (bytes > HTTP_FREE_BYTES && !this.isLarge && this.budget.isQueueing) return false;
    return this.tryHold(bytes);
  }

  /**
   * Frees the reserved memory, and waits until it can reserve `bytes`.
   * @throws Problem if the responses that hold the room make no progress, or the wait is too long
   */
  async waitFor(bytes: number): Promise<void> {
    this.hold(0);
    if (this.hasEnded || !(await this.budget.enqueue(this, bytes))) throw this.budget.refuse();
  }

  /** Waits for a write, and calls `close` if the client stops reading while others need the memory. */
  async whileSending(sending: Promise<void>, close: () => void): Promise<void> {
    const { budget } = this;
    const isStalled = (): boolean => budget.checks - this.progressCheck >= HTTP_READER_STALLED_CHECKS;
    this.progressCheck = budget.checks;
    const unwatch = budget.watch("sending", { bytes: this.bytes, isStalled, giveUp: close });
    await sending;
    unwatch();
  }

  noteProgress(): void {
    this.progressCheck = this.budget.checks;
    if (this.isLarge) this.budget.noteProgress();
  }

  /** Frees the memory for good. A watch that outlasts its request can then no longer reserve any. */
  end(): void {
    this.hold(0);
    this.hasEnded = true;
    this.budget.cancelWait(this);
  }

  private get isLarge(): boolean {
    return this.bytes > HTTP_FREE_BYTES;
  }

  private hold(bytes: number): void {
    if (this.hasEnded) return;
    const { budget } = this;
    budget.largeResponses += Number(bytes > HTTP_FREE_BYTES) - Number(this.isLarge);
    budget.add(this.caller, bytes - this.bytes);
    this.bytes = bytes;
  }
}
