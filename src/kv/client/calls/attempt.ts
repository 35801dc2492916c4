import type { ExtendableCallOptions, TimeoutExtender } from "../../../oncrpc/client/pending-calls.ts";
import { networkMs, wholeSeconds } from "../../platform/liveness/timeouts.ts";
import type { ServerLink } from "../client-world.ts";
import type { DeliveryLimits } from "./delivery-limits.ts";
import type { Endpoint } from "./endpoint.ts";
import type { ServerList } from "./server-list.ts";

const NEVER = Number.NEGATIVE_INFINITY;

/** The call that an attempt belongs to. */
interface AttemptedCall extends TimeoutExtender {
  readonly endpoint: Endpoint;
  readonly attemptStartedMs: number;
  readonly waitMs: number;
  readonly servers: ServerList;
  readonly limits: DeliveryLimits;
}

/**
 * One request to one server. It ends after `idleLimitMs` without progress (rule 3.2 of
 * test/system/clients/specification.md).
 *
 * An attempt is also the options object of its RPC call, and uses that call's timer. Progress is examined only when
 * the timer expires, so a call that succeeds in time pays nothing for it.
 */
export class Attempt implements ExtendableCallOptions {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
  readonly extender: AttemptedCall;
  /** The link that carries the request. The endpoint may have moved to another link since. */
  private readonly link: ServerLink;
  private readonly idleLimitMs: number;
  private readonly requestBytes: number;
  /** The size of this request and of the requests ahead of it. */
  private readonly bytesInFlight: number;
  private readonly receivedBytesAtStart: number;

  constructor(call: AttemptedCall, link: ServerLink, idleLimitMs: number, requestBytes: number) {
    this.timeoutMs = call.waitMs + idleLimitMs;
    if (call.limits.signal !== undefined) this.signal = call.limits.signal;
    this.extender = call;
    this.link = link;
    this.idleLimitMs = idleLimitMs;
    this.requestBytes = requestBytes;
    this.bytesInFlight = call.servers.queue.bytesInFlight;
    this.receivedBytesAtStart = link.receivedBytes;
  }

  /** The bytes that have arrived and may belong to this attempt's response, or to the responses ahead of it. */
  get receivedBytes(): number {
    return this.isOvertaken ? 0 : this.link.receivedBytes - this.receivedBytesAtStart;
  }

  /** When the attempt ends, unless it makes further progress. */
  get endMs(): number {
    return this.lastProgressMs + this.idleLimitMs;
  }

  private get lastProgressMs(): number {
    const { endpoint, limits, servers } = this.extender;
    const { isOvertaken } = this;
    // Only reads and writes get extra time for uploading and for the calls ahead of them. Renewals and long polls are
    // small, and do not wait behind other calls.
    const isDataCall = limits.usesQueue === true;
    const backlogMs = isDataCall && !isOvertaken ? endpoint.lastCompleted.answeredMs : NEVER;
    if (servers.policy.isInProcess === true) return backlogMs;
    const uploadMs = isDataCall
      ? this.arrivalMs(isOvertaken ? this.requestBytes : this.bytesInFlight)
      : NEVER;
    const downloadMs = isOvertaken ? NEVER : this.link.lastDataMs;
    // A server paces its responses to watches, so sending a delayed poll again would only lengthen its queue.
    const pollsMs = !isDataCall && limits.finishesDownload === true ? endpoint.lastPoll.answeredMs : NEVER;
    return Math.max(uploadMs, backlogMs, downloadMs, pollsMs);
  }

  /** Estimates when an upload has arrived, because the operating system does not report its progress. */
  private arrivalMs(bytes: number): number {
    return this.extender.attemptStartedMs + wholeSeconds(networkMs(this.link, bytes));
  }

  /**
   * Whether the server has completed a call that was sent well after this attempt. If so, other traffic on the
   * connection no longer counts as progress for this attempt.
   */
  private get isOvertaken(): boolean {
    const { endpoint, attemptStartedMs } = this.extender;
    return endpoint.lastCompleted.sentMs > attemptStartedMs + this.idleLimitMs / 2;
  }
}
