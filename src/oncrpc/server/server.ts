import { logFor } from "../../base/debug-log.ts";
import { timerDelay } from "../../base/timer-delay.ts";
import { withDefaults } from "../../base/with-defaults.ts";
import type { XdrReaderOptions } from "../../xdr/index.ts";
import type { HostPort } from "../address.ts";
import { contain, type OnConnectionError, reporter } from "../contain.ts";
import type { Authenticate } from "../dispatch/authenticate.ts";
import { DispatchTable } from "../dispatch/dispatch-table.ts";
import { Dispatcher, type FailedCall } from "../dispatch/dispatcher.ts";
import type { GssServerOptions } from "../dispatch/gss-gate.ts";
import { RpcTransportError } from "../errors.ts";
import { encodeCredential } from "../message/credential.ts";
import type { Credential, RpcService } from "../procedure.ts";
import type { ByteStream } from "../stream/byte-stream.ts";
import {
  type InheritedSocket,
  isInherited,
  listenInheritedTcp,
  listenInheritedUnix,
} from "../stream/inherited-socket.ts";
import { checkListenPort, type ListenAddress, type Listener } from "../stream/listener.ts";
import { listenTcp } from "../stream/tcp-listener.ts";
import { listenUnix } from "../stream/unix-listener.ts";
import type { TlsIdentity } from "../tls/tls-identity.ts";
import { TlsOffer, type TlsServerOptions } from "../tls/tls-offer.ts";
import { type UdpListenOptions, udpSettings } from "../udp/udp-limits.ts";
import {
  listenUdp,
  noUdpStats,
  type UdpListener,
  type UdpListenerOwner,
  type UdpServerStats,
} from "../udp/udp-listener.ts";
import { ConnectionSlots } from "./connection-slots.ts";
import type { RpcConnection, ServeOptions, ServerConnectionOwner } from "./rpc-connection.ts";
import { ServerConnection } from "./server-connection.ts";
import { DEFAULT_SERVER_LIMITS, type ServerLimits, sweepIntervalMs } from "./server-limits.ts";
import { UnfinishedRecords } from "./unfinished-records.ts";
import { UnreadReplies } from "./unread-replies.ts";

const log = logFor("oncrpc:server");

const DEFAULT_ADDRESS: ListenAddress = { host: "127.0.0.1", port: 0 };

export interface RpcServerOptions {
  /** What is served: any number of programs and versions. */
  readonly services: readonly RpcService[];
  /** Those that are to differ from their defaults. */
  readonly limits?: Partial<ServerLimits>;
  /** How strictly arguments are read. */
  readonly xdr?: XdrReaderOptions;
  /**
   * Told of what a handler threw, or of a result that has no XDR form or is too large for a datagram; the
   * caller only sees SYSTEM_ERR.
   */
  readonly onHandlerError?: (error: unknown, call: FailedCall) => void;
  /**
   * Told of what was thrown outside of a handler: by a hook, a listener, a stream or the runtime itself. That ends
   * the connection or the datagram's call, and nothing else; after `onHandlerError` and `tls.renewal` the connection
   * goes on. Default: a warning of the process.
   */
  readonly onConnectionError?: OnConnectionError;
  /**
   * Judges the credential of each call: lets it in, says who the caller is, or denies it. Default: AUTH_NONE
   * and AUTH_SYS are let in, any other flavor is denied with AUTH_REJECTEDCRED. RPCSEC_GSS calls reach the
   * hook only after verification.
   */
  readonly authenticate?: Authenticate;
  /**
   * Serves callers that prove who they are by RPCSEC_GSS (Kerberos). Default: such calls are denied with
   * AUTH_REJECTEDCRED.
   */
  readonly gss?: GssServerOptions;
  /**
   * Who this side claims to be when it calls back (`context.caller`, `connection.caller`). Default: nobody,
   * AUTH_NONE.
   */
  readonly credential?: Credential;
  /**
   * Offers TLS to clients that ask for it (RFC 9289). Over UDP there is none: Node has no DTLS. Default:
   * clients are told that there is none.
   */
  readonly tls?: TlsServerOptions;
}

/** Counts since the server was made. */
export interface RpcServerStats {
  /** Connections that are open now. */
  readonly connections: number;
  readonly connectionsAccepted: number;
  /** Closed, being idle, to make room for another. */
  readonly connectionsEvicted: number;
  /** Not taken, because there were too many and none was idle. */
  readonly connectionsRefused: number;
  /**
   * Closed, because clients had left too much unread (`allUnsentLimitBytes`) or unfinished
   * (`unfinishedLimitBytes`), and this one most of it for longest.
   */
  readonly connectionsGivenUp: number;
  /** TLS handshakes that were done, and those that failed, each with the end of its connection. */
  readonly tlsHandshakes: number;
  readonly tlsHandshakesFailed: number;
  /** Clients that have begun a TLS handshake and wait, since there are `handshakesLimit` others. */
  readonly tlsHandshakesWaiting: number;
  /** Of all its UDP sockets. */
  readonly udp: Readonly<UdpServerStats>;
}

/**
 * Serves RPC programs, on TCP ports (`listen`), UDP ports (`listenUdp`), Unix-domain sockets (`listenUnix`),
 * and any other stream that it is handed (`serve`).
 *
 * Replies follow RFC 5531; a handler's exception becomes SYSTEM_ERR. Opaque data in arguments are views of
 * receive buffers, which are never reused. A handler may keep them, but should copy a small view that would
 * pin a large buffer.
 */
export class RpcServer {
  private readonly limits: ServerLimits;
  private readonly owner: ServerConnectionOwner<ServerConnection>;
  private readonly tls: TlsOffer | undefined;
  private readonly udpOwner: UdpListenerOwner;
  private readonly connections: ConnectionSlots;
  private readonly udpListeners = new Set<UdpListener>();
  private readonly sweeper: NodeJS.Timeout;
  private tcpAddress: HostPort | undefined;
  private readonly listeners = new Set<Listener<unknown>>();
  private closing: Promise<void> | undefined;
  private whenEmpty: (() => void) | undefined;
  private connectionsAccepted = 0;
  private connectionsRefused = 0;
  private readonly accept = (stream: ByteStream): void => void this.serve(stream);

  /**
   * @throws RangeError when two services have the same program and version
   * @throws RpcTlsOptionsError when `tls` is incomplete or invalid
   * @throws XdrError when `credential` is beyond the limits of RFC 5531 appendix A
   */
  constructor(options: RpcServerOptions) {
    const { tls, credential } = options;
    if (credential !== undefined) encodeCredential(credential);
    const onError = reporter(options.onConnectionError);
    this.tls = tls === undefined ? undefined : new TlsOffer(tls, onError);
    this.limits = withDefaults(DEFAULT_SERVER_LIMITS, options.limits);
    this.connections = new ConnectionSlots(this.limits);
    const dispatcher = new Dispatcher(new DispatchTable(options.services), {
      ...options,
      requireTls: tls?.require === true,
      onError,
    });
    this.owner = {
      dispatcher,
      limits: this.limits,
      unfinished: new UnfinishedRecords(this.limits.unfinishedLimitBytes),
      unread: new UnreadReplies(this.limits.allUnsentLimitBytes),
      tls: this.tls,
      xdr: options.xdr,
      credential,
      onError,
      onClosed: (connection) => this.forget(connection),
    };
    this.udpOwner = {
      dispatcher,
      stats: noUdpStats(),
      onError,
      onClosed: (listener) => this.forgetUdp(listener),
    };
    this.sweeper = setInterval(() => this.sweep(), sweepIntervalMs(this.limits));
    this.sweeper.unref();
  }

  /** The first TCP address that the server listens on; undefined if there is none. */
  get address(): HostPort | undefined {
    return this.tcpAddress;
  }

  /** Counts of connections and calls. */
  get stats(): RpcServerStats {
    return {
      connections: this.connections.size,
      connectionsAccepted: this.connectionsAccepted,
      connectionsEvicted: this.connections.evicted,
      connectionsRefused: this.connectionsRefused,
      connectionsGivenUp: this.owner.unread.givenUp + this.owner.unfinished.givenUp,
      tlsHandshakes: this.tls?.stats.done ?? 0,
      tlsHandshakesFailed: this.tls?.stats.failed ?? 0,
      tlsHandshakesWaiting: this.tls?.stats.waiting ?? 0,
      udp: { ...this.udpOwner.stats },
    };
  }

  /**
   * Replaces the certificate and trusted authorities for later TLS handshakes: when a certificate is renewed,
   * for example. Connections that have TLS already keep it as it is.
   *
   * @throws RpcTlsOptionsError  everything stays as it was
   * @throws TypeError when the server was made without TLS
   */
  setTls(identity: TlsIdentity): void {
    if (this.tls === undefined) throw new TypeError("the server was made without the option tls");
    this.tls.renew(identity);
  }

  /**
   * Closes connections at once, for example those whose certificate has expired since their handshake.
   * @param reasonFor  why a connection is to be closed, for the log; undefined: it stays
   */
  closeConnections(reasonFor: (connection: RpcConnection) => string | undefined): void {
    for (const connection of this.connections) {
      const reason = reasonFor(connection);
      if (reason !== undefined) connection.close(reason);
    }
  }

  /**
   * Listens on a TCP port. A server may listen on several.
   * @param address  default: the loopback address and a port of the system's choice, which is port 0
   * @returns the address, with the real port
   * @throws RpcTransportError `LISTEN_FAILED`, also when the server is closed, or meanwhile was
   */
  async listen(address: Partial<ListenAddress> | InheritedSocket = {}): Promise<HostPort> {
    const bound = await this.keep(() => {
      if (isInherited(address)) return listenInheritedTcp(address, this.accept, this.owner.onError);
      const place = withDefaults(DEFAULT_ADDRESS, address);
      checkListenPort(place);
      return listenTcp(place, this.accept, this.owner.onError);
    });
    this.tcpAddress ??= bound;
    return bound;
  }

  /**
   * Listens on a UDP port. A server may listen on several, and each has limits and a memory for duplicates of
   * its own.
   *
   * On 0.0.0.0 or ::, a reply comes from the address that was called, if the machine had that address at this time.
   * @param address  default: the loopback address and a port of the system's choice, which is port 0
   * @returns the address, with the real port
   * @throws RpcTransportError `LISTEN_FAILED`, also when the server is closed, or meanwhile was
   */
  listenUdp(
    address: Partial<ListenAddress> | InheritedSocket = {},
    options: UdpListenOptions = {},
  ): Promise<HostPort> {
    const place = isInherited(address) ? address : withDefaults(DEFAULT_ADDRESS, address);
    return this.keep(async () => {
      const listener = await listenUdp(place, udpSettings(options), this.udpOwner);
      this.udpListeners.add(listener);
      return listener;
    });
  }

  /**
   * Listens on a Unix-domain socket. Its file is made, with the permissions that the umask leaves, and
   * removed at the end; a file that a killed server left is replaced.
   * @throws RpcTransportError `LISTEN_FAILED`, also when the server is closed, or meanwhile was
   */
  async listenUnix(path: string | InheritedSocket): Promise<void> {
    await this.keep(() =>
      typeof path === "string"
        ? listenUnix(path, this.accept, this.owner.onError)
        : listenInheritedUnix(path, this.accept, this.owner.onError),
    );
  }

  /**
   * Serves one connection, however it was made: also one that this side has made itself, so that both sides
   * can call each other (`connection.caller`).
   * @returns the connection; undefined when it was refused, because the server is closed or has too many
   * @throws XdrError when `credential` is beyond the limits of RFC 5531 appendix A
   */
  serve(stream: ByteStream, { credential }: ServeOptions = {}): RpcConnection | undefined {
    if (credential !== undefined) encodeCredential(credential);
    const slot = this.closing === undefined ? this.connections.find() : null;
    if (slot === null) {
      this.connectionsRefused += 1;
      log("%s: refused", stream.peer);
      stream.destroy();
      return undefined;
    }
    this.connectionsAccepted += 1;
    log("%s: connected", stream.peer);
    const owner = credential === undefined ? this.owner : { ...this.owner, credential };
    const connection = new ServerConnection(stream, owner);
    this.connections.add(connection, slot);
    return connection;
  }

  /**
   * Accepts no more connections and no more calls, waits for the calls in flight to be answered and for their
   * replies to be taken, and closes; after `closeTimeoutMs` it closes what is left regardless.
   */
  close(): Promise<void> {
    this.closing ??= this.shutDown();
    return this.closing;
  }

  private async shutDown(): Promise<void> {
    for (const listener of this.listeners) listener.close();
    this.listeners.clear();
    this.tcpAddress = undefined;
    for (const connection of [...this.connections]) connection.finish();
    await this.emptied();
    clearInterval(this.sweeper);
  }

  /** Begins to listen, unless the server is closed. Returns where. */
  private async keep<Address>(listen: () => Promise<Listener<Address>>): Promise<Address> {
    if (this.closing !== undefined) throw closedWhileListening();
    const listener = await listen();
    if (this.closing !== undefined) {
      listener.close();
      throw closedWhileListening();
    }
    this.listeners.add(listener);
    log("listening on %o", listener.address);
    return listener.address;
  }

  private get isEmpty(): boolean {
    return this.connections.size === 0 && this.udpListeners.size === 0;
  }

  private emptied(): Promise<void> {
    if (this.isEmpty) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = setTimeout(() => {
        for (const connection of [...this.connections]) connection.close("the server has to stop");
        for (const listener of [...this.udpListeners]) listener.abandon();
      }, timerDelay(this.limits.closeTimeoutMs));
      this.whenEmpty = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  private forget(connection: ServerConnection): void {
    this.connections.delete(connection);
    if (this.isEmpty) this.whenEmpty?.();
  }

  private forgetUdp(listener: UdpListener): void {
    this.udpListeners.delete(listener);
    if (this.isEmpty) this.whenEmpty?.();
  }

  private sweep(): void {
    const nowMs = performance.now();
    for (const connection of this.connections) contain(() => connection.sweep(nowMs), connection.fail);
    this.connections.sweep(nowMs);
    for (const listener of this.udpListeners) listener.sweep(nowMs);
  }
}

function closedWhileListening(): RpcTransportError {
  return new RpcTransportError("LISTEN_FAILED", "cannot listen: the server is closed", false);
}
