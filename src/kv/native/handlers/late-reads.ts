import { type EncodedResult, LateResult, ResultNotReady } from "../../../oncrpc/late-result.ts";
import { type KvHeader, KvStatus } from "../../gen/kv.ts";
import type { Clock } from "../../platform/ports.ts";
import type { KvContext } from "../../protocol/handlers.ts";
import { refusal } from "../../protocol/refusal.ts";
import type { ResourceUse } from "../../protocol/resources.ts";
import { COLD_CALLS_EACH, COLD_CALLS_MAX, COLD_UNCLAIMED_MS } from "../policy.ts";
import type { ColdReads } from "../store/cold/cold-reads.ts";
import type { Reader } from "../store/cold/disk-queue.ts";
import { FairSlots } from "../store/cold/fair-slots.ts";
import { RecordsNeeded } from "../store/cold/records-needed.ts";
import type { WaitingRead } from "../store/cold/waiting-read.ts";

const DISK_BUSY = "too many reads wait for this server's disk; retry later, or send fewer at a time";

export interface LateReadsParts {
  readonly cold: ColdReads;
  readonly clock: Pick<Clock, "nowMs" | "after">;
  readonly header: () => KvHeader;
  /** How long a call may wait behind other calls of its connection. */
  readonly requestTimeoutMs: number;
}

export interface BusyAnswer {
  readonly header: KvHeader;
  readonly result: { readonly status: typeof KvStatus.KV_BUSY; readonly message: string };
}

export interface LateReadOptions {
  /** Whose turns at the disk the call uses. Default: its connection's. */
  readonly diskReader?: Reader;
  /** The call has no deadline, because its client would only repeat it, and wait as long again. */
  readonly isPatient?: true;
}

/** A call whose response has needed the disk. */
interface ColdCall {
  readonly reader: Reader;
  readonly waiting: WaitingRead;
  /** The time by which its first load must have begun. */
  deadlineMs: number;
  /** Whether the call has one of its connection's slots, or will have one at its next attempt. */
  hasSlot: boolean;
  hasEnded: boolean;
  failure: { readonly error: unknown } | undefined;
  cancelExpiry: () => void;
}

/** Returns the reader that stands for a call's connection. */
export function readerOf({ budget, peer }: KvContext): Reader {
  return budget ?? peer;
}

/**
 * Builds the responses that contain stored data, each at the moment when its connection can take it. If a response needs
 * the disk, it is built again after the records have been loaded. Only a few calls of each connection get that far, so a
 * client that does not read its responses costs neither memory nor disk reads.
 */
export class LateReads {
  /** The number of reads since the start. */
  count = 0;
  /** The number of calls that were refused because the queue was full, or too slow. */
  private refusals = 0;
  private readonly parts: LateReadsParts;
  private readonly slots = new FairSlots<Reader>({
    total: Number.POSITIVE_INFINITY,
    limitFor: () => COLD_CALLS_EACH,
  });
  private calls = 0;

  constructor(parts: LateReadsParts) {
    this.parts = parts;
  }

  get use(): ResourceUse {
    return { used: this.calls, limit: COLD_CALLS_MAX, refusals: this.refusals };
  }

  /** @param read builds the response, under the rules of `ColdReads.read` */
  answer<Result>(
    context: KvContext,
    read: () => Result | EncodedResult,
    options?: LateReadOptions,
  ): LateResult<Result | BusyAnswer> {
    this.count += 1;
    let call: ColdCall | undefined;
    return new LateResult<Result | BusyAnswer>(() => {
      try {
        if (call?.hasEnded) call = undefined;
        return call === undefined ? this.parts.cold.attempt(read) : this.repeat(call, read);
      } catch (error) {
        if (!(error instanceof RecordsNeeded)) throw error;
        call ??= this.begin(context, options);
        if (this.mustRefuse(call)) return this.refuse(call);
        throw new ResultNotReady(call.hasSlot ? this.load(call, error) : this.waitForSlot(call));
      }
    });
  }

  private begin(context: KvContext, { diskReader, isPatient }: LateReadOptions = {}): ColdCall {
    const { cold, clock, requestTimeoutMs } = this.parts;
    const reader = readerOf(context);
    const call: ColdCall = {
      reader,
      waiting: cold.beginWaiting(diskReader ?? reader),
      deadlineMs: isPatient ? Number.POSITIVE_INFINITY : clock.nowMs() + requestTimeoutMs,
      hasSlot: this.slots.tryToTake(reader),
      hasEnded: false,
      failure: undefined,
      cancelExpiry: () => {},
    };
    this.calls += 1;
    // Make room in the engine for calls that need no disk.
    context.reservation?.executed();
    // There is no further attempt after the connection has closed.
    context.reservation?.onRelease?.(() => this.end(call));
    return call;
  }

  /** A full queue still takes the first calls of each connection, so that no client can keep the others out. */
  private mustRefuse({ hasSlot, deadlineMs }: ColdCall): boolean {
    return hasSlot ? this.parts.clock.nowMs() > deadlineMs : this.calls > COLD_CALLS_MAX;
  }

  private refuse(call: ColdCall): BusyAnswer {
    this.end(call);
    this.refusals += 1;
    return { header: this.parts.header(), result: refusal(KvStatus.KV_BUSY, DISK_BUSY) };
  }

  private waitForSlot(call: ColdCall): Promise<void> {
    call.hasSlot = true;
    return this.slots.take(call.reader);
  }

  private async load(call: ColdCall, needed: RecordsNeeded): Promise<void> {
    const { cold, clock } = this.parts;
    call.deadlineMs = Number.POSITIVE_INFINITY;
    try {
      await cold.load(call.waiting, needed);
    } catch (error) {
      call.failure = { error };
    }
    call.cancelExpiry = clock.after(COLD_UNCLAIMED_MS, () => call.waiting.release());
  }

  private repeat<Result>(call: ColdCall, read: () => Result): Result {
    const { cold } = this.parts;
    call.cancelExpiry();
    try {
      if (call.failure !== undefined) throw call.failure.error;
      const result = cold.withLoaded(call.waiting, () => cold.attempt(read));
      this.end(call);
      return result;
    } catch (error) {
      if (!(error instanceof RecordsNeeded)) this.end(call);
      throw error;
    }
  }

  private end(call: ColdCall): void {
    if (call.hasEnded) return;
    call.hasEnded = true;
    this.calls -= 1;
    call.cancelExpiry();
    call.waiting.release();
    if (call.hasSlot) this.slots.release(call.reader);
  }
}
