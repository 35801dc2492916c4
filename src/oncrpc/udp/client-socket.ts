import type { RemoteInfo, Socket } from "node:dgram";
import type { HostPort } from "../address.ts";
import { fromLocalPort } from "../stream/local-end.ts";
import { bindUdp, createUdpSocket, setReceiveBuffer } from "./udp-socket.ts";
import type { UdpOrigin } from "./udp-target.ts";

/**
 * How long a call may go unanswered before a null call tests whether the server's port is reachable. The delay doubles
 * until there is a reply.
 */
const PROBE_DELAY_MIN_MS = 100;
const PROBE_DELAY_MAX_MS = 10_000;
/** How many bytes a NULL probe copies from the real call: xid, mtype, rpcvers, prog and vers (RFC 5531 §9). */
const CALL_PREFIX_BYTES = 20;
/** The size of the NULL call (procedure 0, AUTH_NONE) that probes the server. All words after `vers` are 0. */
const NULL_CALL_BYTES = 40;

/** Receives the events of a {@link ClientSocket}. */
export interface ClientSocketOwner {
  /** @returns whether the datagram was the reply to a waiting call */
  onMessage(message: Uint8Array): boolean;
  /** The server has sent a datagram. */
  onHeard(): void;
  /** The operating system reports that the server is unreachable. */
  onError(error: Error): void;
}

/**
 * A client's socket for one address of a server.
 *
 * A server on 0.0.0.0 or `::` may reply from another of its addresses, and a connected socket would drop that reply.
 * But Node reports ICMP errors only on a connected socket. So the socket starts unconnected, and connects as soon as a
 * reply comes from the address that was called. Until then, an unanswered datagram is followed by a probe: a call of
 * procedure 0 from a second, connected socket, which receives the ICMP error if nothing listens on the port.
 */
export class ClientSocket {
  private readonly origin: UdpOrigin;
  private readonly owner: ClientSocketOwner;
  private readonly socket: Socket;
  /** The connected socket that detects ICMP errors. It exists only until the main socket connects. */
  private probe: Socket | undefined;
  private probeTimer: NodeJS.Timeout | undefined;
  private probeDelayMs = PROBE_DELAY_MIN_MS;
  private server: HostPort;
  /**
   * The source addresses from which replies are accepted: "any", or only the called address. That restriction applies
   * from the start ("called"), or since a reply came from that address ("learned").
   */
  private accepted: "any" | "learned" | "called" = "any";
  isConnected = false;

  constructor(server: HostPort, origin: UdpOrigin, owner: ClientSocketOwner) {
    this.server = server;
    this.origin = origin;
    this.owner = owner;
    this.socket = this.createSocket();
  }

  get local(): HostPort {
    const { address, port } = this.socket.address();
    return { host: address, port };
  }

  /**
   * Whether the socket has stopped accepting replies from other addresses, because one came from the called address.
   */
  get hasLearnedAddress(): boolean {
    return this.accepted === "learned";
  }

  /** Binds the socket. If this rejects with an operating system error, the caller must still call `close`. */
  async open(): Promise<void> {
    const { localAddress, anyAddress } = this.origin;
    const probe = this.createSocket();
    this.probe = probe;
    await bindUdp(probe, 0, localAddress);
    await connectUdp(probe, this.server);
    // Take the local source address, and the canonical form of the server's address, from the connected socket.
    const source = probe.address().address;
    this.server = { host: probe.remoteAddress().address, port: this.server.port };
    const bindAddress = this.acceptsAnyPort ? localAddress : source;
    await fromLocalPort(this.origin, (port) => bindUdp(this.socket, port, bindAddress));
    setReceiveBuffer(this.socket);
    this.socket.on("error", (error) => this.owner.onError(error));
    this.socket.on("message", (message: Uint8Array, from: RemoteInfo) => this.receive(message, from));
    probe.on("error", (error) => this.owner.onError(error));
    probe.on("message", () => this.acceptOnly("learned"));

    // Detect a server at this socket's own IP address. Its replies come from that address, so others can be refused.
    const isToItself = localAddress === undefined && source === this.server.host;
    if (this.acceptsAnyPort) this.closeProbe();
    if (anyAddress === false || (anyAddress !== true && isToItself)) this.acceptOnly("called");
  }

  /** @param onSent  receives the error or null, always asynchronously */
  send(message: Uint8Array, onSent: (error: Error | null) => void): void {
    if (this.isConnected) {
      this.socket.send(message, onSent);
      return;
    }
    this.socket.send(message, this.server.port, this.server.host, onSent);
    if (this.probe !== undefined)
      this.probeTimer ??= setTimeout(() => this.sendProbe(message), this.probeDelayMs).unref();
  }

  close(): void {
    this.closeProbe();
    this.socket.close();
  }

  private get acceptsAnyPort(): boolean {
    return this.origin.anyPort === true || this.origin.anyAddress === true;
  }

  private createSocket(): Socket {
    // Unref the socket, so that an idle client lets the process exit. Pending calls keep it running with their timer.
    return createUdpSocket(this.server.host).unref();
  }

  /** Handles a datagram. Its source is checked even on a connected socket, as it may have arrived before `connect`. */
  private receive(message: Uint8Array, from: RemoteInfo): void {
    if (from.port !== this.server.port && !this.acceptsAnyPort) return;
    if (from.address === this.server.host) {
      if (this.origin.anyAddress !== true) this.acceptOnly("learned");
      this.owner.onHeard();
      this.owner.onMessage(message);
    } else if (this.accepted === "any" && this.owner.onMessage(message)) {
      // The datagram came from another address, but its xid matches a pending call, so the server is reachable.
      this.cancelProbe();
      this.owner.onHeard();
    }
  }

  private acceptOnly(accepted: "learned" | "called"): void {
    if (this.accepted !== "any") return;
    this.accepted = accepted;
    this.closeProbe();
    if (this.acceptsAnyPort) return;
    // Connect the socket, so that the kernel drops datagrams from other sources. With an IP address this is
    // synchronous, but a failure arrives later as an `error` event.
    this.socket.connect(this.server.port, this.server.host);
    this.isConnected = hasRemoteAddress(this.socket);
  }

  private sendProbe(call: Uint8Array): void {
    this.probeTimer = undefined;
    this.probeDelayMs = Math.min(2 * this.probeDelayMs, PROBE_DELAY_MAX_MS);
    const nullCall = new Uint8Array(NULL_CALL_BYTES);
    nullCall.set(call.subarray(0, CALL_PREFIX_BYTES));
    // Give the probe its own xid, so that a server's duplicate request cache does not confuse it with the real call.
    nullCall[0]! ^= 0x80;
    this.probe?.send(nullCall);
  }

  private cancelProbe(): void {
    clearTimeout(this.probeTimer);
    this.probeTimer = undefined;
    this.probeDelayMs = PROBE_DELAY_MIN_MS;
  }

  private closeProbe(): void {
    this.cancelProbe();
    this.probe?.close();
    this.probe = undefined;
  }
}

function hasRemoteAddress(socket: Socket): boolean {
  try {
    socket.remoteAddress();
    return true;
  } catch {
    return false;
  }
}

function connectUdp(socket: Socket, { host, port }: HostPort): Promise<void> {
  return new Promise((resolve, reject) =>
    // Declare the callback's error parameter as optional, because Node's typings omit it.
    socket.connect(port, host, (error?: Error) => (error === undefined ? resolve() : reject(error))),
  );
}
