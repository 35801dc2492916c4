/*
 * This folder implements RPC over UDP: retransmission, the duplicate request cache, broadcasts, and ports shared by
 * cluster workers. Start reading at `RpcUdpClient.call` in this file for the client, and at udp-listener.ts for the
 * server.
 */

import { checkOptions, type OptionNames } from "../../base/options.ts";
import { describeSystemError, errnoOf } from "../../base/system-error.ts";
import { type XdrReaderOptions, XdrWriter } from "../../xdr/index.ts";
import { XDR_READER_NAMES } from "../../xdr/reader.ts";
import { checkAddress, type HostPort } from "../address.ts";
import type { CallCredential } from "../call-credential.ts";
import type { CallDatagram, DatagramSocket } from "../client/call-datagram.ts";
import { abortedError, CallTable } from "../client/call-table.ts";
import { ClientCredential } from "../client/client-credential.ts";
import type { PendingCall } from "../client/pending-calls.ts";
import { RpcCancelledError, RpcProtocolError, RpcTransportError } from "../errors.ts";
import { DEFAULT_CALL_TIMEOUT_MS } from "../policy.ts";
import {
  CALL_NAMES,
  type CallOptions,
  type Credential,
  type Procedure,
  type RpcCaller,
  type RpcSender,
  SEND_NAMES,
  type SendOptions,
} from "../procedure.ts";
import { LOCAL_END_NAMES } from "../stream/local-end.ts";
import { RefusedSends } from "./refused-sends.ts";
import { RETRANSMISSION_NAMES, type RetransmissionOptions, retransmissionDelayMs } from "./retransmission.ts";
import { UdpLink, type UdpLinkOwner } from "./udp-link.ts";
import { UDP_MESSAGE_MAX, UDP_MESSAGE_STOCK } from "./udp-socket.ts";
import { portTarget, type UdpOrigin, type UdpTarget } from "./udp-target.ts";

export interface RpcUdpClientOptions extends UdpOrigin {
  /** The default timeout for calls. `Infinity` disables it. Default: 30 s. */
  readonly timeoutMs?: number | undefined;
  /** The intervals at which a call is retransmitted until it times out. */
  readonly retransmission?: RetransmissionOptions | undefined;
  /**
   * The maximum size of a call, up to 65,507 bytes. Larger calls fail; replies are not limited. The default of
   * 8,800 is the buffer size of libtirpc servers, which ignore a larger call or return GARBAGE_ARGS.
   */
  readonly callLimitBytes?: number | undefined;
  /** The credential for calls that do not set one. Default: AUTH_NONE. */
  readonly credential?: Credential | undefined;
  /** Options for decoding results. */
  readonly xdr?: XdrReaderOptions | undefined;
}

const UDP_CLIENT_NAMES: OptionNames<RpcUdpClientOptions> = {
  timeoutMs: "value",
  retransmission: RETRANSMISSION_NAMES,
  callLimitBytes: "value",
  credential: "value",
  xdr: XDR_READER_NAMES,
  ...LOCAL_END_NAMES,
  anyPort: "flag",
  anyAddress: "flag",
};

const ANY_ADDRESS_HINT = "; if the server replies from another of its addresses, remove anyAddress: false";
/** The minimum interval between retransmission checks, so that calls due at about the same time are sent together. */
const GRAIN_MS = 10;
/** The size of a buffer that consecutive calls are encoded into. A new buffer is started when it is nearly full. */
const SLAB_BYTES = 16 * 1024;
const SLAB_FULL_BYTES = 12 * 1024;

/** The send errors that do not fail a call. The datagram counts as lost, and is retransmitted. */
const TRANSIENT_ERRORS: ReadonlySet<string | undefined> = new Set(["EAGAIN", "ENOBUFS", "ENOMEM"]);

/** Counters for events that are otherwise invisible. */
export interface RpcUdpClientStats {
  /** Datagrams that were sent again. */
  readonly retransmissions: number;
  /** Replies that match no pending call, including duplicates, and datagrams that are not replies. */
  readonly repliesDropped: number;
}

/** A one-way call that waits for the server to be looked up. */
interface Waiter {
  readonly name: string;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/**
 * Makes concurrent calls to one server over UDP.
 *
 * A call is retransmitted unchanged until its reply arrives or it times out. A server without a duplicate request
 * cache may therefore execute it several times. A reply may come from another address of the server; see
 * `anyAddress`. After timeouts, the client looks the server up again and tries its other addresses.
 *
 * Calls fail with the same errors as those of `RpcClient`. They fail with `RpcTransportError` as soon as the
 * operating system reports that the server is unreachable. If the server has replied before, a closed port is first
 * retried for about half a second. An idle client does not keep the process running.
 * Opaque values in results are views of the received datagram.
 */
export class RpcUdpClient implements RpcCaller, RpcSender {
  /** The name of the server in messages, for example `localhost:9001`. */
  readonly target: string;
  /**
   * The server's address, or undefined if a target looks it up.
   * @internal
   */
  readonly serverAddress: HostPort | undefined;
  private readonly retransmission: RetransmissionOptions;
  private readonly link: UdpLink;
  private readonly calls: CallTable;
  private readonly refusedSends = new RefusedSends();
  private writer = new XdrWriter(SLAB_BYTES);
  private waiters: Waiter[] = [];
  private retransmissions = 0;
  private garbage = 0;

  /** @param server  the server's address, or a target that looks it up, such as `boundUdp` */
  constructor(server: HostPort | UdpTarget, options: RpcUdpClientOptions = {}) {
    if (!("locate" in server)) checkAddress(server);
    checkOptions(options, UDP_CLIENT_NAMES);
    this.retransmission = options.retransmission ?? {};
    const messageLimitBytes = Math.min(options.callLimitBytes ?? UDP_MESSAGE_STOCK, UDP_MESSAGE_MAX);
    const owner: UdpLinkOwner = {
      onLinkUp: () => this.linkUp(),
      onMessage: (message) => this.receive(message),
      onPortClosed: (delayMs) => this.resendEarly(delayMs),
      onRefused: (socket) => this.countRefusal(socket),
      onLinkDown: (error) => this.linkDown(error),
    };
    this.link = new UdpLink("locate" in server ? server : portTarget(server), owner, options);
    this.target = this.link.target;
    this.serverAddress = "locate" in server ? undefined : server;
    const timeoutMs = options.timeoutMs ?? DEFAULT_CALL_TIMEOUT_MS;
    const credential = new ClientCredential(options.credential ?? { flavor: "none" });
    this.calls = new CallTable(
      {
        target: this.target,
        timeoutMs,
        messageLimitBytes,
        messageLimitOption: messageLimitBytes < UDP_MESSAGE_MAX ? "callLimitBytes" : undefined,
        credential,
        xdr: options.xdr,
      },
      {
        onTimer: (nowMs) => this.sendOverdue(nowMs),
        timeoutHint: () => (this.link.mayMissReplies ? ANY_ADDRESS_HINT : ""),
        onTimeout: (call) => this.link.timedOut(call.datagram?.via, call.deadlineMs - call.timeoutMs),
        call: (procedure, args, callOptions) => this.call(procedure, args, callOptions),
      },
    );
  }

  /** The local address and port, or undefined before the first call. */
  get local(): HostPort | undefined {
    return this.link.local;
  }

  /** The number of calls that are waiting for a reply. */
  get callsInFlight(): number {
    return this.calls.size;
  }

  get stats(): RpcUdpClientStats {
    const { retransmissions, garbage } = this;
    return { retransmissions, repliesDropped: this.calls.repliesDropped + garbage };
  }

  call<Args, Result>(procedure: Procedure<Args, Result>, args: Args, options?: CallOptions): Promise<Result> {
    const signal = options?.signal;
    if (this.link.isClosed) return Promise.reject(this.closedError(procedure.name, false));
    if (signal?.aborted) return Promise.reject(abortedError(procedure.name, signal, false));
    const xid = this.calls.nextXid();
    let bytes: Uint8Array;
    let credential: CallCredential;
    try {
      credential = this.calls.credentialOf(options, CALL_NAMES);
      bytes = this.encode(xid, procedure, args, credential, false);
    } catch (error) {
      return Promise.reject(error);
    }
    const nowMs = performance.now();
    const call = this.calls.add(xid, procedure, args, nowMs, false, credential, options);
    const onSent = (error: Error | null): void => {
      if (error !== null) this.sendFailed(call, error);
    };
    call.datagram = { bytes, onSent, sends: 0, refusals: 0, nextMs: 0, via: undefined };
    this.link.reviewAddress();
    if (this.link.isUp) this.transmit(call, call.datagram, nowMs);
    else this.link.open();
    return call.promise as Promise<Result>;
  }

  /**
   * Makes a one-way call, and resolves when the datagram has been sent. It may be lost, and is never
   * retransmitted.
   */
  async send<Args>(procedure: Procedure<Args, unknown>, args: Args, options?: SendOptions): Promise<void> {
    const { name } = procedure;
    if (this.link.isClosed) throw this.closedError(name, false);
    const bytes = this.encode(
      this.calls.nextXid(),
      procedure,
      args,
      this.calls.credentialOf(options, SEND_NAMES),
      true,
    );
    this.link.reviewAddress();
    while (!this.link.isUp) await this.whenUp(name);
    const error = await new Promise<Error | null>((resolve) => this.link.send(bytes, resolve));
    if (error === null) return;
    if (errnoOf(error) === "EMSGSIZE") throw tooLarge(name, bytes, error);
    const message = `${name}: cannot send to ${this.target}: ${describeSystemError(error)}`;
    throw new RpcTransportError("CONNECT_FAILED", message, false, error);
  }

  /** Closes the client. Calls in flight, and later ones, fail with `RpcCancelledError` `CLIENT_CLOSED`. */
  close(): void {
    if (this.link.isClosed) return;
    this.link.close();
    this.calls.failAll((call) => this.closedError(call.procedure.name, call.isSent));
    this.failWaiters((name) => this.closedError(name, false));
  }

  /** Calls `close()` at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  /** Encodes a call message. The returned bytes are never overwritten, so they can be retransmitted. */
  private encode<Args>(
    xid: number,
    procedure: Procedure<Args, unknown>,
    args: Args,
    credential: CallCredential,
    isOneWay: boolean,
  ): Uint8Array {
    const { writer } = this;
    const start = writer.position;
    this.calls.encodeMessage(writer, xid, procedure, args, credential, isOneWay);
    const bytes = writer.viewFrom(start);
    if (writer.position >= SLAB_FULL_BYTES) this.writer = new XdrWriter(SLAB_BYTES);
    return bytes;
  }

  private transmit(call: PendingCall, datagram: CallDatagram, nowMs: number): void {
    datagram.via = this.link.send(datagram.bytes, datagram.onSent, datagram.via);
    datagram.sends += 1;
    const unanswered = Math.max(datagram.sends - datagram.refusals, 1);
    datagram.nextMs = nowMs + retransmissionDelayMs(unanswered, Math.random(), this.retransmission);
    if (datagram.sends > 1) {
      this.retransmissions += 1;
      if (call.xid !== this.calls.newestXid) this.refusedSends.overtaken(this.calls.newestXid);
    }
    call.isSent = true;
    this.calls.arm(datagram.nextMs, nowMs);
  }

  /** Returns whether only one call is waiting, and it can be sent to another port without running twice. */
  private countRefusal(socket: DatagramSocket): boolean {
    const call = this.calls.size === 1 ? this.calls.list()[0] : undefined;
    if (call?.datagram?.via !== socket || call.xid !== this.calls.newestXid) return false;
    return this.refusedSends.count(call.xid, call.datagram.sends) && this.allowsResending(call);
  }

  /** A timeout that is at most the first retransmission delay disables resending. */
  private allowsResending({ timeoutMs }: PendingCall): boolean {
    return retransmissionDelayMs(1, 0, this.retransmission) < timeoutMs;
  }

  /** Brings the next retransmission of the waiting calls forward. Returns false unless every call allows that. */
  private resendEarly(delayMs: number): boolean {
    const nowMs = performance.now();
    const resendMs = nowMs + delayMs;
    const calls = this.calls.list().filter(({ datagram }) => !this.link.isRetired(datagram?.via));
    const mayResend = (call: PendingCall): boolean =>
      this.allowsResending(call) && resendMs < call.deadlineMs;
    if (calls.length === 0 || !calls.every(mayResend)) return false;
    for (const { datagram } of calls) {
      if (datagram === undefined || datagram.nextMs <= resendMs) continue;
      datagram.nextMs = resendMs;
      datagram.refusals += 1;
    }
    this.calls.arm(resendMs, nowMs);
    return true;
  }

  /** Retransmits the calls that are due. Returns the time of the next check. */
  private sendOverdue(nowMs: number): number {
    let nextMs = Number.POSITIVE_INFINITY;
    const calls = this.calls.list();
    this.link.closeRetired((socket) => calls.some((call) => call.datagram?.via === socket));
    if (!this.link.isUp) return nextMs;
    for (const call of calls) {
      const { datagram } = call;
      if (datagram === undefined) continue;
      if (datagram.nextMs <= nowMs) this.transmit(call, datagram, nowMs);
      nextMs = Math.min(nextMs, datagram.nextMs);
    }
    return Math.max(nextMs, nowMs + GRAIN_MS);
  }

  private receive(message: Uint8Array): boolean {
    try {
      return this.calls.receive(message) !== undefined;
    } catch (error) {
      if (!(error instanceof RpcProtocolError)) throw error;
      this.garbage += 1;
      return false;
    }
  }

  private sendFailed(call: PendingCall, error: Error): void {
    const { datagram, procedure } = call;
    const errno = errnoOf(error);
    if (TRANSIENT_ERRORS.has(errno) || datagram === undefined || !this.calls.has(call)) return;
    // The datagram was not sent. If this was the first attempt, the server cannot have seen the call.
    if (datagram.sends === 1) call.isSent = false;
    if (errno === "EMSGSIZE") {
      this.calls.remove(call).reject(tooLarge(procedure.name, datagram.bytes, error));
    } else {
      this.link.abandon(datagram.via, error);
    }
  }

  private linkUp(): void {
    const nowMs = performance.now();
    // Send the calls in their original order. The comparison allows for xids that wrap around.
    const calls = this.calls.list().sort((a, b) => (a.xid - b.xid) | 0);
    for (const call of calls) {
      const { datagram } = call;
      if (datagram === undefined) continue;
      if (this.link.isRetired(datagram.via)) this.calls.arm(datagram.nextMs, nowMs);
      else this.transmit(call, datagram, nowMs);
    }
    const { waiters } = this;
    this.waiters = [];
    for (const waiter of waiters) waiter.resolve();
  }

  private linkDown(error: RpcTransportError): void {
    const { code, message, cause } = error;
    this.calls.failAll(
      ({ procedure, isSent }) => new RpcTransportError(code, `${procedure.name}: ${message}`, isSent, cause),
    );
    this.failWaiters((name) => new RpcTransportError(code, `${name}: ${message}`, false, cause));
  }

  private whenUp(name: string): Promise<void> {
    if (this.link.isClosed) return Promise.reject(this.closedError(name, false));
    const promise = new Promise<void>((resolve, reject) => this.waiters.push({ name, resolve, reject }));
    this.link.open();
    return promise;
  }

  private failWaiters(errorFor: (name: string) => Error): void {
    const { waiters } = this;
    this.waiters = [];
    for (const waiter of waiters) waiter.reject(errorFor(waiter.name));
  }

  private closedError(name: string, sent: boolean): RpcCancelledError {
    return new RpcCancelledError("CLIENT_CLOSED", `${name}: the client of ${this.target} is closed`, sent);
  }
}

function tooLarge(name: string, message: Uint8Array, cause: Error): RpcProtocolError {
  const problem = `the network cannot send a datagram of ${message.length} bytes`;
  return new RpcProtocolError("RECORD_TOO_LARGE", `${name}: ${problem}`, cause);
}
