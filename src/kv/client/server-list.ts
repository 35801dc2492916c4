import { CallQueue } from "./call-queue.ts";
import type { ClientWorld } from "./client-world.ts";
import type { Endpoint } from "./endpoint.ts";
import { Pauses } from "./pauses.ts";

/** The servers that a client knows, in the order it was given them, and which of them calls go to first. */
export class ServerList {
  readonly endpoints: readonly Endpoint[];
  readonly world: ClientWorld;
  readonly pauses: Pauses;
  readonly queue: CallQueue;
  private readonly home: { cluster: number };
  private preferredEndpoint: Endpoint;
  private closed = false;

  constructor(
    endpoints: readonly Endpoint[],
    world: ClientWorld,
    home: { cluster: number } = { cluster: 0 },
  ) {
    this.world = world;
    this.pauses = new Pauses(world);
    this.queue = new CallQueue(world);
    this.endpoints = endpoints;
    this.home = home;
    this.preferredEndpoint = endpoints[0]!;
  }

  /**
   * The cluster of the first answer; 0: there was none yet. An address can come to belong to another cluster,
   * and what is read or written there would be the wrong store.
   */
  get cluster(): number {
    return this.home.cluster;
  }

  set cluster(cluster: number) {
    this.home.cluster = cluster;
  }

  /**
   * The same servers over other connections, for calls that wait for something to happen. The first server is
   * drawn at random.
   */
  patient(): ServerList {
    const endpoints = this.endpoints.map((endpoint) => endpoint.patient());
    const list = new ServerList(endpoints, this.world, this.home);
    list.prefer(endpoints[Math.floor(this.world.random() * endpoints.length)]!);
    if (this.isClosed) list.close();
    return list;
  }

  get isClosed(): boolean {
    return this.closed;
  }

  /** The server that last answered a call that another one had not, or where a call ran out of time; at first the first. */
  get preferred(): Endpoint {
    return this.preferredEndpoint;
  }

  /** Calls go to `endpoint` first from now on. */
  prefer(endpoint: Endpoint): void {
    this.preferredEndpoint = endpoint;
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
