/**
 * Serves RPC calls on a UDP port.
 *
 * Tested in `test/oncrpc/udp/udp-server.test.ts` and `test/oncrpc/udp/udp-privileged-ports.test.ts`.
 */

import type { RemoteInfo, Socket } from "node:dgram";
import { logFor } from "../../base/debug-log.ts";
import { timerDelay } from "../../base/timer-delay.ts";
import type { XdrWriter } from "../../xdr/index.ts";
import { formatAddress, type HostPort } from "../address.ts";
import type { OnConnectionError } from "../contain.ts";
import type { Dispatcher } from "../dispatch/dispatcher.ts";
import { type OnDroppedCall, unfinishedCall } from "../dropped-calls.ts";
import { CredentialReader } from "../message/credential.ts";
import { writerWith } from "../message/lenient-writer.ts";
import { type InheritedSocket, inheritedName, isInherited } from "../stream/inherited-socket.ts";
import { checkListenPort, type ListenAddress, type Listener, listenFailed } from "../stream/listener.ts";
import { type AddressSockets, type ServerSockets, serverSockets } from "./address-sockets.ts";
import { DuplicateCache, hasSmallXid } from "./duplicate-cache.ts";
import { EarlyCopies } from "./early-copies.ts";
import { FIRST_UNPRIVILEGED_PORT } from "./privileged-ports.ts";
import { UdpCall, type UdpCallOwner } from "./udp-call.ts";
import type { UdpSettings } from "./udp-limits.ts";
import { closeServerUdp, deferClusterClose, inheritedUdpSocket, setReceiveBuffer } from "./udp-socket.ts";
import { hostAddresses } from "./udp-target.ts";

const log = logFor("oncrpc:server");

/**
 * The minimum size of a call: xid, mtype, rpcvers, prog, vers, proc, and a credential and a verifier without bodies.
 */
const CALL_HEADER_BYTES = 40;
const NEW_BUFFER_BYTES = 16 * 1024;
/** The largest reply buffer that is kept for reuse. Any valid reply fits into it. */
const KEPT_BUFFER_BYTES = 128 * 1024;
const NO_BYTES = new Uint8Array(0);

/** Counters for all UDP sockets of a server since it was created. */
export interface UdpServerStats {
  /** Calls that were dispatched. */
  calls: number;
  /** Datagrams that were not valid calls or exceeded `callLimitBytes`. */
  datagramsIgnored: number;
  /** Calls that were dropped because too many were in flight. */
  callsDropped: number;
  /** Retransmitted calls that were answered from the duplicate request cache. */
  duplicatesAnswered: number;
  /** Retransmitted calls that were dropped because the original was in progress or had no cached reply. */
  duplicatesDropped: number;
  /** Replies that were dropped because the send queue was full. */
  repliesDropped: number;
}

export function noUdpStats(): UdpServerStats {
  return {
    calls: 0,
    datagramsIgnored: 0,
    callsDropped: 0,
    duplicatesAnswered: 0,
    duplicatesDropped: 0,
    repliesDropped: 0,
  };
}

/** A UDP port that a server listens on. */
export interface UdpPort extends Listener<HostPort> {
  /** Removes expired entries from the duplicate request cache. */
  sweep(nowMs: number): void;
  /** Closes the port without waiting for the calls in flight. */
  abandon(): void;
}

/** The state that all UDP listeners of a server share. */
export interface UdpListenerOwner {
  readonly dispatcher: Dispatcher;
  readonly stats: UdpServerStats;
  /** How long a disconnecting worker waits for its calls in flight. */
  readonly closeTimeoutMs: number;
  /** Reports an unexpected exception. It never throws. */
  readonly onError: OnConnectionError;
  /** Receives every datagram that exceeds `callLimitBytes`, and every abandoned call. It must not throw. */
  readonly onDroppedCall?: OnDroppedCall | undefined;
  /** Called once for each listener when it closes, for any reason. */
  onClosed(listener: UdpPort): void;
}

/**
 * Binds a UDP socket and serves the calls that it receives.
 * @throws RpcTransportError `LISTEN_FAILED`
 */
export async function listenUdp(
  address: ListenAddress | InheritedSocket,
  settings: UdpSettings,
  owner: UdpListenerOwner,
): Promise<UdpListener> {
  const sockets: ServerSockets = isInherited(address)
    ? { main: adopt(address) }
    : await bind(address, settings);
  try {
    return new UdpListener(sockets, settings, owner);
  } catch (error) {
    closeServerUdp(sockets.main);
    sockets.addresses?.close();
    throw error;
  }
}

async function bind(address: ListenAddress, { oneSocket }: UdpSettings): Promise<ServerSockets> {
  const { host, port, ipv6Only = false } = address;
  checkListenPort(address, " (UDP)");
  try {
    const [ip] = await hostAddresses(host);
    return await serverSockets(ip!, port, ipv6Only, oneSocket);
  } catch (error) {
    throw listenFailed(`${formatAddress(host, port)} (UDP)`, error);
  }
}

function adopt(inherited: InheritedSocket): Socket {
  const name = `${inheritedName(inherited)} (UDP)`;
  try {
    return inheritedUdpSocket(inherited);
  } catch (error) {
    throw listenFailed(name, error);
  }
}

/**
 * One UDP port of a server. It passes calls to the dispatcher, and sends each reply from the socket that received the
 * call.
 *
 * | state | what happens | transitions |
 * |---|---|---|
 * | open | calls are answered | `closeWhenIdle` → leaving; `close` → finishing; `abandon` → closed |
 * | leaving | calls are answered | no call in flight → closed; `close` or a timeout → finishing; `abandon` → closed |
 * | finishing | new datagrams are dropped; calls in flight are answered | the last answer → closed; `abandon` → closed |
 * | closed | nothing | |
 *
 * A datagram that is not a call is never answered, so that two servers cannot be made to answer each other.
 */
export class UdpListener implements UdpPort, UdpCallOwner {
  readonly address: HostPort;
  readonly credentials: CredentialReader = new CredentialReader();
  readonly writer: XdrWriter;
  readonly replyLimitBytes: number;
  private readonly mainSocket: Socket;
  private readonly addressSockets: AddressSockets | undefined;
  private readonly settings: UdpSettings;
  private readonly owner: UdpListenerOwner;
  private readonly duplicates: DuplicateCache | undefined;
  private readonly earlyCopies: EarlyCopies | undefined;
  /** The asynchronous calls that have not finished yet. */
  private readonly inFlight = new Set<UdpCall>();
  /** How many of those only wait for their early copies to be read. */
  private heldReplies = 0;
  /** True while a datagram is being dispatched. */
  private isServing = false;
  /** Whether replies were still queued for the operating system after the last send. */
  private isBlocked = false;
  private state: "open" | "leaving" | "finishing" | "closed" = "open";

  constructor({ main, addresses }: ServerSockets, settings: UdpSettings, owner: UdpListenerOwner) {
    const { address, port } = main.address();
    this.address = { host: address, port };
    this.mainSocket = main;
    this.addressSockets = addresses;
    this.settings = settings;
    this.replyLimitBytes = settings.replyLimitBytes;
    this.owner = owner;
    this.writer = writerWith(owner.dispatcher.leniency, NEW_BUFFER_BYTES);
    const { duplicateCache } = settings;
    this.duplicates =
      duplicateCache === undefined ? undefined : new DuplicateCache(duplicateCache, performance.now());
    this.earlyCopies = this.duplicates && new EarlyCopies(this.duplicates);
    main.on("close", () => this.abandon());
    this.listenOn(main);
    addresses?.start((socket) => this.listenOn(socket));
  }

  get isOpen(): boolean {
    return this.state !== "closed";
  }

  /** Evicts expired cached replies, and follows the machine's addresses. The server calls this periodically. */
  sweep(nowMs: number): void {
    this.duplicates?.sweep(nowMs);
    this.addressSockets?.sweep(nowMs, (socket) => [...this.inFlight].some((call) => call.socket === socket));
  }

  /** Stops accepting calls, and closes the port once the calls in flight are answered. */
  close(): void {
    if (this.state === "closed") return;
    this.state = "finishing";
    this.endIfDone();
  }

  /**
   * Keeps serving, and closes the port as soon as no call is in flight. If that does not happen within `timeoutMs`, it
   * gives up the calls that are in flight now, and stops accepting calls. Later calls get another `timeoutMs` to finish.
   */
  closeWhenIdle(timeoutMs: number): void {
    if (this.state === "open") this.state = "leaving";
    const earlier = [...this.inFlight];
    setTimeout(() => {
      for (const call of earlier) if (this.inFlight.delete(call)) this.giveUp(call);
      this.close();
      setTimeout(() => this.abandon(), timerDelay(timeoutMs)).unref();
    }, timerDelay(timeoutMs)).unref();
    this.endIfDone();
  }

  /** Closes the port without waiting for the calls in flight. */
  abandon(): void {
    if (this.state === "closed") return;
    this.state = "closed";
    closeServerUdp(this.mainSocket);
    this.addressSockets?.close();
    this.owner.onClosed(this);
    for (const call of this.inFlight) this.giveUp(call);
    this.inFlight.clear();
  }

  /** Reports a call that the port no longer waits for, and notifies its handler. */
  private giveUp(call: UdpCall): void {
    this.owner.onDroppedCall?.(unfinishedCall(call.peer));
    call.notifyGone();
  }

  replied(call: UdpCall, start: number): void {
    this.settle(call, this.writer.viewFrom(start));
    // Do not reuse a buffer that the system has yet to send, or that an oversized result has grown.
    const isToReplace = this.isBlocked || this.writer.capacityBytes > KEPT_BUFFER_BYTES;
    if (isToReplace) this.writer.take(NEW_BUFFER_BYTES);
    else this.writer.truncate(start);
  }

  becameAsync(call: UdpCall): void {
    this.inFlight.add(call);
    if (call.shouldCache) this.duplicates?.begin(call);
  }

  ended(call: UdpCall): void {
    this.inFlight.delete(call);
    this.settle(call, NO_BYTES);
    this.endIfDone();
  }

  failed(call: UdpCall, error: unknown): void {
    this.writer.truncate(0);
    this.owner.onError(error, call.peer);
  }

  private listenOn(socket: Socket): void {
    const { host, port } = this.address;
    setReceiveBuffer(socket, this.settings.receiveBufferBytes);
    deferClusterClose(socket, () => this.closeWhenIdle(this.owner.closeTimeoutMs));
    socket.on("message", (message: Uint8Array, from: RemoteInfo) =>
      this.receive(new UdpCall(this, message, from.address, from.port, socket)),
    );
    socket.on("error", (error) => log("%s: %s", formatAddress(host, port), error.message));
  }

  private receive(call: UdpCall): void {
    if (this.state === "finishing" || this.state === "closed") return;
    if (this.earlyCopies !== undefined) this.earlyCopies.reads += 1;
    this.isServing = true;
    try {
      this.serve(call);
    } catch (error) {
      this.failed(call, error);
    }
    this.isServing = false;
    if (!call.isInFlight) this.settle(call, NO_BYTES);
    this.endIfDone();
  }

  private serve(call: UdpCall): void {
    const { message, port } = call;
    const { stats, dispatcher } = this.owner;
    // Ignore oversized calls, and calls from port 0, to which no reply can be sent.
    if (message.length > this.settings.callLimitBytes || port === 0) {
      stats.datagramsIgnored += 1;
      if (port !== 0) this.reportOversized(call);
      return;
    }
    const duplicates = isCacheable(message) ? this.duplicates : undefined;
    const earlier = duplicates?.find(call, performance.now());
    if (earlier !== undefined) {
      this.answerAgain(call, earlier);
      return;
    }
    if (this.inFlight.size - this.heldReplies >= this.settings.callsInFlightLimit) {
      stats.callsDropped += 1;
      this.reportOverload(call);
      return;
    }
    call.shouldCache = duplicates !== undefined;
    if (dispatcher.dispatch(message, call)) stats.calls += 1;
    else stats.datagramsIgnored += 1;
  }

  private reportOversized(call: UdpCall): void {
    const problem = `a datagram has ${call.message.length} bytes, the limit is ${this.settings.callLimitBytes}`;
    const message = `${problem}; raise callLimitBytes in listenUdp to accept it`;
    this.owner.onDroppedCall?.({ cause: "size", peer: call.peer, message });
  }

  private reportOverload({ peer }: UdpCall): void {
    const problem = `${this.inFlight.size} UDP calls are already in progress`;
    const message = `${problem}; raise callsInFlightLimit in listenUdp to accept larger bursts`;
    this.owner.onDroppedCall?.({ cause: "overload", peer, message });
  }

  private endIfDone(): void {
    if (this.state !== "open" && this.inFlight.size === 0 && !this.isServing) this.abandon();
  }

  private answerAgain(call: UdpCall, reply: Uint8Array): void {
    const { stats } = this.owner;
    if (reply.length === 0) stats.duplicatesDropped += 1;
    else stats.duplicatesAnswered += 1;
    this.send(reply, call);
  }

  /** Sends a call's reply unless it is empty, and stores it in the duplicate request cache, at most once. */
  private settle(call: UdpCall, reply: Uint8Array): void {
    const { shouldCache } = call;
    call.shouldCache = false;
    if (!shouldCache) this.send(reply, call);
    else if (!hasSmallXid(call.message)) this.sendAndCache(call, reply);
    else this.holdReply(call, new Uint8Array(reply)).catch((error) => call.fail(error));
  }

  private async holdReply(call: UdpCall, reply: Uint8Array): Promise<void> {
    call.holdsReply = true;
    this.heldReplies += 1;
    call.callBegan();
    this.duplicates!.begin(call);
    await this.earlyCopies!.readBefore(() => this.sendAndCache(call, reply)).finally(() => {
      call.holdsReply = false;
      this.heldReplies -= 1;
      call.callEnded();
    });
  }

  private sendAndCache(call: UdpCall, reply: Uint8Array): void {
    this.duplicates!.finish(call, reply, performance.now());
    this.send(reply, call);
    if (call.holdsReply || call.port < FIRST_UNPRIVILEGED_PORT) void this.earlyCopies!.readAfterReplies();
  }

  private send(reply: Uint8Array, { address, port, socket }: UdpCall): void {
    if (this.state === "closed" || reply.length === 0) return;
    if (this.isBlocked && socket.getSendQueueSize() > this.settings.unsentLimitBytes) {
      this.owner.stats.repliesDropped += 1;
      return;
    }
    socket.send(reply, port, address);
    // Deno does not have this method.
    this.isBlocked = socket.getSendQueueCount?.() > 0;
  }
}

/** Whether a message belongs in the duplicate request cache: it is a call of a procedure other than 0. */
function isCacheable(message: Uint8Array): boolean {
  return (
    message.length >= CALL_HEADER_BYTES &&
    (message[4]! | message[5]! | message[6]! | message[7]!) === 0 &&
    (message[20]! | message[21]! | message[22]! | message[23]!) !== 0
  );
}
