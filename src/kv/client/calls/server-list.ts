import type { ClientWorld } from "../client-world.ts";
import type { CallPolicy } from "./call-policy.ts";
import { CallQueue } from "./call-queue.ts";
import type { Endpoint } from "./endpoint.ts";
import { inquire } from "./inquiry.ts";
import { chooseNearest, DistanceSurvey, type Distances } from "./nearest-server.ts";
import { Pauses } from "./pauses.ts";

/** The servers that a client knows, in the order it was given them, and which of them calls go to first. */
export class ServerList {
  readonly endpoints: readonly Endpoint[];
  readonly world: ClientWorld;
  readonly policy: CallPolicy;
  readonly pauses: Pauses;
  readonly queue: CallQueue;
  /** Set if the client prefers the nearest server. All lists of a client share it. */
  survey: DistanceSurvey | undefined;
  private readonly home: { cluster: number };
  private preferredEndpoint: Endpoint;
  /** The survey result that `preferredEndpoint` already takes into account. */
  private appliedDistances: Distances | undefined;
  private closed = false;

  constructor(
    endpoints: readonly Endpoint[],
    world: ClientWorld,
    policy: CallPolicy,
    home: { cluster: number } = { cluster: 0 },
  ) {
    this.world = world;
    this.policy = policy;
    this.pauses = new Pauses(world);
    this.queue = new CallQueue(world);
    this.endpoints = endpoints;
    this.home = home;
    this.preferredEndpoint = endpoints[0]!;
    for (const endpoint of endpoints) endpoint.onSilence = (silence) => void inquire(this, endpoint, silence);
  }

  /**
   * The cluster id of the client's first response, or 0 before it. Later responses must match, because an address can
   * be reassigned to another cluster.
   */
  get cluster(): number {
    return this.home.cluster;
  }

  set cluster(cluster: number) {
    this.home.cluster = cluster;
  }

  /**
   * Returns a list of the same servers with its own connections, for long polls or renewals. It starts with a random
   * server, unless the client prefers the nearest.
   */
  separateConnections(): ServerList {
    const endpoints = this.endpoints.map((endpoint) => endpoint.separateConnections());
    const list = new ServerList(endpoints, this.world, this.policy, this.home);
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

  /** Calls go to `endpoint` first from now on. */
  prefer(endpoint: Endpoint): void {
    if (endpoint !== this.preferred) this.survey?.noteFailover();
    this.preferredEndpoint = endpoint;
  }

  /** Makes new calls start with the next server, unless they have already moved away from `endpoint`. */
  leave(endpoint: Endpoint): void {
    if (endpoint === this.preferred) this.prefer(this.after(endpoint));
  }

  /** Starts with the server that another list of the same client prefers. This does not count as a failover. */
  preferSameAs(other: ServerList): void {
    this.preferredEndpoint = this.endpoints[other.endpoints.indexOf(other.preferred)]!;
    this.appliedDistances = other.appliedDistances;
  }

  /** Makes calls go to the nearest healthy server. */
  preferNearest(): void {
    if (this.endpoints.length > 1) this.survey = new DistanceSurvey(this);
  }

  after(endpoint: Endpoint): Endpoint {
    const next = this.endpoints.indexOf(endpoint) + 1;
    return this.endpoints[next % this.endpoints.length]!;
  }

  close(): void {
    this.closed = true;
    for (const endpoint of this.endpoints) endpoint.close();
    this.pauses.endAll();
    this.queue.rejectAll();
  }
}
