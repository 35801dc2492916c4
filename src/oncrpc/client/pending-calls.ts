import type { CallCredential } from "../call-credential.ts";
import type { CallOptions, Procedure } from "../procedure.ts";
import type { CallDatagram } from "./call-datagram.ts";

/** Lets a caller keep waiting for a slow server, without sending the call again. */
export interface TimeoutExtender {
  /** Called when a sent call is overdue. Returns how much longer to wait; the call fails unless that is positive. */
  extensionMs(timeoutMs: number): number;
  /** Whether `extensionMs` also applies to a call that is waiting for its connection. Default: false. */
  readonly extendsUnsent?: boolean;
}

/** Call options for use within this package. */
export interface ExtendableCallOptions extends CallOptions {
  readonly extender?: TimeoutExtender | undefined;
}

/** A call that waits for its reply. */
export interface PendingCall {
  readonly xid: number;
  // biome-ignore lint/suspicious/noExplicitAny: calls of all types wait in one table; each is consistent in itself
  readonly procedure: Procedure<any, any>;
  readonly timeoutMs: number;
  /** The time at which the call times out, from `performance.now()`. It may be infinite. */
  deadlineMs: number;
  readonly extender?: TimeoutExtender | undefined;
  /** Resolves to the result. */
  readonly promise: Promise<unknown>;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: Error) => void;
  /** Whether the call may have reached the server. */
  isSent: boolean;
  /** The credential that the call was sent with. */
  readonly credential: CallCredential;
  /** The arguments and options for a retry. They are kept only if the call uses an AUTH_SHORT token. */
  readonly again: { readonly args: unknown; readonly options: CallOptions | undefined } | undefined;
  /** Removes the listener from the caller's `AbortSignal`, if the call has a signal. */
  releaseSignal: (() => void) | undefined;
  /** The retransmission state, for UDP calls only. */
  datagram: CallDatagram | undefined;
}

const INITIAL_SLOTS = 64;

/**
 * The pending calls of one client, indexed by xid.
 *
 * xids count up from a random start. The low bits of an xid select its slot, so matching a reply takes one array
 * lookup. An xid is skipped if a long-running call still occupies its slot. The table doubles when it is half full, so
 * skipping is rare.
 */
export class PendingCalls {
  private slots: (PendingCall | undefined)[] = new Array(INITIAL_SLOTS).fill(undefined);
  private mask = INITIAL_SLOTS - 1;
  private waiting = 0;
  private xid: number;

  constructor(firstXid: number = Math.floor(Math.random() * 0x1_0000_0000)) {
    this.xid = firstXid >>> 0;
  }

  /** The number of pending calls. */
  get size(): number {
    return this.waiting;
  }

  /** Returns an unused xid whose slot is free, for the next {@link add}. */
  nextXid(): number {
    if (this.waiting * 2 >= this.slots.length) this.grow();
    do this.xid = (this.xid + 1) >>> 0;
    while (this.slots[this.xid & this.mask] !== undefined);
    return this.xid;
  }

  get newestXid(): number {
    return this.xid;
  }

  add(call: PendingCall): void {
    this.slots[call.xid & this.mask] = call;
    this.waiting += 1;
  }

  /** The call that waits for a reply with this xid. */
  get(xid: number): PendingCall | undefined {
    const call = this.slots[xid & this.mask];
    return call !== undefined && call.xid === xid ? call : undefined;
  }

  /** Removes a call, which must be in the table. */
  remove(call: PendingCall): void {
    this.slots[call.xid & this.mask] = undefined;
    this.waiting -= 1;
  }

  /** The waiting calls, in no particular order. */
  list(): PendingCall[] {
    return this.slots.filter((call) => call !== undefined);
  }

  private grow(): void {
    const calls = this.list();
    this.slots = new Array(this.slots.length * 2).fill(undefined);
    this.mask = this.slots.length - 1;
    for (const call of calls) this.slots[call.xid & this.mask] = call;
  }
}
