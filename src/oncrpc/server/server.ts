/*
 * This folder implements the RPC server: its connections and their resource limits. Calls are executed in ../dispatch.
 * Start reading at `RpcServer.serve` in this file, and then server-connection.ts.
 *
 * Tested in `test/oncrpc/server/server-limits.test.ts` and `test/oncrpc/server/server-replies.test.ts`.
 */

import { logFor } from "../../base/debug-log.ts";
import { checkOptions, type OptionNames } from "../../base/options.ts";
import { timerDelay } from "../../base/timer-delay.ts";
import { withDefaults } from "../../base/with-defaults.ts";
import { withInherited } from "../../base/with-inherited.ts";
import type { XdrReaderOptions } from "../../xdr/index.ts";
import { XDR_READER_NAMES } from "../../xdr/reader.ts";
import type { HostPort } from "../address.ts";
import { contain, type OnConnectionError, reporter, synchronous } from "../contain.ts";
import type { Authenticate } from "../dispatch/authenticate.ts";
import { DispatchTable } from "../dispatch/dispatch-table.ts";
import { Dispatcher, type DispatcherOptions, type FailedCall } from "../dispatch/dispatcher.ts";
import { GSS_SERVER_NAMES, type GssServerOptions } from "../dispatch/gss-gate.ts";
import { warnOfUnmatchedHandlers } from "../dispatch/missing-handlers.ts";
import { type DroppedCall, droppedCallReporter, unfinishedCall } from "../dropped-calls.ts";
import { RpcTransportError } from "../errors.ts";
import { encodeCredential } from "../message/credential.ts";
import { warnOfOption } from "../option-warning.ts";
import type { Credential, RpcService } from "../procedure.ts";
import type { ByteStream } from "../stream/byte-stream.ts";
import {
  INHERITED_SOCKET_NAMES,
  type InheritedSocket,
  isInherited,
  listenInheritedTcp,
  listenInheritedUnix,
} from "../stream/inherited-socket.ts";
import {
  checkListenPort,
  LISTEN_ADDRESS_NAMES,
  type ListenAddress,
  type Listener,
} from "../stream/listener.ts";
import { markOwn } from "../stream/own-sockets.ts";
import { listenTcp } from "../stream/tcp-listener.ts";
import type { TcpOptions } from "../stream/tcp-stream.ts";
import { listenUnix } from "../stream/unix-listener.ts";
import type { TlsIdentity } from "../tls/tls-identity.ts";
import { TlsOffer, type TlsServerOptions } from "../tls/tls-offer.ts";
import { UDP_LISTEN_NAMES, type UdpListenOptions, udpSettings } from "../udp/udp-limits.ts";
import { noUdpStats, type UdpPort, type UdpServerStats } from "../udp/udp-listener.ts";
import { listenUdpWithWorkers, type WorkerPortOwner } from "../udp/worker-port.ts";
import { ConnectionSlots } from "./connection-slots.ts";
import { InFlightMemory } from "./in-flight-memory.ts";
import { MessageRoom } from "./message-room.ts";
import { OutputBuffers } from "./output-buffers.ts";
import { RoomBudget } from "./room-budget.ts";
import {
  type BudgetFactory,
  type RpcConnection,
  SERVE_NAMES,
  type ServeOptions,
  type ServerConnectionOwner,
  type SharedMemory,
} from "./rpc-connection.ts";
import { ServerConnection } from "./server-connection.ts";
import {
  DEFAULT_SERVER_LIMITS,
  type MemoryLimits,
  SERVER_LIMIT_NAMES,
  type ServerLimits,
  sweepIntervalMs,
} from "./server-limits.ts";
import { StallDetector } from "./stalls.ts";
import { UnfinishedRecords } from "./unfinished-records.ts";
import { UnreadReplies } from "./unread-replies.ts";

const log = logFor("oncrpc:server");

const DEFAULT_ADDRESS: ListenAddress = { host: "127.0.0.1", port: 0 };
export interface RpcServerOptions extends TcpOptions {
  /** The programs and versions to serve. */
  readonly services: readonly RpcService[];
  /** Resource limits. Limits that are omitted or undefined keep their defaults. */
  readonly limits?: Partial<ServerLimits> | undefined;
  /**
   * Runs one call at a time, over all connections and ports, as `svc_run` does in C. A reply is encoded before the next
   * call starts, so replies are in order. Default: false.
   */
  readonly oneCallAtATime?: boolean | undefined;
  /** Options for decoding arguments. With `allowUnknownEnums`, the server can also send such values. */
  readonly xdr?: XdrReaderOptions | undefined;
  /**
   * Called when a handler throws, or when its result cannot be encoded or is too large for a datagram. The caller
   * receives only SYSTEM_ERR. Default: a process warning.
   */
  readonly onHandlerError?: ((error: unknown, call: FailedCall) => void) | undefined;
  /**
   * Receives errors thrown outside handlers, by a hook, a listener, a stream or the runtime. Such an error closes
   * the connection or drops the UDP call, unless it comes from `onHandlerError` or `tls.renewal`. Default: a
   * process warning.
   */
  readonly onConnectionError?: OnConnectionError | undefined;
  /**
   * Called when the server drops a call that is malformed, too large, or too slow to arrive, that has no handler, or
   * that is still queued when its connection closes. It is also called when a call outlasts `closeTimeoutMs`, or a
   * reply is not read within `writeTimeoutMs`. Any peer can trigger this, so each cause is reported at most once a
   * minute. Default: a process warning with the code `SUNDIAL_DROPPED_CALL`.
   */
  readonly onDroppedCall?: ((call: DroppedCall) => void) | undefined;
  /**
   * Accepts or denies each call, and can replace its credential. RPCSEC_GSS calls reach this hook only after
   * verification. By default, AUTH_NONE and AUTH_SYS are accepted, and other flavors are denied with
   * AUTH_REJECTEDCRED.
   */
  readonly authenticate?: Authenticate | undefined;
  /**
   * Requires RPCSEC_GSS (Kerberos). Other calls get AUTH_TOOWEAK, except for pings of procedure 0. If there is an
   * `authenticate` hook, the hook decides which other calls to serve. By default, RPCSEC_GSS calls are denied with
   * AUTH_REJECTEDCRED.
   */
  readonly gss?: GssServerOptions | undefined;
  /** The credential for callbacks through `context.caller` and `connection.caller`. Default: AUTH_NONE. */
  readonly credential?: Credential | undefined;
  /**
   * Requires TLS (RFC 9289) on every transport, unless its field `require` is false. UDP calls cannot use TLS, because
   * Node has no DTLS. Default: no TLS.
   */
  readonly tls?: TlsServerOptions | undefined;
  /**
   * Decides when each connection's work may proceed. Default: only large messages wait, for memory.
   * @internal
   */
  readonly budgetFor?: BudgetFactory | undefined;
  /**
   * Whether `close` waits for handlers whose connections have closed. Default: true.
   * @internal
   */
  readonly awaitsAbandonedCalls?: boolean | undefined;
  /**
   * Whether `close` waits for idle clients whose replies may still be in transit. Default: true.
   * @internal
   */
  readonly awaitsDelivery?: boolean | undefined;
  /**
   * For this long after its arrival, a connection that has sent something is not evicted as idle. Otherwise, clients that
   * reconnect at once can evict each other before any of them has made a call. Default: 0.
   * @internal
   */
  readonly newConnectionMs?: number | undefined;
  /**
   * Called when a call is denied because only one side uses TLS. It must not throw.
   * @internal
   */
  readonly onTlsMismatch?: DispatcherOptions["onTlsMismatch"];
}

export const RPC_SERVER_NAMES: OptionNames<RpcServerOptions> = {
  services: "value",
  limits: SERVER_LIMIT_NAMES,
  oneCallAtATime: "flag",
  xdr: XDR_READER_NAMES,
  onHandlerError: "value",
  onConnectionError: "value",
  onDroppedCall: "value",
  authenticate: "value",
  gss: GSS_SERVER_NAMES,
  credential: "value",
  tls: "value",
  tcpKeepAlive: "value",
  budgetFor: "internal",
  awaitsAbandonedCalls: "internal",
  awaitsDelivery: "internal",
  newConnectionMs: "internal",
  onTlsMismatch: "internal",
};

/** Counters since the server was created. */
export interface RpcServerStats {
  /** Connections that are open now. */
  readonly connections: number;
  readonly connectionsAccepted: number;
  /** Idle connections that were closed to make room for new ones. */
  readonly connectionsEvicted: number;
  /** Connections that were refused because the server was full and no connection was idle. */
  readonly connectionsRefused: number;
  /**
   * Connections that were closed to free the memory of `allUnsentLimitBytes` or `unfinishedLimitBytes`.
   */
  readonly connectionsGivenUp: number;
  /** Successful TLS handshakes. A failed handshake closes its connection and counts in `tlsHandshakesFailed`. */
  readonly tlsHandshakes: number;
  readonly tlsHandshakesFailed: number;
  /** TLS handshakes that are queued because `handshakesLimit` has been reached. */
  readonly tlsHandshakesWaiting: number;
  /** Totals for all UDP sockets of the server. */
  readonly udp: Readonly<UdpServerStats>;
}

/**
 * Serves RPC programs, on TCP ports (`listen`), UDP ports (`listenUdp`), Unix-domain sockets (`listenUnix`),
 * and any other stream that it is handed (`serve`).
 *
 * Replies follow RFC 5531; a handler's exception becomes SYSTEM_ERR. A handler may keep its arguments.
 */
export class RpcServer {
  private readonly options: RpcServerOptions;
  private readonly limits: Required<ServerLimits>;
  private readonly owner: ServerConnectionOwner<ServerConnection>;
  private readonly tls: TlsOffer | undefined;
  private readonly udpOwner: WorkerPortOwner;
  private readonly connections: ConnectionSlots;
  private readonly udpListeners = new Set<UdpPort>();
  private readonly sweeper: NodeJS.Timeout;
  private readonly stalls: StallDetector;
  private tcpAddress: HostPort | undefined;
  private readonly listeners = new Set<Listener<unknown>>();
  private closing: Promise<void> | undefined;
  /** Closed connections whose handlers are still running. */
  private readonly abandoned = new Set<ServerConnection>();
  /** Whether `close` waits for those handlers. It becomes false when `closeTimeoutMs` has passed. */
  private awaitsAbandonedCalls: boolean;
  private whenEmpty: (() => void) | undefined;
  private connectionsAccepted = 0;
  private connectionsRefused = 0;
  private readonly accept = (stream: ByteStream): void => void this.serve(markOwn(stream));

  /**
   * @throws RangeError when two services have the same program and version
   * @throws RpcTlsOptionsError when `tls` is incomplete or invalid
   * @throws XdrError when `credential` is beyond the limits of RFC 5531 appendix A
   */
  constructor(options: RpcServerOptions) {
    checkOptions(options, RPC_SERVER_NAMES);
    const { tls, credential } = options;
    this.options = withInherited(options, ["tls", "authenticate", "gss", "oneCallAtATime"]);
    warnOfUnmatchedHandlers(options.services);
    if (credential !== undefined) encodeCredential(credential);
    const onError = reporter(options.onConnectionError);
    const onDroppedCall = droppedCallReporter(options.onDroppedCall);
    this.tls = tls === undefined ? undefined : new TlsOffer(tls, onError);
    this.limits = withDefaults<Required<ServerLimits>>(DEFAULT_SERVER_LIMITS, options.limits);
    this.awaitsAbandonedCalls = options.awaitsAbandonedCalls ?? true;
    this.connections = new ConnectionSlots(this.limits, options.newConnectionMs ?? 0);
    const dispatcher = new Dispatcher(new DispatchTable(options.services), {
      ...this.options,
      requireTls: this.tls?.isRequired,
      answersPlaintextPings: this.tls?.answersPlaintextPings,
      requireCertificate: this.tls?.policy === "required",
      onError,
      onDroppedCall,
    });
    const memory = this.newMemory();
    this.owner = {
      dispatcher,
      limits: this.limits,
      ...memory,
      budgetFor: options.budgetFor ?? this.roomBudgets(memory, dispatcher),
      tls: this.tls,
      xdr: options.xdr,
      credential,
      awaitsDelivery: options.awaitsDelivery ?? true,
      onError,
      onDroppedCall,
      delayClose: (connection) => this.delayClose(connection),
      onClosed: (connection) => this.forget(connection),
    };
    this.udpOwner = {
      dispatcher,
      programs: options.services.map(({ prog }) => prog),
      closeTimeoutMs: this.limits.closeTimeoutMs,
      stats: noUdpStats(),
      onError,
      onDroppedCall,
      onClosed: (listener) => this.forgetUdp(listener),
    };
    const intervalMs = sweepIntervalMs(this.limits);
    this.stalls = new StallDetector(intervalMs);
    this.sweeper = setInterval(() => this.sweep(), intervalMs);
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
   * The number of open connections, which is cheaper to read than `stats`.
   * @internal
   */
  get connectionCount(): number {
    return this.connections.size;
  }

  /**
   * The number of connections that `connectionsLimit` has kept from being served: they were refused, evicted early, or
   * closed for lack of memory.
   * @internal
   */
  get connectionsTurnedAway(): number {
    return this.connectionsRefused + this.connections.evictedEarly + this.connections.shed;
  }

  /**
   * The memory budgets for partly received calls, calls that wait to start, and unread replies.
   * @internal
   */
  get buffers(): SharedMemory {
    return this.owner;
  }

  /**
   * Lowers the limits on memory, or raises them again up to `limits`, and closes connections until they hold.
   * @internal
   */
  limitMemory(limits: MemoryLimits): void {
    const { unfinished, unread, inFlight } = this.owner;
    this.connections.setLimits(limits.connectionsLimit, limits.guestsLimit);
    unfinished.setLimit(Math.min(limits.unfinishedLimitBytes, this.limits.unfinishedLimitBytes));
    const unsentBytes = Math.min(limits.allUnsentLimitBytes, this.limits.allUnsentLimitBytes);
    unread.setLimits(unsentBytes, limits.unsentCeilingBytes - unsentBytes);
    inFlight.readAheadLimitBytes = limits.allWaitingLimitBytes / 4;
    const excessBytes = inFlight.waitingBytes - limits.allWaitingLimitBytes;
    if (excessBytes > 0) this.connections.freeWaitingCalls(excessBytes);
  }

  /**
   * Replaces the certificate and the trusted CAs for future TLS handshakes, for example after a renewal. Without
   * `crl`, the current revocation lists stay in use. Existing TLS connections are not affected.
   *
   * @throws RpcTlsOptionsError if the identity is invalid; the previous identity stays in use
   * @throws TypeError if the server was created without the `tls` option
   */
  setTls(identity: TlsIdentity): void {
    if (this.tls === undefined)
      throw new TypeError("setTls requires a server that was created with the tls option");
    this.tls.renew(identity);
  }

  /**
   * Closes selected connections immediately, for example those whose certificate has expired since the handshake.
   * Their calls that have not started are dropped. With `oneCallAtATime`, `reasonFor` also gets the connections that
   * have closed, but still have calls queued.
   *
   * @param reasonFor  returns the reason to log for closing a connection, or undefined to keep it open
   */
  closeConnections(reasonFor: (connection: RpcConnection) => string | undefined): void {
    const { queue } = this.owner.dispatcher;
    for (const connection of queue === undefined
      ? this.connections
      : [...this.connections, ...this.abandoned]) {
      const reason = synchronous("reasonFor", reasonFor(connection));
      if (reason === undefined) continue;
      queue?.dropCallsOf(connection);
      connection.close(reason);
    }
  }

  /**
   * Listens on a TCP port, or on an inherited socket given as `{ fd }`. A server can listen on several.
   * @param address  the host defaults to 127.0.0.1, and the port to 0, which selects a free port
   * @returns the bound address and port
   * @throws RpcTransportError `LISTEN_FAILED`, also if the server has been closed
   */
  async listen(address: Partial<ListenAddress> | InheritedSocket = {}): Promise<HostPort> {
    checkOptions(address, isInherited(address) ? INHERITED_SOCKET_NAMES : LISTEN_ADDRESS_NAMES);
    const { tcpKeepAlive = "slow" } = this.options;
    const bound = await this.startListener(() => {
      if (isInherited(address))
        return listenInheritedTcp(address, this.accept, this.owner.onError, { tcpKeepAlive });
      const place = withDefaults(DEFAULT_ADDRESS, address);
      checkListenPort(place);
      return listenTcp(place, this.accept, this.owner.onError, { tcpKeepAlive });
    });
    this.tcpAddress ??= bound;
    return bound;
  }

  /**
   * Listens on a UDP port, or on an inherited socket given as `{ fd }`. Each port has its own limits and duplicate
   * request cache. If several `node:cluster` workers listen on a port, one serves it and the others stand by.
   * @param address  the host defaults to 127.0.0.1, and the port to 0, which selects a free port
   * @returns the bound address and port
   * @throws RpcTransportError `LISTEN_FAILED`, also if the server has been closed
   */
  async listenUdp(
    address: Partial<ListenAddress> | InheritedSocket = {},
    options: UdpListenOptions = {},
  ): Promise<HostPort> {
    checkOptions(address, isInherited(address) ? INHERITED_SOCKET_NAMES : LISTEN_ADDRESS_NAMES);
    checkOptions(options, UDP_LISTEN_NAMES);
    if (this.tls?.isRequired)
      warnOfOption(
        "listenUdp: every UDP call is denied, because the server requires TLS; to serve plaintext calls, set tls.require to false",
      );
    const place = isInherited(address) ? address : withDefaults(DEFAULT_ADDRESS, address);
    return this.startListener(async () => {
      const listener = await listenUdpWithWorkers(place, udpSettings(options), this.udpOwner);
      this.udpListeners.add(listener);
      return listener;
    });
  }

  /**
   * Listens on a Unix-domain socket, or on an inherited socket given as `{ fd }`. Given a path, the server creates
   * the socket file with the permissions that the umask allows, and removes it on close. A stale socket file is
   * replaced.
   * @throws RpcTransportError `LISTEN_FAILED`, also if the server has been closed
   */
  async listenUnix(path: string | InheritedSocket): Promise<void> {
    if (typeof path !== "string") checkOptions(path, INHERITED_SOCKET_NAMES);
    await this.startListener(() =>
      typeof path === "string"
        ? listenUnix(path, this.accept, this.owner.onError)
        : listenInheritedUnix(path, this.accept, this.owner.onError),
    );
  }

  /**
   * Serves an existing connection. It may be an outgoing connection, so that both sides can make calls
   * (`connection.caller`).
   * @returns the connection, or undefined if the server is closed or has too many connections
   * @throws XdrError if `credential` exceeds the limits of RFC 5531 appendix A
   */
  serve(stream: ByteStream, options: ServeOptions = {}): RpcConnection | undefined {
    checkOptions(options, SERVE_NAMES);
    const { credential } = options;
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
   * Stops accepting connections and calls, and waits until the calls in flight are answered and the kernel has accepted
   * all output. It also waits for handlers whose callers have disconnected. After `closeTimeoutMs` (5 s by default),
   * it closes any remaining connections and resolves, even if handlers are still running.
   *
   * Replies may still be in transit after that. A client that has received more than a few kilobytes therefore gets
   * two seconds to close its side, and longer while it keeps sending.
   */
  close(): Promise<void> {
    this.closing ??= this.shutDown();
    return this.closing;
  }

  /** Calls `close()` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  private newMemory(): SharedMemory {
    const { limits, options } = this;
    return {
      inFlight: new InFlightMemory(limits, () => this.updateReading()),
      unfinished: new UnfinishedRecords(limits.unfinishedLimitBytes),
      unread: new UnreadReplies(limits, options.limits?.allUnsentLimitBytes === undefined),
      outputBuffers: new OutputBuffers(),
    };
  }

  private roomBudgets(memory: SharedMemory, dispatcher: Dispatcher): BudgetFactory {
    const { inFlight, unread } = memory;
    const { queue } = dispatcher;
    const room = new MessageRoom(memory, queue !== undefined);
    if (queue !== undefined) queue.isInputArriving = () => room.takeProgress();
    unread.isOverflowing = () => room.isOverflowing;
    inFlight.onLargeCallEnded = () => room.waitingUploads.scheduleStart();
    const parts = { room, unread, dispatcher };
    return (_connection, resume) => new RoomBudget(parts, resume);
  }

  private async shutDown(): Promise<void> {
    for (const listener of this.listeners) listener.close();
    this.listeners.clear();
    this.tcpAddress = undefined;
    this.owner.dispatcher.queue?.close();
    for (const connection of [...this.connections]) connection.finish();
    await this.emptied();
    clearInterval(this.sweeper);
  }

  /** Starts and registers a listener, and returns its address. Rejects if the server is closed. */
  private async startListener<Address>(listen: () => Promise<Listener<Address>>): Promise<Address> {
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
    const awaitsHandlers = this.abandoned.size > 0 && this.awaitsAbandonedCalls;
    return this.connections.size === 0 && this.udpListeners.size === 0 && !awaitsHandlers;
  }

  private emptied(): Promise<void> {
    if (this.isEmpty) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = setTimeout(() => {
        const running = this.owner.dispatcher.queue?.runningProcedure;
        for (const { idleSinceMs, peer } of [...this.connections, ...this.abandoned])
          if (idleSinceMs === undefined) this.owner.onDroppedCall(unfinishedCall(peer, running));
        for (const connection of [...this.connections])
          connection.close("the server is stopping, and closeTimeoutMs has passed");
        for (const listener of [...this.udpListeners]) listener.abandon();
        this.owner.dispatcher.queue?.abandon();
        this.awaitsAbandonedCalls = false;
        if (this.isEmpty) resolve();
      }, timerDelay(this.limits.closeTimeoutMs));
      this.whenEmpty = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  private delayClose(connection: ServerConnection): () => void {
    this.abandoned.add(connection);
    return () => {
      this.abandoned.delete(connection);
      if (this.isEmpty) this.whenEmpty?.();
    };
  }

  private forget(connection: ServerConnection): void {
    this.connections.delete(connection);
    if (this.isEmpty) this.whenEmpty?.();
  }

  private forgetUdp(listener: UdpPort): void {
    this.udpListeners.delete(listener);
    if (this.isEmpty) this.whenEmpty?.();
  }

  private updateReading(): void {
    // The connection that has waited longest reads first, because the memory may not be enough for all of them.
    const connections = [...this.connections].sort((a, b) => a.activeMs - b.activeMs);
    for (const connection of connections) connection.updateReading();
  }

  private sweep(): void {
    const nowMs = performance.now();
    const stall = this.stalls.tick(nowMs);
    if (stall !== undefined) for (const connection of this.connections) connection.postponeTimeouts(stall);
    for (const connection of this.connections) contain(() => connection.sweep(nowMs), connection.fail);
    this.connections.sweep(nowMs);
    for (const listener of this.udpListeners) listener.sweep(nowMs);
  }
}

function closedWhileListening(): RpcTransportError {
  return new RpcTransportError("LISTEN_FAILED", "cannot listen: the server is closed", false);
}
