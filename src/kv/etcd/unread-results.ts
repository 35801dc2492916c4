import { RegularCheck } from "../../base/wait-queue.ts";
import { KvStatus } from "../gen/kv.ts";
import type { Clock } from "../platform/ports.ts";
import type { KvContext } from "../protocol/handlers.ts";
import { refusal } from "../protocol/refusal.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { UNREAD_AFTER_MS } from "./policy.ts";

/** The memory of a pair or entry in a result, without its key and value. */
const PAIR_BYTES = 300;
/** The same for an event of a watch, whose pairs all watchers share. */
const EVENT_BYTES = 16;
/** The most events that one check measures, so that it does not block the event loop. */
const EVENTS_PER_CHECK = 20_000;

const DROPPED = "the gateway discarded the result, because the client did not read its responses; retry";

/** A handler's response. The RPC server encodes it when the client has read the earlier responses. */
export interface PendingResponse {
  result: unknown;
}

interface Entry {
  readonly response: PendingResponse;
  readonly call: EtcdCall;
  readonly connection: KvContext["budget"];
  readonly sinceMs: number;
  /** The buffers that the result keeps alive, while it counts as unread. */
  buffers: Set<ArrayBufferLike> | undefined;
  objectBytes: number;
  /** The size of the result, including the buffers that it shares with others. */
  bytes: number;
}

/**
 * Tracks results until their replies are encoded. A result that has to wait for its client leaves the `ResultBudget`, so
 * that the client cannot keep room from others. If such results exceed their limit, the largest are replaced by refusals.
 */
export class UnreadResults {
  /** The memory of the waiting results. A buffer counts once, even if thousands of watchers share it. */
  memoryBytes = 0;
  limitBytes: number = Number.POSITIVE_INFINITY;
  /** The number of results that were replaced by refusals. */
  refusals = 0;
  private readonly clock: Clock;
  /** The newest results. Nearly all are encoded at once, so they are not measured yet. */
  private readonly recent = new Set<Entry>();
  private readonly unread = new Set<Entry>();
  private readonly references = new Map<ArrayBufferLike, number>();
  private readonly checks: RegularCheck;

  constructor(clock: Clock) {
    this.clock = clock;
    const isNeeded = (): boolean => this.recent.size > 0;
    this.checks = new RegularCheck(clock, UNREAD_AFTER_MS, isNeeded, () => this.measureLate());
  }

  /** Tracks a call's response, and ends the call's claim when the response has been encoded, dropped or measured. */
  add(response: PendingResponse, call: EtcdCall, { reservation, budget: connection }: KvContext): void {
    if (reservation?.onRelease === undefined) {
      call.claim?.budget.end(call.claim);
      return;
    }
    const sinceMs = this.clock.nowMs();
    const entry: Entry = {
      response,
      call,
      connection,
      sinceMs,
      buffers: undefined,
      objectBytes: 0,
      bytes: 0,
    };
    this.recent.add(entry);
    reservation.onRelease(() => this.remove(entry));
    this.checks.schedule();
  }

  fitInto(limitBytes: number): void {
    this.limitBytes = limitBytes;
    if (this.memoryBytes <= limitBytes) return;
    for (const entry of [...this.unread].sort((a, b) => b.bytes - a.bytes)) {
      if (this.memoryBytes <= limitBytes) return;
      // Every status but KV_UNCERTAIN promises that nothing was changed. A retry gets the result from the session.
      entry.response.result = refusal(
        entry.call.mayBeApplied ? KvStatus.KV_UNCERTAIN : KvStatus.KV_BUSY,
        DROPPED,
      );
      this.refusals += 1;
      this.free(entry);
    }
  }

  private remove(entry: Entry): void {
    const { claim } = entry.call;
    if (this.recent.delete(entry)) claim?.budget.end(claim);
    else {
      this.free(entry);
      claim?.budget.addUnread(claim.reader, -entry.bytes);
    }
  }

  private measureLate(): void {
    const nowMs = this.clock.nowMs();
    const late = [...this.recent].filter((entry) => isUnread(entry, nowMs));
    let events = 0;
    for (const entry of late) {
      if (entry.call.claim !== undefined) this.measure(entry, PAIR_BYTES);
      else if (events < EVENTS_PER_CHECK) events += this.measure(entry, EVENT_BYTES);
    }
    this.fitInto(this.limitBytes);
    // Free the room last, so that it does not go to the clients that have just been found not to read.
    for (const { call } of late) call.claim?.budget.end(call.claim);
  }

  /** Counts a result as unread, and returns the number of its pairs or events. */
  private measure(entry: Entry, elementBytes: number): number {
    this.recent.delete(entry);
    this.unread.add(entry);
    entry.buffers = new Set();
    const elements = collectBuffers(entry.response.result, entry.buffers);
    entry.objectBytes = elements * elementBytes;
    entry.bytes = entry.objectBytes;
    this.memoryBytes += entry.objectBytes;
    for (const buffer of entry.buffers) {
      const references = this.references.get(buffer) ?? 0;
      this.references.set(buffer, references + 1);
      if (references === 0) this.memoryBytes += buffer.byteLength;
      entry.bytes += buffer.byteLength;
    }
    const { claim } = entry.call;
    claim?.budget.addUnread(claim.reader, entry.bytes);
    return elements;
  }

  private free(entry: Entry): void {
    if (!this.unread.delete(entry)) return;
    this.memoryBytes -= entry.objectBytes;
    for (const buffer of entry.buffers!) {
      const references = this.references.get(buffer)! - 1;
      if (references > 0) this.references.set(buffer, references);
      else {
        this.references.delete(buffer);
        this.memoryBytes -= buffer.byteLength;
      }
    }
    entry.buffers = undefined;
  }
}

/** A read that waits only for CPU time keeps its room, because further results would only lengthen that wait. */
function isUnread({ call, connection, sinceMs }: Entry, nowMs: number): boolean {
  if (call.claim !== undefined && connection?.turns?.isThrottled === true) return false;
  return nowMs - sinceMs >= UNREAD_AFTER_MS;
}

/** Adds the buffers that a value refers to, and returns the number of elements in its arrays. */
function collectBuffers(value: unknown, buffers: Set<ArrayBufferLike>): number {
  if (typeof value !== "object" || value === null) return 0;
  let elements = Array.isArray(value) ? value.length : 0;
  if (value instanceof Uint8Array) buffers.add(value.buffer);
  else for (const part of Object.values(value)) elements += collectBuffers(part, buffers);
  return elements;
}
