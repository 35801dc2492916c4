/**
 * The front of a server: everything between clients and either engine. This covers TLS, permissions, fairness between
 * clients, monitoring and HTTP.
 *
 * Start reading at the constructor of `ClientPort` below, which wraps the engine's handlers in these layers.
 */
import type { X509Certificate } from "node:crypto";
import { isLoopbackHost } from "../../base/loopback-host.ts";
import { formatAddress, type HostPort } from "../../oncrpc/address.ts";
import type { TlsMismatch } from "../../oncrpc/dispatch/dispatcher.ts";
import type { RpcService } from "../../oncrpc/procedure.ts";
import { RpcServer } from "../../oncrpc/server/server.ts";
import type { ByteStream, ClientTransport } from "../../oncrpc/stream/byte-stream.ts";
import { memoryTransport } from "../../oncrpc/stream/memory-stream.ts";
import type { OnEvent } from "../events/events.ts";
import {
  KV_ALARM_AT_LIMIT,
  KV_ALARM_TLS_OFF,
  KV_WATCH_NO_VALUES,
  type KvEvent,
  type KvHeader,
  KvStatus,
} from "../gen/kv.ts";
import { urisOf } from "../platform/certs/certificate.ts";
import { identityOf, type Naming } from "../platform/certs/identity.ts";
import type { Engine } from "../platform/memory-plan.ts";
import type { Clock, Network } from "../platform/ports.ts";
import type { KvLimits } from "../protocol/arguments.ts";
import { callHandler, handlersFrom, kvService } from "../protocol/handlers.ts";
import { nameOf } from "../protocol/procedures.ts";
import { statusText } from "../protocol/refusal.ts";
import type { Gauges, ResourceUse } from "../protocol/resources.ts";
import { namesOf } from "./caller-names.ts";
import { Fairness } from "./fairness/fairness.ts";
import { following, type Guard, guarded, observed, withHandlers } from "./guard.ts";
import { ClientTable } from "./monitor/client-table.ts";
import type { ProcessHoldings } from "./monitor/families.ts";
import { heapUse } from "./monitor/heap-use.ts";
import { Journal } from "./monitor/journal.ts";
import { warnOfMemory } from "./monitor/memory-warnings.ts";
import { Meters } from "./monitor/meters.ts";
import { Monitor, type MonitoredEngine } from "./monitor/monitor.ts";
import { type ResourceReading, ResourceWatch } from "./monitor/resource-watch.ts";
import { type SlowCall, SlowCalls } from "./monitor/slow-calls.ts";
import { TimeSpent } from "./monitor/time-spent.ts";
import { type Connections, connectionsWithin, openFilesLimit, openFilesUse } from "./open-files.ts";
import { IDLE_TIMEOUT_MS, NEW_CONNECTION_MS, RESOURCE_CHECK_MS } from "./policy.ts";
import { PortMemory, unreadLimitBytes } from "./port-memory.ts";
import { ProcessAccount } from "./process-account.ts";
import { busyMs, realClock } from "./real-ports.ts";
import { type KnownRights, withRights } from "./rights-guard.ts";
import type { SecretOutcome, SecretSource } from "./secret-source.ts";
import { type CertificateOptions, ServerCertificates } from "./server-certificates.ts";
import { tcpNetwork } from "./tcp-network.ts";
import { WatcherSlots } from "./watcher-slots.ts";

/** Serves the KV program: a member of Sundial's own cluster, or a gateway to etcd. */
export interface KvEngine extends MonitoredEngine {
  /** The cluster's permissions, or null before the server joins a cluster. It then serves no call that needs them. */
  readonly rights: KnownRights | null;
  /** The source of the cluster's secret, or undefined before the server joins a cluster. */
  readonly secrets?: SecretSource | undefined;
  /** The clock from which changes get their times. Default: this machine's clock. */
  readonly clock?: Pick<Clock, "timeOfDayMs"> | null;
  /** The gauges of the engine's own resources. */
  readonly gauges?: Gauges | undefined;
}

/** A server's measurements and recent log lines. Collection starts before the server opens its data. */
export interface Observation {
  readonly meters: Meters;
  readonly journal: Journal;
  readonly clients: ClientTable;
}

/** @param onSlow receives reports of slow calls, which are discarded by default */
export function newObservation(onSlow: (call: SlowCall) => void = () => {}): Observation {
  const timeSpent = new TimeSpent();
  const slow = new SlowCalls(realClock, timeSpent, onSlow);
  return {
    meters: new Meters(realClock, timeSpent, slow.noted),
    journal: new Journal(realClock),
    clients: new ClientTable(realClock),
  };
}

/** The users and groups that administer a new cluster, as `user:NAME` and `group:NAME`, or `DEFAULT_ADMINS`. */
export type FirstAdmins = readonly string[] | "default";

export interface PortOptions {
  /** The address to listen on. */
  readonly host: string;
  readonly port: number;
  /** Where others reach the server, `host:port`. */
  readonly advertise: string;
  /** The request timeout: the longest time that a client waits for a response. */
  readonly requestTimeoutMs: number;
  readonly connectionsLimit: number;
  /** Open files to leave for the connections of a front end. Default: 0. */
  readonly reservedFiles?: number;
  readonly limits: KvLimits;
  /** The TLS certificates. By default, connections are neither authenticated nor encrypted. */
  readonly certs?: CertificateOptions;
  /** The administrators of a new cluster. Without them, it starts without permissions, and allows everything. */
  readonly admins?: FirstAdmins | undefined;
  /** Hooks that inspect every client call. */
  readonly guards?: readonly Guard[];
  /** Where to record measurements and log lines. By default, the port creates its own `Observation`. */
  readonly observation?: Observation;
  /** The account for the process's memory. By default, the port creates its own. */
  readonly memory?: ProcessAccount;
  readonly onEvent: OnEvent;
}

/** The resources that the port must reserve for an engine. */
export interface EngineNeeds {
  readonly engine: Engine;
  /** The maximum number of data files that the engine keeps open. */
  readonly dataFiles: number;
  /** The RPC programs that other servers call. Some connections are reserved for those servers. */
  readonly forServers: readonly RpcService[];
}

/** The header of a server that is in no cluster yet. */
const NO_HEADER: KvHeader = { cluster: 0, server: 0, term: 0, revision: 0 };

/** All that stands between clients and an engine: the socket, certificates, rights, guards and metrics. */
export class ClientPort implements Naming {
  readonly observation: Observation;
  readonly memory: ProcessAccount;
  readonly certificates: ServerCertificates | undefined;
  /** The network for calls to other servers. */
  readonly network: Network;
  readonly monitor: Monitor;
  readonly fairness: Fairness;
  readonly watcherSlots: WatcherSlots;
  readonly resources: ResourceWatch = new ResourceWatch(realClock, (resource) => this.reportLimit(resource));
  readonly options: PortOptions;
  /** Receives the calls that are denied because only one side uses TLS. */
  onTlsMismatch: ((call: TlsMismatch) => void) | undefined;
  private readonly rpc: RpcServer;
  private readonly portMemory: PortMemory;
  private engine: KvEngine = { kv: handlersFrom(() => notServed), rights: null };
  private service: RpcService = kvService(this.engine.kv);
  private hasReportedMissingTls = false;
  private cancelCheck: (() => void) | undefined;

  /** @throws CertificateError */
  constructor(options: PortOptions, { engine, dataFiles, forServers }: EngineNeeds) {
    const { observation = newObservation(), certs, advertise, onEvent } = options;
    this.options = options;
    this.observation = observation;
    this.memory = options.memory ?? new ProcessAccount(engine);
    this.certificates = certs && new ServerCertificates(certs, advertise, realClock, onEvent);
    observation.clients.naming = this;
    if (this.certificates !== undefined) {
      this.certificates.revoked = () => this.engine.rights?.access.revoked;
      this.certificates.naming = this;
    }
    const network = tcpNetwork(this.certificates, this.onConnectionError);
    this.network = observation.meters.network(network);
    this.monitor = this.makeMonitor();
    const openFiles = openFilesLimit();
    const limits = connectionsWithin(
      openFiles,
      options.connectionsLimit,
      dataFiles + (options.reservedFiles ?? 0),
    );
    const connections = limits.connectionsLimit;
    const lacksFiles = connections < options.connectionsLimit;
    if (lacksFiles) onEvent({ kind: "fewerConnections", connections, openFiles });
    this.watcherSlots = WatcherSlots.within(connections, this);
    this.fairness = new Fairness({
      clock: realClock,
      meters: observation.meters,
      clients: observation.clients,
      naming: this,
      queueTimeoutMs: options.requestTimeoutMs,
      header: () => this.engine.rights?.header ?? NO_HEADER,
      isEager: () => this.engine.gateway !== undefined,
      unfinishedLimitBytes: () => this.rpc.buffers.unfinished.limitBytes,
      onHeavyClient: (client, reason) => onEvent({ kind: "heavyClient", client, reason }),
    });
    this.rpc = this.makeRpcServer(
      forServers,
      forServers.length > 0 ? limits : { connectionsLimit: connections },
    );
    this.portMemory = new PortMemory({
      account: this.memory,
      rpc: this.rpc,
      fairness: this.fairness,
      watcherSlots: this.watcherSlots,
      connectionsLimit: { limit: connections, limitSource: lacksFiles ? "open_files" : "max_connections" },
      hasTls: this.certificates !== undefined,
    });
    this.resources.add(this.gauges());
  }

  /** The listening address, or undefined if the port is not listening. */
  get address(): HostPort | undefined {
    return this.rpc.address;
  }

  /** The id of the etcd cluster behind a gateway. Unlike a member's cluster, it can change while the server runs. */
  get etcdCluster(): number | undefined {
    return this.engine.gateway && this.engine.rights?.header.cluster;
  }

  /** Whether the cluster names users by URIs, as far as this server knows. */
  get hasUriUsers(): boolean {
    return this.engine.rights?.access.hasUriUsers === true;
  }

  /**
   * Returns a certificate's user as all servers name it, or an empty string if it has none. Returns undefined if that
   * depends on the cluster's setting, and this server cannot catch up.
   */
  async agreedUserOf(certificate: X509Certificate): Promise<string | undefined> {
    if (urisOf(certificate).length > 0 && !(await this.engine.rights?.catchUp())) return undefined;
    return identityOf(certificate, this).user ?? "";
  }

  /** Returns the cluster's wall-clock time, which differs from this machine's if the majority overrules it. */
  timeOfDayMs(): number {
    return (this.engine.clock ?? realClock).timeOfDayMs();
  }

  /** Routes all further calls to this engine, including calls on existing connections. */
  serve(engine: KvEngine): void {
    this.engine = engine;
    this.resources.add(engine.gauges);
    this.service = kvService(engine.kv);
  }

  /**
   * Returns the permissions that apply to a call. Without TLS, clients have no certificates and cannot be granted any
   * permission, so the first such call reports a `certificatesMissing` event.
   */
  private rightsInForce(): KvEngine["rights"] {
    if (this.lacksTls && !this.hasReportedMissingTls) {
      this.hasReportedMissingTls = true;
      this.options.onEvent({ kind: "certificatesMissing" });
    }
    return this.engine.rights;
  }

  private get lacksTls(): boolean {
    return this.certificates === undefined && this.engine.rights?.access.isOpen === false;
  }

  /** The KV_ALARM_ flags that concern certificates and resources. */
  get alarms(): number {
    return this.certificateAlarms | (this.resources.isAnyRefusing ? KV_ALARM_AT_LIMIT : 0);
  }

  private get certificateAlarms(): number {
    if (this.lacksTls) return KV_ALARM_TLS_OFF;
    return this.certificates?.alarms ?? 0;
  }

  /**
   * Accepts connections without announcing it. Rejects with `CertificateError` or `RpcTransportError` (`LISTEN_FAILED`).
   */
  async bind(): Promise<HostPort> {
    const { host, port } = this.options;
    await this.certificates?.requireAccepted();
    return this.rpc.listen({ host, port });
  }

  /** Binds the port if necessary, announces that it listens, and starts the periodic checks. Rejects as `bind` does. */
  async listen(): Promise<void> {
    const { host, port, advertise, onEvent } = this.options;
    const { host: ip } = this.address ?? (await this.bind());
    const isLocal = host === "127.0.0.1" && advertise === formatAddress("localhost", port);
    const address = isLocal ? advertise : formatAddress(host, port);
    onEvent({ kind: "listening", address, advertised: advertise });
    if (isLoopbackHost(ip) && !isLoopbackHost(host))
      onEvent({ kind: "ownNameIsLoopback", host, ip, advertised: advertise });
    this.certificates?.watch(this.rpc);
    this.reportMemoryLimit(false);
    warnOfMemory(this.memory, realClock, onEvent);
    this.memory.start(realClock);
    this.checkRepeatedly();
  }

  private reportMemoryLimit(isChange: boolean): void {
    const { bytes, source } = this.memory.limit;
    this.options.onEvent({ kind: "memoryLimit", bytes, source, isChange });
  }

  /**
   * Returns an in-process transport for a front end such as the HTTP API. Permissions, auditing, limits and metrics
   * attribute its calls to the front end's client.
   * @param caller that client's address and TLS session, which the front end has verified
   */
  transportFor({ peer, tls }: Pick<ByteStream, "peer" | "tls">): ClientTransport {
    const accept = (stream: ByteStream): void => {
      const connection = this.rpc.serve(Object.assign(stream, { tls }));
      // The front end counts its client's own connections and requests.
      if (connection !== undefined) this.observation.clients.remove(connection);
    };
    return memoryTransport(accept, { peer });
  }

  /**
   * Returns the changes in revisions `first` to `last`, without values and without checking permissions. Returns
   * undefined if the engine cannot supply them in time.
   */
  async changesIn(first: number, last: number): Promise<KvEvent[] | undefined> {
    const all = [{ start: new Uint8Array(0), end: new Uint8Array(0) }];
    const asked = {
      cluster: 0,
      spans: all,
      flags: KV_WATCH_NO_VALUES,
      waitMs: this.options.requestTimeoutMs,
      gatherMs: 0,
    };
    const found: KvEvent[] = [];
    for (let from = first; from <= last;) {
      const { result } = await callHandler(this.engine.kv, "watch", { ...asked, from });
      if (result.status !== KvStatus.KV_OK || result.ok.next <= from) return undefined;
      found.push(...result.ok.events.filter(({ pair }) => pair.modRevision <= last));
      from = result.ok.next;
    }
    return found;
  }

  /** See `SecretSource`. Only a cluster with permissions needs a secret, because others do not keep users apart. */
  async secretFor(publicSession: Uint8Array): Promise<SecretOutcome> {
    const { rights, secrets } = this.engine;
    // Catch up before concluding that the cluster has no permissions, because this server may not have applied the
    // first grant yet.
    if (rights === null || secrets === undefined || (rights.access.isOpen && !(await rights.catchUp())))
      return { kind: "unavailable", message: statusText(KvStatus.KV_UNAVAILABLE) };
    return rights.access.isOpen ? { kind: "none" } : secrets.secretFor(publicSession);
  }

  /** Stops accepting calls, and finishes the calls in flight. */
  close(): Promise<void> {
    this.certificates?.stop();
    this.fairness.stop();
    this.cancelCheck?.();
    this.memory.stop();
    return this.rpc.close();
  }

  private readonly onConnectionError = (error: unknown, peer: string): void =>
    this.options.onEvent({ kind: "connectionFailed", peer, error });

  private makeRpcServer(forServers: readonly RpcService[], limits: Partial<Connections>): RpcServer {
    const { guards = [], onEvent } = this.options;
    const current = following(() => this.service);
    const checked = withRights(current, () => this.rightsInForce(), this.certificates);
    const admitted = withHandlers(guards.reduce(guarded, checked), (proc, { handler }) =>
      this.fairness.admitting(nameOf(proc)!, handler),
    );
    return new RpcServer({
      budgetFor: this.fairness.budgetFor,
      services: [observed(admitted, this.observation.meters.counterOf), ...forServers],
      limits: {
        allUnsentLimitBytes: unreadLimitBytes(),
        ...limits,
        idleTimeoutMs: IDLE_TIMEOUT_MS,
        // `budgetFor` limits the memory of clients' calls, and peers must not wait for that memory.
        allInFlightLimitBytes: Number.POSITIVE_INFINITY,
      },
      newConnectionMs: NEW_CONNECTION_MS,
      // Clients and peers reconnect, so a dead connection can be dropped early.
      tcpKeepAlive: "fast",
      ...(this.certificates !== undefined && { tls: this.certificates.serving }),
      // A write's arguments go into the log unchanged, and every member decodes the log strictly.
      // Arguments are views, because the engines copy the bytes that they keep.
      xdr: { allowAnyBool: false, views: true },
      // Without a quorum, a disconnected client's write would delay the shutdown until the write times out.
      awaitsAbandonedCalls: false,
      // Clients and peers retry after a lost reply, so an idle one need not delay the shutdown.
      awaitsDelivery: false,
      // A client's malformed call is no failure of this server.
      onDroppedCall: () => {},
      onTlsMismatch: (call) => this.onTlsMismatch?.(call),
      onConnectionError: this.onConnectionError,
      onHandlerError: (error, { procedure, peer }) => onEvent({ kind: "callFailed", procedure, peer, error }),
    });
  }

  private makeMonitor(): Monitor {
    return new Monitor({
      ...this.observation,
      resources: this.resources,
      engine: () => this.engine,
      holdings: () => this.holdings(),
      network: this.network,
      mayAdminister: (tls) => {
        const access = this.engine.rights?.access;
        return access !== undefined && (access.isOpen || access.mayAdminister(namesOf({ tls }, access)));
      },
      lapseOf: (shown) => {
        this.certificates?.see(shown);
        return this.certificates?.lapseOf(shown);
      },
      endingFirstOf: (shown) => this.certificates?.endingFirstOf(shown),
    });
  }

  private gauges(): Gauges {
    const { rpc, fairness, memory } = this;
    return {
      connections: () => ({
        ...fairness.connections,
        ...this.portMemory.connectionsLimit,
        refusals: rpc.connectionsTurnedAway,
      }),
      watchers: () => ({
        ...this.watcherSlots.use,
        limitSource: this.portMemory.connectionsLimit.limitSource,
      }),
      partial_requests: () => bufferUse(rpc.buffers.unfinished),
      unread_responses: () => bufferUse(rpc.buffers.unread),
      clients: () => this.observation.clients.use,
      permissions: () => this.engine.rights?.access.use,
      permission_memory: () => this.engine.rights?.access.memoryUse,
      memory: () => ({
        used: memory.measuredBytes,
        limit: memory.plan.totalBytes,
        refusals: memory.refusals,
      }),
      heap: heapUse,
      open_files: openFilesUse,
      ...fairness.gauges,
    };
  }

  private checkRepeatedly(): void {
    this.cancelCheck = realClock.after(RESOURCE_CHECK_MS, () => this.checkRepeatedly());
    this.portMemory.recount();
    if (this.memory.followLimit()) this.reportMemoryLimit(true);
    this.resources.check();
    this.observation.clients.check();
  }

  private reportLimit({ limitSource, ...resource }: ResourceReading): void {
    const { onEvent } = this.options;
    onEvent({
      kind: resource.refusing ? "limitReached" : "limitCleared",
      resource: { ...resource, holder: null },
      limitSource,
    });
    if (resource.refusing && resource.holder !== null) onEvent({ kind: "largestHolder", resource });
  }

  private holdings(): ProcessHoldings {
    const { user, system } = process.cpuUsage();
    return {
      connections: this.rpc.stats.connections,
      processorMs: (user + system) / 1_000,
      busyMs: busyMs(),
      certificateEndMs: this.certificates?.endMs,
      expiringClients: this.certificates?.expiringClients ?? [],
    };
  }
}

/** A connection that was closed to free memory counts as a refusal. */
function bufferUse(budget: Record<"usedBytes" | "limitBytes" | "givenUp", number>): ResourceUse {
  return { used: budget.usedBytes, limit: budget.limitBytes, refusals: budget.givenUp };
}

function notServed(): never {
  throw new TypeError("the port has no engine yet");
}
