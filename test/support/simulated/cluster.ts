import { KvClient, type KvClientOptions } from "../../../src/kv/client/kv-client.ts";
import { KvChangeKind, type KvChangeMembersOk } from "../../../src/kv/gen/kv.ts";
import type { RaftServer } from "../../../src/kv/gen/raft.ts";
import type { LogOptions } from "../../../src/kv/native/log/log-options.ts";
import type { SessionLimits } from "../../../src/kv/native/state/sessions.ts";
import type { KvLimits } from "../../../src/kv/protocol/procedures.ts";
import type { LevelHold } from "../../../src/kv/protocol/releases.ts";
import { seededRandom } from "../seeded-random.ts";
import { SimulatedClient } from "./client.ts";
import { SimulatedClientWorld } from "./client-world.ts";
import { SimulatedClock } from "./clock.ts";
import { SimulatedNetwork } from "./network.ts";
import { addressOf, type ServerTimes, SimulatedServer, type SimulatedServerOptions } from "./server.ts";
import { SimulatedWitness } from "./witness.ts";

export interface SimulatedClusterOptions {
  readonly servers?: number;
  readonly seed?: number;
  readonly times?: Partial<ServerTimes>;
  readonly limits?: Partial<KvLimits>;
  readonly log?: Omit<LogOptions, "random">;
  /** Default: as much as there is. */
  readonly logRetainBytes?: number;
  readonly snapshotPieceBytes?: number;
  /** The disk space that each server keeps for deletes. Default: none. */
  readonly reserveBytes?: number;
  /** Between the starts of the servers. Default: all at once. */
  readonly startEveryMs?: number;
  /** How fast the clock of each server goes; 1 is right, and the default. */
  readonly clockSpeeds?: readonly number[];
  readonly sessionLimits?: SessionLimits;
  /** Reads of the past look at so many keys at a time, and then pause for a moment. Default: the pace of a real server. */
  readonly searchedKeys?: number;
  /** Makes reads wait for the disk. By default, all records are in memory. */
  readonly coldStore?: SimulatedServerOptions["coldStore"];
  readonly stateMemoryBytes?: SimulatedServerOptions["stateMemoryBytes"];
  /** The `--compatible-with` of the first servers. Default: none. */
  readonly hold?: LevelHold | undefined;
  /** Whether `witness` checks each applied entry. Default: true. */
  readonly isWitnessed?: boolean;
  readonly onJoin?: SimulatedServerOptions["onJoin"];
}

/** What may happen between two steps of such a read. */
const SEARCH_PAUSE_MS = 2;

export const TIMES: ServerTimes = {
  heartbeatMs: 50,
  electionTimeoutMs: 300,
  suspectsEarly: false,
  requestTimeoutMs: 2_000,
};

/** In which time a healthy majority has a leader, and what is asked of it is done. */
export const PATIENCE_MS = 20_000;

/** A cluster in one thread, on a simulated clock, network and disks. The same seed gives the same run. */
export class SimulatedCluster {
  readonly clock: SimulatedClock = new SimulatedClock();
  readonly network: SimulatedNetwork;
  /** By their ids, from 1 on; also those that were removed. */
  readonly servers: SimulatedServer[] = [];
  /** Sees all that is applied, and complains where two servers, or two lives of one, do not agree. */
  readonly witness: SimulatedWitness = new SimulatedWitness();
  readonly random: () => number;
  private readonly clients: SimulatedClient[] = [];
  private programs = 0;
  private readonly makeServer: (id: number) => SimulatedServer;

  /** A cluster whose servers run and know each other, but have no leader yet. */
  static async start(options: SimulatedClusterOptions = {}): Promise<SimulatedCluster> {
    const cluster = new SimulatedCluster(options);
    for (const server of cluster.servers) {
      await cluster.startServer(server);
      await cluster.advance(options.startEveryMs ?? 0);
    }
    return cluster;
  }

  /** A cluster whose servers have not been started. */
  constructor(options: SimulatedClusterOptions) {
    const { clock } = this;
    const random = seededRandom(options.seed ?? 1);
    this.random = random;
    const network = new SimulatedNetwork(clock, random);
    this.network = network;
    this.makeServer = (id) =>
      new SimulatedServer({
        id,
        clock,
        network,
        random,
        times: { ...TIMES, ...options.times },
        limits: { valueBytes: 1 << 20, rangeBytes: 1 << 20, ...options.limits },
        log: { segmentBytes: 1 << 16, ...options.log },
        logRetainBytes: options.logRetainBytes ?? Number.POSITIVE_INFINITY,
        snapshotPieceBytes: options.snapshotPieceBytes ?? 1 << 11,
        reserveBytes: options.reserveBytes ?? 0,
        ...(options.sessionLimits === undefined ? {} : { sessionLimits: options.sessionLimits }),
        ...(options.searchedKeys === undefined
          ? {}
          : {
              searchPace: {
                keysPerTurn: options.searchedKeys,
                nextTurn: (callback) => clock.after(SEARCH_PAUSE_MS, callback),
              },
            }),
        coldStore: options.coldStore,
        stateMemoryBytes: options.stateMemoryBytes,
        onOpen: (server, { machine }) => {
          if (options.isWitnessed !== false) this.witness.watch(server.id, machine);
        },
        onJoin: options.onJoin ?? (() => {}),
        clockSpeed: options.clockSpeeds?.[id - 1] ?? 1,
      });
    for (let id = 1; id <= (options.servers ?? 3); id++) this.servers.push(this.makeServer(id));
    for (const server of this.servers) server.hold = options.hold;
  }

  get running(): SimulatedServer[] {
    return this.servers.filter((server) => server.isUp);
  }

  /** Of the highest term; undefined: there is none. */
  get leader(): SimulatedServer | undefined {
    const leaders = this.running.filter((server) => server.isLeader);
    return leaders.sort((a, b) => b.node.status.term - a.node.status.term)[0];
  }

  server(id: number): SimulatedServer {
    return this.servers[id - 1]!;
  }

  /** Those that do not lead. */
  followers(): SimulatedServer[] {
    return this.servers.filter((server) => server !== this.leader && !server.isRemoved);
  }

  /** Adds a server, and starts it; it votes when it has caught up. */
  async add(learner: boolean = false): Promise<SimulatedServer> {
    const adding = this.client().changeMembers({
      kind: KvChangeKind.KV_ADD_MEMBER,
      add: { address: this.nextAddress, learner },
    });
    const server = this.install(await this.complete(adding, "a server is added"));
    await this.startServer(server);
    return server;
  }

  /** Where the next server is to be added. */
  get nextAddress(): string {
    return addressOf(this.servers.length + 1);
  }

  /** A server that was added at `nextAddress`, ready to be started. */
  install({ server: id, now }: KvChangeMembersOk): SimulatedServer {
    const server = this.makeServer(id);
    server.join = now.members.map((member) => member.address).filter((other) => other !== server.address);
    this.servers.push(server);
    for (const client of this.clients) client.learnOf(this.servers.length);
    return server;
  }

  /** Removes a server. Resolves when that is committed; the server hears of it soon, if it runs. */
  async remove(server: SimulatedServer): Promise<void> {
    const remove = server.id;
    const removing = this.client().changeMembers({ kind: KvChangeKind.KV_REMOVE_MEMBER, remove });
    await this.complete(removing, `server ${server.id} is removed`);
  }

  /** Starts a process of the server, as far as it gets. */
  startServer(server: SimulatedServer): Promise<void> {
    return this.complete(server.start(this.peersOf(server)), `server ${server.id} has started`);
  }

  /** The other founders, as `--peers` names them. */
  peersOf(server: SimulatedServer): readonly RaftServer[] {
    const others = this.servers.filter((other) => other !== server && other.join.length === 0);
    return others.map(({ id, address }) => ({ server: id, incarnation: 0, address }));
  }

  /** Waits for a leader that all servers which run follow. */
  async elect(): Promise<SimulatedServer> {
    await this.until(() => {
      const { leader, running } = this;
      return leader !== undefined && running.every((server) => server.node.status.leader === leader.id);
    }, "all follow one leader");
    return this.leader!;
  }

  /** Waits until all servers that run have applied the same entries, and all there are. */
  async converge(): Promise<void> {
    await this.elect();
    await this.until(() => {
      const { leader, running } = this;
      const last = leader?.node.status.lastIndex;
      return running.every((server) => server.machine.appliedIndex === last);
    }, "all have applied all");
  }

  /** Cuts a server off from the others; its clients still reach it. */
  isolate(server: SimulatedServer): void {
    const others = this.servers.filter((other) => other !== server).map((other) => other.address);
    this.network.part([server.address], others);
  }

  client(): SimulatedClient {
    const id = this.clients.length + 1;
    const host = this.network.host(`client${id}`);
    const client = new SimulatedClient(id, host, this.clock, this.random, this.servers.length);
    this.clients.push(client);
    return client;
  }

  /**
   * The client that programs use, in a process of its own.
   * @param random  for what it draws, and where it is
   */
  kvClient(random: () => number, options: KvClientOptions): KvClient {
    this.programs += 1;
    const world = new SimulatedClientWorld(this.network, `program${this.programs}`, random);
    return new KvClient({ ...options, world });
  }

  advance(durationMs: number): Promise<void> {
    return this.clock.advance(durationMs);
  }

  until(condition: () => boolean, what: string, limitMs: number = PATIENCE_MS): Promise<void> {
    return this.clock.until(condition, limitMs, what);
  }

  complete<T>(promise: Promise<T>, what: string, limitMs: number = PATIENCE_MS): Promise<T> {
    return this.clock.complete(promise, limitMs, what);
  }
}
