import { KV_SERIES_MAX, KV_VALUE_MAX, type KvPutOk } from "../../gen/kv.ts";
import type { ClientWorld } from "../client-world.ts";
import { KvConflictError, KvDeniedError, KvRefusedError, KvUnavailableError } from "../errors.ts";
import { OVERTAKING_FACTOR, SERIES_RETRY_MS, WAITING_WRITE_BYTES } from "../policy.ts";
import type { PendingWrites } from "./pending-writes.ts";
import { hasCode, isUnknownProcedure } from "./try-failure.ts";
import { type Request, WaitingWrite } from "./waiting-write.ts";

/** What the backlogs of one client share. */
export interface BacklogContext {
  readonly world: ClientWorld;
  readonly writes: PendingWrites;
  /** The memory of the waiting writes. */
  waitingBytes: number;
  /** Until this time, each write is sent alone, because a server has lacked KV_PUT_SERIES. */
  withoutSeriesUntilMs: number;
}

/**
 * The puts and deletes that wait for one key. One call is in flight at a time, so their order does not depend on the
 * connections or servers that they use. Consecutive unconditional puts share a call.
 */
export class KeyBacklog {
  /** When a write of the key last got its result. */
  progressMs: number = Number.NEGATIVE_INFINITY;
  private readonly context: BacklogContext;
  private readonly key: Uint8Array;
  /** The unfinished writes, in the order of the calls. Each has a function that stops counting it. */
  private readonly waiting = new Map<WaitingWrite, () => void>();
  /** An iterator of a map also visits later entries. A new one would pass over all deleted entries again. */
  private readonly order = this.waiting.keys();
  /** The write that `order` has returned last, if it did not fit into the previous call. */
  private next: WaitingWrite | undefined;
  /** Whether the latest call was cancelled. That is no sign of an outage: in a backlog, the oldest write is always late. */
  private wasCancelled = false;
  /** The durations of the latest two calls, or 0. */
  private durationsMs: readonly [number, number] = [0, 0];

  constructor(context: BacklogContext, key: Uint8Array) {
    this.context = context;
    this.key = key;
  }

  bytesOf({ value }: Pick<Request, "value">): number {
    return WAITING_WRITE_BYTES + this.key.length + value.length;
  }

  add(request: Request): Promise<unknown> {
    const { context } = this;
    const write = new WaitingWrite(context.world, this, request);
    const bytes = this.bytesOf(request);
    // A lock's release must also wait for a write that was given up while its series is in flight.
    const endWrite = context.writes.begin();
    context.waitingBytes += bytes;
    this.waiting.set(write, () => {
      context.waitingBytes -= bytes;
      endWrite();
    });
    return write.outcome.promise;
  }

  remove(write: WaitingWrite): void {
    this.waiting.get(write)?.();
    this.waiting.delete(write);
  }

  /**
   * Sends the writes until none is left, and then calls `onEmpty` without a delay.
   * @param hasProgress  whether the write before the backlog has got its result
   */
  async drain(hasProgress: boolean, onEmpty: () => void): Promise<void> {
    const { world } = this.context;
    let wasSeries = false;
    while (this.waiting.size > 0 || wasSeries) {
      // No series follows a failure. In an outage, its writes would have to end as uncertain one by one.
      const allowsSeries =
        (hasProgress || this.wasCancelled) && world.nowMs() >= this.context.withoutSeriesUntilMs;
      // Let the callers of the finished writes add their next ones. Otherwise, they would miss every second series.
      if (allowsSeries) await new Promise<void>((resolve) => world.endOfTurn(resolve));
      const beganMs = world.nowMs();
      if (hasProgress) this.progressMs = beganMs;
      const writes = this.takeNext(allowsSeries, beganMs);
      wasSeries = writes.length > 1;
      if (writes.length === 0) break;
      this.wasCancelled = false;
      hasProgress = await (wasSeries ? this.sendSeries(writes, beganMs) : this.sendAlone(writes[0]!));
      this.durationsMs = [this.durationsMs[1], world.nowMs() - beganMs];
    }
    onEmpty();
  }

  /** Returns the oldest write, together with the puts that can share its series. */
  private takeNext(allowsSeries: boolean, nowMs: number): WaitingWrite[] {
    const writes: WaitingWrite[] = [];
    let bytes = 0;
    while (writes.length < this.waiting.size && writes.length < (allowsSeries ? KV_SERIES_MAX : 1)) {
      const write = this.next ?? this.order.next().value!;
      this.next = undefined;
      if (write.hasGivenUp || !this.requireTime(write, nowMs)) continue;
      const { value, series } = write.request;
      bytes += this.key.length + value.length;
      const fits = series !== undefined && series.expiry === writes[0]?.request.series?.expiry;
      if (writes.length > 0 && (!fits || bytes > KV_VALUE_MAX)) {
        this.next = write;
        break;
      }
      writes.push(write);
    }
    return writes;
  }

  /**
   * Under overload, each write with its own timeout gets its turn just before its deadline, and would become uncertain.
   * It therefore fails unless it has ample time. The shorter of two durations counts, because an outage delays only
   * one write.
   */
  private requireTime(write: WaitingWrite, nowMs: number): boolean {
    const neededMs = write.request.hasOwnTimeout ? Math.min(...this.durationsMs) * OVERTAKING_FACTOR : 0;
    if (write.waitLeftMs(nowMs) > 0 && write.leftMs(nowMs) >= neededMs) return true;
    write.failAsLate();
    return false;
  }

  /** Returns whether the write has got its result. */
  private async sendAlone(write: WaitingWrite): Promise<boolean> {
    const { send, signal } = write.request;
    const timeoutMs = wholeMs(write.leftMs(this.context.world.nowMs()));
    write.stopWatching();
    try {
      write.outcome.resolve(await write.asCaller(() => send({ timeoutMs, signal })));
      return true;
    } catch (error) {
      write.outcome.reject(error);
      this.wasCancelled = hasCode(error, "ABORTED");
      return isResult(error);
    } finally {
      this.remove(write);
    }
  }

  /** The call goes on for as long as any of its writes waits for it. Returns whether the last write has got its result. */
  private async sendSeries(writes: readonly WaitingWrite[], nowMs: number): Promise<boolean> {
    const longestMs = Math.max(...writes.map((write) => write.leftMs(nowMs)));
    const controller = new AbortController();
    let remaining = writes.length;
    const onLeave = (): void => {
      if (--remaining === 0) controller.abort();
    };
    for (const write of writes) {
      const leftMs = write.leftMs(nowMs);
      write.enterSeries(leftMs < longestMs ? leftMs : undefined, onLeave);
    }
    const { asCaller, request } = writes[0]!;
    const values = writes.map((write) => write.request.value);
    const limits = { timeoutMs: wholeMs(longestMs), signal: controller.signal };
    let hasSucceeded = false;
    try {
      const first = await asCaller(() => request.series!.send(this.key, values, limits));
      for (const [at, { outcome }] of writes.entries()) outcome.resolve(resultAt(first, at));
      hasSucceeded = true;
    } catch (error) {
      if (this.noteRefusal(error)) return this.sendOneByOne(writes);
      for (const { outcome } of writes) outcome.reject(error);
      this.wasCancelled = hasCode(error, "ABORTED");
    }
    for (const write of writes) {
      write.stopWatching();
      this.remove(write);
    }
    return hasSucceeded;
  }

  /** Returns whether the servers have refused a series, although they may accept some or all of its puts. */
  private noteRefusal(error: unknown): boolean {
    if (!(error instanceof KvUnavailableError)) return error instanceof KvRefusedError;
    if (!isUnknownProcedure(error.cause)) return false;
    this.context.withoutSeriesUntilMs = this.context.world.nowMs() + SERIES_RETRY_MS;
    return true;
  }

  private async sendOneByOne(writes: readonly WaitingWrite[]): Promise<boolean> {
    const { world } = this.context;
    let hasProgress = false;
    this.progressMs = world.nowMs();
    for (const write of writes) {
      if (write.hasGivenUp) this.remove(write);
      else write.resumeWait();
    }
    for (const write of writes) {
      const beganMs = world.nowMs();
      if (write.hasGivenUp || !this.requireTime(write, beganMs)) continue;
      hasProgress = await this.sendAlone(write);
      if (hasProgress) this.progressMs = world.nowMs();
    }
    return hasProgress;
  }
}

/** Whether the error is a server's verdict on the write, which shows that the queue advances. */
export function isResult(error: unknown): boolean {
  return (
    error instanceof KvConflictError || error instanceof KvRefusedError || error instanceof KvDeniedError
  );
}

function resultAt(first: KvPutOk, at: number): KvPutOk {
  if (at === 0) return first;
  const revision = first.revision + at;
  return { revision, prevRevision: revision - 1, keyVersion: first.keyVersion + at };
}

function wholeMs(ms: number): number {
  return Math.max(Math.floor(ms), 1);
}
