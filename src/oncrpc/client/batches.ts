import type { CallCredential } from "../call-credential.ts";
import { RpcTransportError } from "../errors.ts";
import { isOrderlyEnd } from "./client-connection.ts";
import type { PendingCall, PendingCalls } from "./pending-calls.ts";

interface XidRange {
  readonly firstXid: number;
  lastXid: number;
}

/** Consecutive one-way calls. */
interface Batch extends XidRange {
  /** The `onRejected` function of each security context in the batch, with the range of its calls. */
  readonly listeners: Map<(error: Error) => void, XidRange>;
  /** The xid of the normal call that followed the batch, if one was sent. */
  closingXid: number | undefined;
  hasFailed: boolean;
}

/**
 * Tracks the one-way calls on a connection until they are confirmed (RFC 5531 §8.4.1).
 *
 * A batch ends with the next normal call, its closing call. A successful reply to that call, or to a later one,
 * confirms the batch. A failure is reported once: by the closing call if it is waiting, and otherwise by the next call.
 * After a closing call has failed, the caller may retry that call, so the batch is tracked until a new batch begins.
 */
export class Batches {
  /** Whether the peer has replied to the latest one-way call. */
  isLastAnswered = false;
  private readonly pending: PendingCalls;
  /** The batches that no reply has confirmed yet, oldest first. */
  private unconfirmed: Batch[] = [];
  /** The batch that the next one-way call joins. */
  private open: Batch | undefined;
  private unreported: { readonly cause: Error; readonly batch: Batch } | undefined;

  constructor(pending: PendingCalls) {
    this.pending = pending;
  }

  /** Whether a batch is neither confirmed nor known to have failed. */
  get needsConfirmation(): boolean {
    return this.unconfirmed.some((batch) => !batch.hasFailed);
  }

  get hasUnconfirmed(): boolean {
    return this.unconfirmed.length > 0;
  }

  addOneWayCall(xid: number, credential: CallCredential | undefined): void {
    this.open ??= this.begin(xid);
    this.open.lastXid = xid;
    this.isLastAnswered = false;
    const listener = credential?.onRejected;
    if (listener === undefined) return;
    const { listeners } = this.open;
    listeners.set(listener, { firstXid: listeners.get(listener)?.firstXid ?? xid, lastXid: xid });
  }

  /** Returns the error with which the next normal call must fail, if there is one. This ends the batch. */
  takeFailure(name: string, credential: CallCredential | undefined): RpcTransportError | undefined {
    const cause = this.unreported?.cause;
    if (cause === undefined || credential?.isControl === true) return undefined;
    if (this.open !== undefined) this.open.hasFailed = true;
    this.open = undefined;
    this.unreported = undefined;
    return batchFailedError(name, cause);
  }

  addNormalCall({ xid, credential }: PendingCall): void {
    if (this.open === undefined || credential.isControl === true) return;
    this.open.closingXid = xid;
    this.open = undefined;
  }

  /** Confirms the batches that were sent before a successful call. */
  confirmBefore({ xid, credential }: PendingCall): void {
    if (credential.isControl === true) return;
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
    const batch = this.unconfirmed.find((range) => contains(range, xid));
    if (batch === undefined) return undefined;
    this.isLastAnswered ||= xid === batch.lastXid;
    const cause = errorInReply();
    if (cause === undefined) return undefined;
    for (const [listener, range] of batch.listeners) if (contains(range, xid)) listener(cause);
    if (batch.hasFailed) return undefined;
    batch.hasFailed = true;
    const call = this.firstCallAfter(batch);
    if (call !== undefined) return { call, error: batchFailedError(call.procedure.name, cause) };
    // Save the newest batch's failure for the next call to report. For an older batch, the caller already got an error
    // from the normal call that followed it.
    if (batch === this.unconfirmed.at(-1)) this.keepFailure(cause, batch);
    return undefined;
  }

  /** Fails the unconfirmed batches. Call this before the pending calls are rejected, since they may report the loss. */
  connectionLost(cause: Error): void {
    const batch = this.unconfirmed.at(-1);
    if (batch !== undefined && !batch.hasFailed && this.firstCallAfter(batch) === undefined)
      this.keepFailure(cause, batch);
    this.clear();
  }

  /** Forgets the unconfirmed batches. A failure that has not been reported yet is kept. */
  clear(): void {
    this.unconfirmed = [];
    this.open = undefined;
  }

  /** Forgets a lost connection whose peer had read all calls. Unlike a closing call, `close` asks for no more. */
  acceptOrderlyEnd(): void {
    if (this.unreported !== undefined && isOrderlyEnd(this.unreported.cause)) this.unreported = undefined;
  }

  private keepFailure(cause: Error, batch: Batch): void {
    this.acceptOrderlyEnd();
    this.unreported ??= { cause, batch };
  }

  private begin(xid: number): Batch {
    // Discard an earlier batch's unreported failure if a normal call followed that batch. That call has failed, so the
    // caller already knows that the batch is unconfirmed.
    if (this.unreported?.batch.closingXid !== undefined) this.unreported = undefined;
    const batch: Batch = {
      firstXid: xid,
      lastXid: xid,
      listeners: new Map(),
      closingXid: undefined,
      hasFailed: false,
    };
    this.unconfirmed.push(batch);
    return batch;
  }

  /**
   * Finds the pending call that must report a batch's failure: the normal call that ended the batch or, if that has
   * failed and no new batch has begun, the next pending call.
   */
  private firstCallAfter(batch: Batch): PendingCall | undefined {
    const { closingXid } = batch;
    if (closingXid === undefined) return undefined;
    const closing = this.pending.get(closingXid);
    if (closing !== undefined || batch !== this.unconfirmed.at(-1)) return closing;
    const later = this.pending
      .list()
      .filter((call) => isAfter(call.xid, closingXid) && call.credential.isControl !== true);
    return later.sort((a, b) => (a.xid - b.xid) | 0)[0];
  }
}

function contains({ firstXid, lastXid }: XidRange, xid: number): boolean {
  return (xid - firstXid) >>> 0 <= (lastXid - firstXid) >>> 0;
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
