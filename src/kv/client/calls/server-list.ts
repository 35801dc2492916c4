import type { ClientWorld } from "../client-world.ts";
import type { CallPolicy } from "./call-policy.ts";
import { CallQueue } from "./call-queue.ts";
import type { Endpoint } from "./endpoint.ts";
import { inquire } from "./inquiry.ts";
import { chooseNearest, DistanceSurvey, type Distances } from "./nearest-server.ts";
import { Pauses } from "./pauses.ts";

/** The state that all server lists of one client share. */
interface SharedState {
  cluster: number;
  /** Whether a member of any cluster has responded. Until then, the addresses may be wrong. */
  hasReachedServer: boolean;
  /** The lists that are open. */
  readonly lists: Set<ServerList>;
  /** Called when the client binds to a cluster, and after each failover. */
  onContact?: () => void;
}

/** The servers that a client knows, in the order it was given them, and which of them calls go to first. */
export class ServerList {
  endpoints: readonly Endpoint[] = [];
  readonly world: ClientWorld;
  readonly policy: CallPolicy;
  readonly pauses: Pauses;
  readonly queue: CallQueue;
  /** Set if the client prefers the nearest server. All lists of a client share it. */
  survey: DistanceSurvey | undefined;
  readonly shared: SharedState;
  private preferredEndpoint: Endpoint;
  /** The survey result that `preferredEndpoint` already takes into account. */
  private appliedDistances: Distances | undefined;
  private prefersNearest = false;
  private closed = false;

  constructor(
    endpoints: readonly Endpoint[],
    world: ClientWorld,
    policy: CallPolicy,
    shared: SharedState = { cluster: 0, hasReachedServer: false, lists: new Set() },
  ) {
    this.world = world;
    this.policy = policy;
    this.pauses = new Pauses(world);
    this.queue = new CallQueue(world);
    this.shared = shared;
    shared.lists.add(this);
    this.preferredEndpoint = endpoints[0]!;
    this.setEndpoints(endpoints);
  }

  /**
   * The id of the cluster that the client is bound to, or 0 before that. Responses must match, because an address can
   * be reassigned to another cluster.
   */
  get cluster(): number {
    return this.shared.cluster;
  }

  /** Whether the client is bound to a different cluster. The id 0 means that a server's cluster is unknown. */
  isOtherCluster(cluster: number): boolean {
    return cluster !== this.cluster && cluster !== 0 && this.cluster !== 0;
  }

  /** Binds the client to `cluster`, unless it is already bound (rule 1.3). */
  bindTo(cluster: number): void {
    if (this.cluster !== 0 || cluster === 0) return;
    this.shared.cluster = cluster;
    this.shared.onContact?.();
  }

  /**
   * Returns a list of the same servers with its own connections, for long polls or renewals. It starts with a random
   * server, unless the client prefers the nearest.
   */
  separateConnections(): ServerList {
    const endpoints = this.endpoints.map((endpoint) => endpoint.separateConnections());
    const list = new ServerList(endpoints, this.world, this.policy, this.shared);
    const first =
      this.survey === undefined
        ? Math.floor(this.world.random() * endpoints.length)
        : this.endpoints.indexOf(this.preferred);
    list.preferredEndpoint = endpoints[first]!;
    list.survey = this.survey;
    list.appliedDistances = this.appliedDistances;
    if (this.isClosed) list.close();
    return list;
  }

  get isClosed(): boolean {
    return this.closed;
  }

  /** The server that calls go to first. It is the first in the list, until a failover or a survey changes it. */
  get preferred(): Endpoint {
    const distances = this.survey?.distances;
    if (distances !== undefined && distances !== this.appliedDistances) {
      const current = this.endpoints.indexOf(this.preferredEndpoint);
      this.preferredEndpoint = this.endpoints[chooseNearest(distances, current)]!;
      this.appliedDistances = distances;
    }
    return this.preferredEndpoint;
  }

  /** Returns when the preferred server last completed a read or write. */
  readonly lastCompletedMs = (): number => this.preferred.lastCompleted.answeredMs;

  /** Calls go to `endpoint` first from now on. */
  prefer(endpoint: Endpoint): void {
    if (endpoint === this.preferred || !this.endpoints.includes(endpoint)) return;
    this.survey?.noteFailover();
    this.preferredEndpoint = endpoint;
    this.shared.onContact?.();
  }

  /** Makes new calls start with the next server, unless they have already moved away from `endpoint`. */
  leave(endpoint: Endpoint): void {
    if (endpoint === this.preferred) this.prefer(this.after(endpoint));
  }

  /** Starts with the server that another list of the same client prefers. This does not count as a failover. */
  preferSameAs(other: ServerList): void {
    this.preferredEndpoint = this.endpointAt(other.preferred.address) ?? this.preferredEndpoint;
    this.appliedDistances = other.appliedDistances;
  }

  /** Makes calls go to the nearest healthy server. */
  preferNearest(): void {
    this.prefersNearest = true;
    this.survey = this.endpoints.length > 1 ? new DistanceSurvey(this) : undefined;
  }

  /** Changes the servers of all lists of the client. Servers that remain keep their connections. */
  replaceServers(servers: readonly Endpoint[]): void {
    const distinct = [...new Map(servers.map((server) => [server.address, server])).values()];
    if (
      distinct.length === this.endpoints.length &&
      distinct.every(({ address }) => this.endpointAt(address))
    )
      return;
    const { lists } = this.shared;
    for (const list of lists)
      list.setEndpoints(
        distinct.map((server) => list.endpointAt(server.address) ?? server.separateConnections()),
      );
    // Measure the servers' latencies again, because the results are stored by position in the list, which has changed.
    if (this.prefersNearest) this.preferNearest();
    for (const list of lists) list.survey = this.survey;
  }

  /** Calls `Endpoint.replaceDeniedLink` for all connections of the client. */
  replaceDeniedConnections(): void {
    for (const list of this.shared.lists) for (const endpoint of list.endpoints) endpoint.replaceDeniedLink();
  }

  after(endpoint: Endpoint): Endpoint {
    const next = this.endpoints.indexOf(endpoint) + 1;
    return this.endpoints[next % this.endpoints.length]!;
  }

  close(): void {
    this.closed = true;
    this.shared.lists.delete(this);
    for (const endpoint of this.endpoints) endpoint.close();
    this.pauses.endAll();
    this.queue.rejectAll();
  }

  private endpointAt(address: string): Endpoint | undefined {
    return this.endpoints.find((endpoint) => endpoint.address === address);
  }

  private setEndpoints(endpoints: readonly Endpoint[]): void {
    const dropped = this.endpoints.filter((endpoint) => !endpoints.includes(endpoint));
    this.endpoints = endpoints;
    // If the preferred server was dropped, switch to the last server. The list begins with the originally configured
    // servers, which are the most likely to be gone.
    if (dropped.includes(this.preferredEndpoint)) this.preferredEndpoint = endpoints.at(-1)!;
    for (const endpoint of dropped) endpoint.close();
    for (const endpoint of endpoints) endpoint.onSilence = (silence) => void inquire(this, endpoint, silence);
  }
}
