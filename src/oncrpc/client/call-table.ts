/**
 * The table of RPC calls that are waiting for their replies.
 *
 * Tested in `test/oncrpc/client/client-calls.test.ts`.
 */

import { checkOptions, type OptionTable } from "../../base/options.ts";
import { voidCodec, XdrReader, type XdrReaderOptions, type XdrWriter } from "../../xdr/index.ts";
import type { CallCredential } from "../call-credential.ts";
import {
  RpcAcceptedError,
  RpcCancelledError,
  RpcDeniedError,
  RpcProtocolError,
  RpcTimeoutError,
} from "../errors.ts";
import { encodeCallHeader } from "../message/call-header.ts";
import { withEnumRemedy, withRpcDefaults } from "../message/leniency.ts";
import { beginRecord, endRecord } from "../message/record-writer.ts";
import { decodeReply, isRejectedCredential, replyXid } from "../message/reply.ts";
import type { Procedure, RpcCaller, SendOptions } from "../procedure.ts";
import { onAbort } from "./abort-watch.ts";
import { Batches } from "./batches.ts";
import { withCapturedArgs } from "./captured-args.ts";
import { ClientCredential } from "./client-credential.ts";
import { DeadlineTimer } from "./deadline-timer.ts";
import { type ExtendableCallOptions, type PendingCall, PendingCalls } from "./pending-calls.ts";

export interface CallTableOptions {
  /** The name of the called server, for messages. */
  readonly target: string;
  /** The timeout for calls that do not set one. `Infinity` disables it. */
  readonly timeoutMs: number;
  /** The maximum size of a call message. */
  readonly messageLimitBytes: number;
  /** The option that sets `messageLimitBytes`, for error messages, or undefined if the limit cannot be raised. */
  readonly messageLimitOption: "recordLimitBytes" | "callLimitBytes" | undefined;
  /** The credential of calls without one of their own. */
  readonly credential: ClientCredential;
  /** Options for decoding results. */
  readonly xdr?: XdrReaderOptions | undefined;
}

/** The callbacks through which a {@link CallTable} reaches its client. */
export interface CallTableOwner {
  /**
   * Called when the timer fires, after the overdue calls have been rejected.
   * @returns the latest time for the timer to fire again, regardless of the calls' deadlines
   */
  onTimer(nowMs: number): number;
  /** Returns a hint to append to the message of a timeout error. */
  timeoutHint?(): string;
  /** Called for each call that has timed out. */
  onTimeout?(call: PendingCall): void;
  /** Makes a call. The table uses it to retry a call whose AUTH_SHORT token was rejected. */
  call: RpcCaller["call"];
}

const ONE_WAY_CALL: Pick<Procedure<never, void>, "name" | "result"> = {
  name: "a one-way call",
  result: { ...voidCodec, decode: (reader) => void reader.restAsView() },
};

/*
 * The `resolve` and `reject` functions of the promise that was just created with `captureSettlers`. All promises can
 * share that one executor, since it runs synchronously. They are cleared after use, because they would keep the result
 * of the last call in memory.
 */
let newResolve: ((result: never) => void) | undefined;
let newReject: ((error: Error) => void) | undefined;
const captureSettlers = (resolve: (result: never) => void, reject: (error: Error) => void): void => {
  newResolve = resolve;
  newReject = reject;
};

/**
 * One side's pending calls, over any transport. Assigns xids, enforces timeouts, and matches and decodes
 * replies.
 */
export class CallTable {
  private readonly options: CallTableOptions;
  private readonly owner: CallTableOwner;
  private readonly reader: XdrReader;
  private readonly pending = new PendingCalls();
  readonly batches: Batches = new Batches(this.pending);
  private readonly timer = new DeadlineTimer((nowMs) => this.expire(nowMs));
  private dropped = 0;

  constructor(options: CallTableOptions, owner: CallTableOwner) {
    this.options = options;
    this.owner = owner;
    this.reader = new XdrReader(new Uint8Array(0), withRpcDefaults(options.xdr));
  }

  /** The number of pending calls. */
  get size(): number {
    return this.pending.size;
  }

  /** The number of replies that matched no pending call. */
  get repliesDropped(): number {
    return this.dropped;
  }

  /** The latest xid from {@link nextXid}. */
  get newestXid(): number {
    return this.pending.newestXid;
  }

  nextXid(): number {
    return this.pending.nextXid();
  }

  /**
   * The credential for a call with these options. A per-call credential applies to that call alone: an AUTH_SHORT
   * returned for it is not kept or used for other calls.
   * @throws TypeError if an option is not in `names`
   * @throws XdrError if the credential exceeds the limits of RFC 5531 appendix A
   */
  credentialOf(options: SendOptions | undefined, names: OptionTable): CallCredential {
    if (options === undefined || options === null) return this.options.credential;
    // A caller with an extender belongs to this package, and passes its own state as the options to save an allocation.
    if ((options as ExtendableCallOptions).extender === undefined) checkOptions(options, names);
    if (options.secured !== undefined) return options.secured;
    const own = options.credential;
    return own === undefined ? this.options.credential : new ClientCredential(own);
  }

  /** Appends the message of a call as a record; see {@link encodeMessage}. */
  encodeRecord<Args>(
    writer: XdrWriter,
    xid: number,
    procedure: Procedure<Args, unknown>,
    args: Args,
    credential: CallCredential,
    isOneWay: boolean = false,
  ): void {
    const start = beginRecord(writer);
    try {
      this.encodeMessage(writer, xid, procedure, args, credential, isOneWay);
    } catch (error) {
      writer.truncate(start);
      throw error;
    }
    endRecord(writer, start);
  }

  /**
   * Appends a call message to `writer`, using an xid from {@link nextXid}. On failure, the writer is unchanged.
   *
   * @throws XdrError if `args` do not match their type
   * @throws RpcProtocolError `RECORD_TOO_LARGE`
   */
  encodeMessage<Args>(
    writer: XdrWriter,
    xid: number,
    procedure: Procedure<Args, unknown>,
    args: Args,
    credential: CallCredential,
    isOneWay: boolean = false,
  ): void {
    const start = writer.position;
    try {
      const { encoded, full, sign } = credential;
      encodeCallHeader(writer, xid, procedure, isOneWay ? full : encoded, sign);
      procedure.args.encode(writer, args);
    } catch (error) {
      writer.truncate(start);
      throw withEnumRemedy(error, this.reader);
    }
    const { messageLimitBytes: limitBytes, messageLimitOption: option } = this.options;
    const bytes = writer.position - start;
    if (bytes <= limitBytes) return;
    writer.truncate(start);
    const hint = option === undefined ? "" : ` (${option})`;
    const problem = `the call has ${bytes} bytes, the limit is ${limitBytes}${hint}`;
    throw new RpcProtocolError("RECORD_TOO_LARGE", `${procedure.name}: ${problem}`);
  }

  /** Registers an encoded call as pending, and starts its timeout. `xid` must be the latest from {@link nextXid}. */
  add<Args, Result>(
    xid: number,
    procedure: Procedure<Args, Result>,
    args: Args,
    nowMs: number,
    isSent: boolean,
    credential: CallCredential,
    options: ExtendableCallOptions | undefined,
  ): PendingCall {
    const timeoutMs = options?.timeoutMs ?? this.options.timeoutMs;
    const promise = new Promise<unknown>(captureSettlers);
    const call: PendingCall = {
      xid,
      procedure: credential.isShort ? withCapturedArgs(procedure, args) : procedure,
      timeoutMs,
      deadlineMs: nowMs + timeoutMs,
      extender: options?.extender,
      promise,
      resolve: newResolve as (result: unknown) => void,
      reject: newReject!,
      isSent,
      credential,
      // With an AUTH_SHORT token, keep the arguments for a retry. A server that rejects the token has not run the call.
      again: credential.isShort ? { args, options } : undefined,
      releaseSignal: undefined,
      datagram: undefined,
    };
    newResolve = undefined;
    newReject = undefined;
    this.pending.add(call);
    this.batches.addNormalCall(call);
    this.timer.ref();
    this.timer.arm(call.deadlineMs, nowMs);
    const signal = options?.signal;
    if (signal !== undefined) {
      call.releaseSignal = onAbort(signal, () => {
        this.remove(call).reject(abortedError(procedure.name, signal, call.isSent));
      });
    }
    return call;
  }

  /** Whether the call still waits. */
  has(call: PendingCall): boolean {
    return this.pending.get(call.xid) === call;
  }

  /** The waiting calls, in no particular order. */
  list(): PendingCall[] {
    return this.pending.list();
  }

  /** Makes sure that the owner's `onTimer` is called at `deadlineMs`, or sooner. */
  arm(deadlineMs: number, nowMs: number): void {
    this.timer.arm(deadlineMs, nowMs);
  }

  /**
   * Handles a message as the reply to a pending call.
   * @returns the call, which is settled now; undefined when none waits for it
   * @throws RpcProtocolError `BAD_MESSAGE` when the message is not a reply at all
   */
  receive(message: Uint8Array): PendingCall | undefined {
    const call = this.pending.get(replyXid(message));
    if (call === undefined) {
      this.dropped += 1;
      const failed = this.batches.receive(replyXid(message), () => this.errorInReply(message));
      if (failed !== undefined) this.remove(failed.call).reject(failed.error);
      return undefined;
    }
    this.remove(call);
    let result: unknown;
    try {
      result = decodeReply(this.reader, message, call.procedure, call.credential);
    } catch (error) {
      this.failed(call, error as Error);
      return call;
    }
    this.batches.confirmBefore(call);
    call.resolve(result);
    return call;
  }

  /** Removes a call, whatever its outcome. */
  remove(call: PendingCall): PendingCall {
    this.pending.remove(call);
    if (this.pending.size === 0) this.timer.unref();
    call.releaseSignal?.();
    return call;
  }

  /** Rejects all pending calls. */
  failAll(errorFor: (call: PendingCall) => Error): void {
    this.timer.stop();
    for (const call of this.pending.list()) this.remove(call).reject(errorFor(call));
  }

  /** Returns the error with which the server has rejected a one-way call. Any results are ignored. */
  private errorInReply(message: Uint8Array): Error | undefined {
    try {
      decodeReply(this.reader, message, ONE_WAY_CALL);
    } catch (error) {
      if (error instanceof RpcDeniedError || error instanceof RpcAcceptedError) return error;
    }
    return undefined;
  }

  private failed(call: PendingCall, error: Error): void {
    const { again } = call;
    if (again === undefined || !isRejectedCredential(error)) {
      call.reject(error);
      return;
    }
    call.credential.forgetShort?.();
    const timeoutMs = Math.max(call.deadlineMs - performance.now(), 0);
    this.owner
      .call(call.procedure, again.args, { ...again.options, timeoutMs })
      .then(call.resolve, (reason: Error) => {
        // Report the timeout of the whole call. The caller does not know about the retry and its shorter timeout.
        call.reject(reason instanceof RpcTimeoutError ? this.timeoutError(call, reason.sent) : reason);
      });
  }

  private expire(nowMs: number): void {
    const overdue: PendingCall[] = [];
    let nextMs = Number.POSITIVE_INFINITY;
    for (const call of this.pending.list()) {
      if (call.deadlineMs <= nowMs && (call.isSent || call.extender?.extendsUnsent === true)) {
        const extensionMs = call.extender?.extensionMs(call.timeoutMs) ?? 0;
        if (extensionMs > 0) call.deadlineMs = nowMs + extensionMs;
      }
      if (call.deadlineMs <= nowMs) overdue.push(call);
      else nextMs = Math.min(nextMs, call.deadlineMs);
    }
    // Reject the calls in the order of their deadlines, so that a late timer does not change what the callers see.
    overdue.sort((a, b) => a.deadlineMs - b.deadlineMs);
    for (const call of overdue) {
      this.remove(call).reject(this.timeoutError(call, call.isSent));
      this.owner.onTimeout?.(call);
    }
    this.timer.arm(Math.min(nextMs, this.owner.onTimer(nowMs)), nowMs);
  }

  private timeoutError({ procedure, timeoutMs }: PendingCall, sent: boolean): RpcTimeoutError {
    const message = `${procedure.name}: no reply from ${this.options.target} within ${timeoutMs} ms`;
    return new RpcTimeoutError(message + (this.owner.timeoutHint?.() ?? ""), timeoutMs, sent);
  }
}

export function abortedError(name: string, signal: AbortSignal, sent: boolean): RpcCancelledError {
  return new RpcCancelledError("CALL_ABORTED", `${name}: cancelled by the caller`, sent, signal.reason);
}
