import { RpcTransportError } from "../errors.ts";
import type { PendingCall, PendingCalls } from "./pending-calls.ts";

/** Consecutive one-way calls. No normal call has an xid between `firstXid` and `lastXid`. */
interface Batch {
  readonly firstXid: number;
  lastXid: number;
  /** The xid of the normal call that followed the batch, if one was sent. */
  closingXid: number | undefined;
  hasFailed: boolean;
}

/**
 * Tracks the one-way calls on a connection until they are confirmed (RFC 5531 §8.4.1).
 *
 * A batch ends with the next normal call, its closing call. A successful reply to that call, or to a later one,
 * confirms the batch. A failure is reported once: by the closing call if it is waiting, and otherwise by the next call.
 */
export class Batches {
  private readonly pending: PendingCalls;
  /** Oldest first. */
  private unconfirmed: Batch[] = [];
  /** The batch that the next one-way call joins. */
  private open: Batch | undefined;
  private unreported: Error | undefined;

  constructor(pending: PendingCalls) {
    this.pending = pending;
  }

  get hasUnconfirmed(): boolean {
    return this.unconfirmed.length > 0;
  }

  addOneWayCall(xid: number): void {
    if (this.open === undefined) {
      this.open = { firstXid: xid, lastXid: xid, closingXid: undefined, hasFailed: false };
      this.unconfirmed.push(this.open);
    }
    this.open.lastXid = xid;
  }

  /** Returns the error with which the next normal call must fail, if there is one. This ends the batch. */
  takeFailure(name: string): RpcTransportError | undefined {
    const cause = this.unreported;
    if (cause === undefined) return undefined;
    if (this.open !== undefined) this.open.hasFailed = true;
    this.open = undefined;
    this.unreported = undefined;
    return batchFailedError(name, cause);
  }

  addNormalCall(xid: number): void {
    if (this.open === undefined) return;
    this.open.closingXid = xid;
    this.open = undefined;
  }

  /** Confirms the batches that were sent before the successful call `xid`. */
  confirmBefore(xid: number): void {
    const { unconfirmed } = this;
    while (unconfirmed.length > 0 && isAfter(xid, unconfirmed[0]!.lastXid)) unconfirmed.shift();
  }

  /**
   * Handles a reply that no normal call waits for. An error reply to a one-way call fails its batch.
   *
   * @param errorInReply  decodes the reply, and returns undefined if it reports success
   * @returns the closing call that must now fail, and its error
   */
  receive(
    xid: number,
    errorInReply: () => Error | undefined,
  ): { call: PendingCall; error: Error } | undefined {
    const batch = this.unconfirmed.find(
      ({ firstXid, lastXid }) => (xid - firstXid) >>> 0 <= (lastXid - firstXid) >>> 0,
    );
    if (batch === undefined || batch.hasFailed) return undefined;
    const cause = errorInReply();
    if (cause === undefined) return undefined;
    batch.hasFailed = true;
    const call = this.firstCallAfter(batch);
    if (call !== undefined) return { call, error: batchFailedError(call.procedure.name, cause) };
    this.unreported ??= cause;
    return undefined;
  }

  /** Fails the unconfirmed batches. Call this before the pending calls are rejected, since they may report the loss. */
  connectionLost(cause: Error): void {
    const last = this.unconfirmed.findLast((batch) => !batch.hasFailed);
    if (last !== undefined && this.firstCallAfter(last) === undefined) this.unreported ??= cause;
    this.clear();
  }

  /** Forgets the unconfirmed batches. A failure that has not been reported yet is kept. */
  clear(): void {
    this.unconfirmed = [];
    this.open = undefined;
  }

  /** Finds the closing call or, if that has timed out or was cancelled, the next call that still waits. */
  private firstCallAfter({ closingXid }: Batch): PendingCall | undefined {
    if (closingXid === undefined) return undefined;
    const closing = this.pending.get(closingXid);
    if (closing !== undefined) return closing;
    const later = this.pending.list().filter((call) => isAfter(call.xid, closingXid));
    return later.sort((a, b) => (a.xid - b.xid) | 0)[0];
  }
}

/** Compares two xids, which wrap around at 2^32. */
function isAfter(xid: number, other: number): boolean {
  return ((xid - other) | 0) > 0;
}

function batchFailedError(name: string, cause: Error): RpcTransportError {
  const message = `${name}: the one-way calls before this call may not all have been executed: ${cause.message}`;
  // `sent` is true even if the closing call was not sent: retrying that call alone would hide the failure.
  return new RpcTransportError("BATCH_FAILED", message, true, cause);
}
