import { logFor } from "../../base/debug-log.ts";
import { isLoopbackHost } from "../../base/loopback-host.ts";
import { describeSystemError, errnoOf } from "../../base/system-error.ts";
import type { HostPort } from "../address.ts";
import type { DatagramSocket } from "../client/call-datagram.ts";
import { RpcTransportError } from "../errors.ts";
import { CLOSED_PORT_GRACE_MS } from "../policy.ts";
import { ClientSocket } from "./client-socket.ts";
import type { UdpOrigin, UdpTarget } from "./udp-target.ts";

const log = logFor("oncrpc:client");

const CLOSED_PORT_RETRY_MIN_MS = 10;

/** Receives the events of a {@link UdpLink}. */
export interface UdpLinkOwner {
  /** Called when a socket is ready to send. Any earlier datagrams used a previous socket, and may need to be resent. */
  onLinkUp(): void;
  /** @returns whether the datagram was the reply to a waiting call */
  onMessage(message: Uint8Array): boolean;
  /**
   * Called when the server's port is closed, but may open again.
   * @returns whether the waiting calls will be resent within `delayMs`. If not, the link goes down.
   */
  onPortClosed(delayMs: number): boolean;
  /**
   * Called when a closed port has refused a datagram of `socket`.
   * @returns whether the waiting calls have certainly not reached the server, and may be sent to another port
   */
  onRefused(socket: DatagramSocket): boolean;
  /** The server cannot be reached. */
  onLinkDown(error: RpcTransportError): void;
}

/**
 * Manages a client's UDP socket for one server, and fails over between the server's addresses. It does not track calls.
 *
 * | state | transitions |
 * |---|---|
 * | idle: there is no socket | `open` → opening |
 * | opening: the server is looked up, or a socket made | success → up; failure → opening with the next address, or else idle |
 * | up | a socket error → opening with the next address if this one has never replied, or else idle, after a grace period if the port is closed. A closed port that no waiting call has reached → opening, after that period. Timeouts → opening, if another address or a new socket could help |
 * | closed | nothing; every state goes there by `close` |
 */
export class UdpLink {
  readonly target: string;
  private readonly server: UdpTarget;
  private readonly owner: UdpLinkOwner;
  private readonly origin: UdpOrigin;
  private state: "idle" | "opening" | "up" | "closed" = "idle";
  private socket: ClientSocket | undefined;
  /** Addresses of the server that were not tried yet. */
  private untried: HostPort[] = [];
  /** The error from the first address that was tried. It is reported if all addresses fail. */
  private firstError: Error | undefined;
  private hasHeard = false;
  /** The address of the server that is in use. */
  private place: HostPort | undefined;
  /** All addresses from the last lookup. */
  private places: readonly HostPort[] = [];
  /** Sockets for previous addresses. Calls stay on their socket, so that the server recognises retransmissions. */
  private readonly retired = new Set<DatagramSocket>();
  /** The time at which this address came into use or a call to it timed out, or undefined if it has replied since. */
  private silentSinceMs: number | undefined;
  /** Since when the server's port has been closed. Any reply clears this. */
  private portClosedSinceMs: number | undefined;
  private shouldMove = false;
  private shouldLookUp = false;
  private isLookingUp = false;
  private readonly closing = new AbortController();

  constructor(server: UdpTarget, owner: UdpLinkOwner, origin: UdpOrigin) {
    this.target = server.target;
    this.server = server;
    this.owner = owner;
    this.origin = origin;
  }

  get local(): HostPort | undefined {
    return this.isUp ? this.socket?.local : undefined;
  }

  get isUp(): boolean {
    return this.state === "up";
  }

  /** Whether the silence of the server could be explained by replies from another of its addresses. */
  get mayMissReplies(): boolean {
    const isRemote = this.place !== undefined && !isLoopbackHost(this.place.host);
    return isRemote && !this.hasHeard && this.origin.anyAddress === false;
  }

  get isClosed(): boolean {
    return this.state === "closed";
  }

  /**
   * Looks up the server and opens a socket, if the link is idle. The owner then receives `onLinkUp` or `onLinkDown`.
   */
  open(): void {
    if (this.state !== "idle") return;
    this.state = "opening";
    this.firstError = undefined;
    this.server.locate(this.closing.signal, this.origin).then(
      (places) => {
        if (this.state !== "opening") return;
        this.tryInOrder(places);
      },
      (error: Error) => this.failed(error),
    );
  }

  /**
   * Counts a timeout against the current address. An address that has replied before is left only after a second call
   * in a row has timed out, because the first may merely have been slow.
   */
  timedOut(socket: DatagramSocket | undefined, callStartMs: number): void {
    if (socket === undefined || socket !== this.socket) return;
    this.shouldLookUp = true;
    if (this.silentSinceMs === undefined) this.silentSinceMs = performance.now();
    else if (callStartMs >= this.silentSinceMs) this.shouldMove = true;
  }

  /** Acts on earlier timeouts before a new call: moves to the next address, and looks the server up again. */
  reviewAddress(): void {
    if (!this.shouldLookUp || !this.isUp) return;
    this.shouldLookUp = false;
    // Move to the server's next address. Even if there is only one, replace a socket that filters replies by their
    // source, because the server may now reply from a different address.
    if (this.shouldMove && (this.places.length > 1 || this.socket!.hasLearnedAddress)) {
      const next = this.places.findIndex((place) => this.isCurrent(place)) + 1;
      this.retireSocket();
      this.tryInOrder([...this.places.slice(next), ...this.places.slice(0, next)]);
    }
    if (!this.isLookingUp) void this.lookUpAgain();
  }

  isRetired(socket: DatagramSocket | undefined): socket is DatagramSocket {
    return socket !== undefined && this.retired.has(socket);
  }

  /** Closes the sockets for previous addresses that no call needs any more. */
  closeRetired(isNeeded: (socket: DatagramSocket) => boolean): void {
    for (const socket of this.retired) {
      if (isNeeded(socket)) continue;
      this.retired.delete(socket);
      socket.close();
    }
  }

  /**
   * Sends a datagram. The link must be up.
   * @param onSent  receives the error or null, always asynchronously
   * @param previous  for a retransmission, the socket that sent the datagram before
   * @returns the socket that was used, for {@link abandon}
   */
  send(
    message: Uint8Array,
    onSent: (error: Error | null) => void,
    previous?: DatagramSocket,
  ): DatagramSocket {
    const socket = this.isRetired(previous) ? previous : this.socket;
    if (socket === undefined) throw new RangeError("the link is not up");
    socket.send(message, onSent);
    return socket;
  }

  /** Handles an error that shows that `socket` cannot reach the server. Errors from previous sockets are ignored. */
  abandon(socket: DatagramSocket | undefined, error: Error): void {
    if (this.socket === undefined || this.socket !== socket) return;
    if (errnoOf(error) !== "ECONNREFUSED") this.failed(error);
    else if (this.hasHeard) this.portClosed(this.socket, error);
    else this.failUnlessHeard(this.socket, error);
  }

  /** Closes the link permanently, without calling `onLinkDown`. */
  close(): void {
    this.state = "closed";
    this.closing.abort();
    this.closeRetired(() => false);
    this.closeSocket();
  }

  /**
   * Refreshes the server's addresses. Calls keep using the current address during the lookup, and also if the lookup
   * fails.
   */
  private async lookUpAgain(): Promise<void> {
    this.isLookingUp = true;
    try {
      const places = await this.server.locate(this.closing.signal, this.origin);
      if (!this.isUp) return;
      // Keep the order of known addresses, since name servers shuffle them.
      const rank = ({ host }: HostPort): number => this.places.findIndex((known) => known.host === host);
      this.places = places.toSorted((a, b) => rank(a) - rank(b));
      if (places.some((place) => this.isCurrent(place))) return;
      // A new port on the same host means that the server has restarted. Close the old socket, so that pending calls
      // are resent to the new port.
      if (places[0]!.host === this.place?.host) this.closeSocket();
      else this.retireSocket();
      this.tryInOrder(places);
    } catch (error) {
      log("%s: lookup failed: %s", this.target, describeSystemError(error));
    } finally {
      this.isLookingUp = false;
    }
  }

  /** Handles "port unreachable" from a server that has replied before. It may have restarted on another port. */
  private portClosed(socket: ClientSocket, error: Error): void {
    // On an unconnected socket, the refusal belongs to a probe, and proves nothing about the calls.
    const mayMove = socket.isConnected && this.owner.onRefused(socket);
    if (this.retryClosedPort()) return;
    if (mayMove) {
      this.closeSocket();
      this.state = "idle";
      this.open();
    } else {
      this.failed(error);
    }
  }

  /**
   * Schedules a retry after "port unreachable", in case another worker of the server is about to reopen the port.
   * Returns whether it has done so.
   */
  private retryClosedPort(): boolean {
    this.portClosedSinceMs ??= performance.now();
    const closedMs = performance.now() - this.portClosedSinceMs;
    if (closedMs >= CLOSED_PORT_GRACE_MS) return false;
    return this.owner.onPortClosed(Math.max(closedMs / 2, CLOSED_PORT_RETRY_MIN_MS));
  }

  private isCurrent({ host, port }: HostPort): boolean {
    return host === this.place?.host && port === this.place.port;
  }

  private retireSocket(): void {
    this.retired.add(this.socket!);
  }

  private tryInOrder(places: readonly HostPort[]): void {
    this.places = places;
    this.untried = [...places];
    this.firstError = undefined;
    this.next();
  }

  private next(): void {
    const place = this.untried.shift()!;
    const { host, port } = place;
    const socket: ClientSocket = new ClientSocket(place, this.origin, {
      onMessage: (message) => this.owner.onMessage(message),
      onHeard: () => this.heard(socket),
      onError: (error) => this.abandon(socket, error),
    });
    this.socket = socket;
    this.place = place;
    this.hasHeard = false;
    this.silentSinceMs = Number.NEGATIVE_INFINITY;
    this.shouldMove = false;
    this.state = "opening";
    log("%s: at %s port %d", this.target, host, port);
    socket.open().then(
      () => this.opened(socket),
      (error: Error) => this.abandon(socket, error),
    );
  }

  private opened(socket: ClientSocket): void {
    if (socket !== this.socket) return;
    this.state = "up";
    this.owner.onLinkUp();
  }

  private heard(socket: ClientSocket): void {
    if (socket !== this.socket) return;
    this.hasHeard = true;
    this.portClosedSinceMs = undefined;
    this.silentSinceMs = undefined;
    this.shouldMove = false;
  }

  /**
   * Fails after the event loop has polled the socket once more. The system reports a closed port ahead of the datagrams
   * that have already arrived, and a server may have replied just before it closed its port.
   */
  private failUnlessHeard(socket: ClientSocket, error: Error): void {
    setImmediate(() =>
      setImmediate(() => {
        if (this.socket !== socket) return;
        if (this.hasHeard) this.portClosed(socket, error);
        else this.failed(error);
      }),
    );
  }

  private failed(error: Error): void {
    if (this.state === "closed") return;
    this.closeSocket();
    const cause = this.firstError ?? error;
    if (!this.hasHeard && this.untried.length > 0) {
      this.firstError = cause;
      this.next();
      return;
    }
    this.state = "idle";
    const message = `cannot reach ${this.target}: ${describeSystemError(cause)}`;
    log("%s", message);
    this.owner.onLinkDown(new RpcTransportError("CONNECT_FAILED", message, false, cause));
  }

  private closeSocket(): void {
    const { socket } = this;
    this.socket = undefined;
    socket?.close();
  }
}
