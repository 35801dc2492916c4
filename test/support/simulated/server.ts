import type { ServerEvent } from "../../../src/kv/events/events.ts";
import { Meters } from "../../../src/kv/front/monitor/meters.ts";
import { NO_REPORTS } from "../../../src/kv/front/reports.ts";
import { WatcherSlots } from "../../../src/kv/front/watcher-slots.ts";
import type { RaftCommittedConfiguration, RaftServer } from "../../../src/kv/gen/raft.ts";
import type { SearchPace } from "../../../src/kv/native/handlers/searches.ts";
import { unformedRaftHandlers } from "../../../src/kv/native/handlers/unformed.ts";
import { Log } from "../../../src/kv/native/log/log.ts";
import type { LogOptions } from "../../../src/kv/native/log/log-options.ts";
import { introduce } from "../../../src/kv/native/members/agreement.ts";
import { foundingCluster } from "../../../src/kv/native/members/cluster.ts";
import { ClusterSearch } from "../../../src/kv/native/members/cluster-search.ts";
import {
  type DirectoryIdentity,
  loadIdentity,
  renewIdentity,
  saveIdentity,
} from "../../../src/kv/native/members/identity.ts";
import { Membership } from "../../../src/kv/native/members/membership.ts";
import { Readmission, settleReadmission } from "../../../src/kv/native/members/readmission.ts";
import { openImage } from "../../../src/kv/native/node/background/image-keeper.ts";
import { leaseBytesOf } from "../../../src/kv/native/node/lease-capacity.ts";
import { raftService } from "../../../src/kv/native/node/peers/append-call.ts";
import { BACKLOG_COPIES } from "../../../src/kv/native/policy.ts";
import { Member } from "../../../src/kv/native/process/member.ts";
import type { MemberPolicy } from "../../../src/kv/native/process/member-options.ts";
import { MEMBER_POLICY } from "../../../src/kv/native/process/member-options.ts";
import { type OpenState, openState } from "../../../src/kv/native/process/open-state.ts";
import { toServerError } from "../../../src/kv/native/process/to-server-error.ts";
import type { StateLimits } from "../../../src/kv/native/state/open-state-machine.ts";
import type { SessionLimits } from "../../../src/kv/native/state/sessions.ts";
import type { StateMachine } from "../../../src/kv/native/state/state-machine.ts";
import type { RecordStore } from "../../../src/kv/native/store/format/record-store.ts";
import type { MemoryAccount } from "../../../src/kv/platform/memory-account.ts";
import { type MemoryPlan, memoryPlan } from "../../../src/kv/platform/memory-plan.ts";
import type { Clock, Disk, DiskSpace, Random } from "../../../src/kv/platform/ports.ts";
import { kvService } from "../../../src/kv/protocol/handlers.ts";
import type { KvLimits } from "../../../src/kv/protocol/procedures.ts";
import type { LevelHold } from "../../../src/kv/protocol/releases.ts";
import type { WaitObserver } from "../../../src/kv/protocol/write-waits.ts";
import type { RpcService } from "../../../src/oncrpc/procedure.ts";
import type { Raft } from "../../../src/raft/index.ts";
import { MemoryRecordStore } from "../memory-record-store.ts";
import { seededRandom } from "../seeded-random.ts";
import type { SimulatedClock } from "./clock.ts";
import { SimulatedDisk } from "./disk.ts";
import { SimulatedMemory } from "./memory.ts";
import type { SimulatedHost, SimulatedNetwork } from "./network.ts";
import { type ColdStoreOptions, SimulatedPageCache } from "./page-cache.ts";
import { SimulatedProcess } from "./process.ts";

export interface ServerTimes {
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
  /** Whether a silent member is suspected before the election timeout. */
  readonly suspectsEarly: boolean;
  readonly requestTimeoutMs: number;
}

export interface SimulatedServerOptions {
  readonly id: number;
  readonly clock: SimulatedClock;
  readonly network: SimulatedNetwork;
  readonly random: () => number;
  readonly times: ServerTimes;
  readonly limits: KvLimits;
  readonly log: Omit<LogOptions, "random">;
  readonly logRetainBytes: number;
  readonly snapshotPieceBytes: number;
  /** The disk space that is kept for deletes, or 0 for none. */
  readonly reserveBytes: number;
  readonly sessionLimits?: SessionLimits;
  readonly searchPace?: SearchPace;
  readonly coldStore?: ColdStoreOptions | undefined;
  /** What the account of each process leaves for keys, leases and sessions. Default: that of a server with 1 GiB. */
  readonly stateMemoryBytes?: number | undefined;
  /** Told of each state that is opened, before anything is applied to it. */
  readonly onOpen: (server: SimulatedServer, state: OpenState) => void;
  /** Told of each member before it starts. */
  readonly onJoin?: (server: SimulatedServer, node: Member, state: OpenState) => void;
  /** How fast the clocks of this server go; 1 is right. */
  readonly clockSpeed?: number;
}

/** So many changes are worth an image of the key index: there are few in a simulation. */
const IMAGE_CHANGES = 20;
/** So many deleted keys are looked for. */
const PURGED_MIN = 1;

/** What a process is made of once it has opened its data directory. */
interface Running {
  readonly host: SimulatedHost;
  readonly log: Log;
  readonly machine: StateMachine;
  readonly membership: Membership;
  readonly node: Member;
}

/** The id of the cluster that the first servers form. */
const FIRST_CLUSTER = 1;
/** What a disk may take for an operation. */
const QUICK_DISK_MS = 0.1;
/** The free space that a disk without a limit reports. */
const LARGE_DISK_BYTES = 2 ** 40;

export function addressOf(id: number): string {
  return `s${id}:9000`;
}

export function randomPort(random: () => number): Random {
  return {
    identifier: () => 1 + Math.floor(random() * (Number.MAX_SAFE_INTEGER - 1)),
    bytes: (count) => Uint8Array.from({ length: count }, () => Math.floor(random() * 256)),
  };
}

/**
 * A server of the simulation: its disks, which outlive its processes, and the process that runs now, if any. All
 * of it is the real code but for clock, network, disk and chance.
 */
export class SimulatedServer {
  readonly id: number;
  readonly address: string;
  /** With the identity file. */
  directory!: SimulatedDisk;
  logDisk!: SimulatedDisk;
  records!: MemoryRecordStore;
  /** The longest wait of a write that the server has reported, by cause. */
  readonly waitedMs: Map<string, number> = new Map();
  /** The page cache of the running process, if the store is cold. */
  pageCache: SimulatedPageCache | undefined;
  /** Each operation of the log's disk takes so long; Infinity: the disk hangs. */
  diskDelayMs: number = QUICK_DISK_MS;
  /** A checkpoint takes so long. */
  checkpointDelayMs = 5;
  /** What the operator was told. */
  readonly events: ServerEvent[] = [];
  /** Is told what the server finds in checking itself. */
  onFinding: (message: string) => void = () => {};
  /** Members that it asks at its first start, since it was added to their cluster; none: it is one of the founders. */
  join: readonly string[] = [];
  /** The `--compatible-with` of the next process. */
  hold: LevelHold | undefined;
  /** What its keys may take is a part of this. */
  keyMemoryBytes: number = Number.POSITIVE_INFINITY;
  leaseMemoryBytes: number = Number.POSITIVE_INFINITY;
  /** The plan with which each process starts. */
  memoryPlan: MemoryPlan;
  /** The memory of the latest process. */
  simulatedMemory!: SimulatedMemory;
  /** Creates the account of each new process. A test can replace it to script the measurement. */
  newAccount = (): MemoryAccount => this.simulatedMemory.account;
  /** The account of the latest process. */
  memory!: MemoryAccount;
  /** The size of the volume that holds the log and the store's records. */
  volumeBytes: number = Number.POSITIVE_INFINITY;
  /** Stands in for the disk watchdog of a real server. */
  reportsHungDisk = false;
  /** It was told that it is no member any more, and has ended. */
  isRemoved = false;
  /** How often it was started. */
  starts = 0;
  /** How often it has come back after it had lost the end of its log. */
  readmissions = 0;
  /** The members that this server knows while it waits for its readmission. */
  askedToReadmit: readonly RaftServer[] | undefined;
  failure: unknown;
  hasNewDisks = false;
  private readonly options: SimulatedServerOptions;
  private backlogBytes = Number.POSITIVE_INFINITY;
  /** From its first moment on; undefined: there is none. */
  private process: SimulatedProcess | undefined;
  private parts: Running | undefined;
  /** How the process is reached, from the moment that it has opened its data. */
  private host: SimulatedHost | undefined;
  private hanging: (() => void)[] = [];
  private stopping: Promise<void> | undefined;

  constructor(options: SimulatedServerOptions) {
    this.options = options;
    this.id = options.id;
    this.address = addressOf(options.id);
    const plan = memoryPlan(2 ** 30, "native");
    this.memoryPlan = { ...plan, commonBytes: options.stateMemoryBytes ?? plan.commonBytes };
    this.mountDisks();
  }

  /** It has started, and has not ended. */
  get isUp(): boolean {
    return this.parts !== undefined;
  }

  /** There is a process, which may not have come far. */
  get hasProcess(): boolean {
    return this.process !== undefined;
  }

  get isPaused(): boolean {
    return this.process?.isPaused === true;
  }

  get node(): Member {
    return this.running.node;
  }

  /** The consensus core itself, for those who watch it. */
  get raft(): Raft {
    return this.running.node["node"]["parts"].raft;
  }

  /** It gets a snapshot of another server, or puts it in place. */
  get isTakingSnapshot(): boolean {
    return this.parts?.node["fetcher"].isRunning === true;
  }

  /** All of a snapshot is there, and is about to be put in place, or being so. */
  get isInstallingSnapshot(): boolean {
    return this.parts?.node["node"]["parts"].checkpointer["isSuspended"] === true;
  }

  get log(): Log {
    return this.running.log;
  }

  get machine(): StateMachine {
    return this.running.machine;
  }

  get membership(): Membership {
    return this.running.membership;
  }

  get isLeader(): boolean {
    return this.parts !== undefined && this.parts.node.status.role === "leader";
  }

  /** It was told to stop, and hands leadership over if it has it. */
  get isLeaving(): boolean {
    return this.stopping !== undefined;
  }

  /**
   * Starts a process on what the disks hold. Resolves when it serves, or has ended before that.
   * @param peers  the other servers, as `--peers` names them; what the disk says counts if it says something
   */
  async start(peers: readonly RaftServer[]): Promise<void> {
    const { clock, random, clockSpeed } = this.options;
    const process = new SimulatedProcess(clock, Math.floor(random() * 1e9), clockSpeed);
    this.process = process;
    this.stopping = undefined;
    this.starts += 1;
    try {
      await Promise.race([this.boot(process, peers), process.ended]);
    } catch (error) {
      this.endProcess(process);
      throw error;
    }
  }

  /** Lowers the limit for changes that no checkpoint has written. */
  set backlogLimitBytes(bytes: number) {
    this.backlogBytes = bytes;
    if (this.isUp) this.memory.check();
  }

  private mountRecords(process: SimulatedProcess): RecordStore {
    const { coldStore, random } = this.options;
    const records = this.records.mount();
    if (coldStore === undefined) return records;
    const after = process.after.bind(process);
    this.pageCache = new SimulatedPageCache(records, { ...coldStore, random, after });
    return this.pageCache.mount();
  }

  private async boot(process: SimulatedProcess, peers: readonly RaftServer[]): Promise<void> {
    const { options, id, address } = this;
    const { network, random } = options;
    const directory = this.directory.mount();
    const records = this.mountRecords(process);
    const chance = randomPort(random);
    const found = await loadIdentity(directory, chance, id, address);
    const logOptions = { ...options.log, random: randomPort(random) };
    const state = await openState({
      identity: found,
      renew: () => renewIdentity(directory, chance, found),
      openLog: (how) => Log.open(this.logDisk.mount(), { ...logOptions, ...how }),
      openRecords: async () => records,
      openImage: () => openImage(directory),
      dataDir: this.directory.path,
      limits: this.stateLimits,
    });
    const host = network.host(address, process);
    this.host = host;
    const identity = await this.readmitted(directory, state, host, process);
    const cluster = identity.cluster ?? (await this.findCluster(identity, peers, host, process))!;
    options.onOpen(this, state);
    if (identity.cluster === null) await saveIdentity(directory, { ...identity, cluster });
    const membership = new Membership(identity, cluster, (changed, versions) =>
      saveIdentity(directory, { ...identity, cluster: changed, versions }),
    );
    host.onHandlerError = (error) => {
      // As `KvServer` does: what is damaged stays so.
      if (toServerError(error, directory.path).code === "DAMAGED") this.failed(error);
    };
    const { log, machine } = state;
    const node = this.makeNode(process, host, membership, log, machine, directory);
    this.parts = { host, log, machine, membership, node };
    options.onJoin?.(this, node, state);
    host.serve(servicesOf(node));
    node.start();
  }

  /** The first servers know each other, but for their data directories; one that was added asks its way in. */
  private findCluster(
    { incarnation }: DirectoryIdentity,
    peers: readonly RaftServer[],
    host: SimulatedHost,
    clock: Clock,
  ): Promise<RaftCommittedConfiguration | null> {
    const self = { server: this.id, incarnation, address: this.address };
    if (this.join.length === 0) return Promise.resolve(foundingCluster(FIRST_CLUSTER, [self, ...peers]));
    const approach = { kind: "join", members: this.join, clusterId: 0 } as const;
    const dataDir = `/server-${this.id}`;
    return new ClusterSearch({ self, dataDir, approach, network: host.peers, clock, onWaiting() {} }).run();
  }

  /** As `KvServer` does: a server that has lost the end of its log is to be readmitted first. */
  private async readmitted(
    disk: Disk,
    { identity, log }: OpenState,
    host: SimulatedHost,
    clock: Clock,
  ): Promise<DirectoryIdentity> {
    const { cluster, former } = identity;
    if (cluster === null || former === undefined) return identity;
    const members = cluster.members.map((member) => member.address).filter((other) => other !== this.address);
    const returning = { ...identity, cluster, former };
    const { beganWith: _, ...self } = identity;
    const introduction = introduce(self, members);
    host.serve([raftService(unformedRaftHandlers(() => introduction))]);
    this.askedToReadmit = cluster.members;
    const found = await new Readmission({
      identity: returning,
      members,
      network: host.peers,
      clock,
      onEvent: (event) => this.note(event),
    }).run();
    const settled = await settleReadmission({ log, disk }, identity, found!);
    this.readmissions += 1;
    this.askedToReadmit = undefined;
    return settled;
  }

  /** Sets the wall clock of the running process. Each new process starts with a random time. */
  setTimeOfDay(timeMs: number): void {
    this.process!.sleptMs += timeMs - this.process!.timeOfDayMs();
  }

  /** With which its data are opened. */
  get stateLimits(): StateLimits {
    const { sessionLimits } = this.options;
    return { purgedMin: PURGED_MIN, ...(sessionLimits === undefined ? {} : { sessions: sessionLimits }) };
  }

  private makeNode(
    clock: SimulatedProcess,
    host: SimulatedHost,
    membership: Membership,
    log: Log,
    machine: StateMachine,
    directory: Disk,
  ): Member {
    const { random, times, limits, logRetainBytes, reserveBytes } = this.options;
    this.simulatedMemory = this.newMemory(clock, host, log, machine);
    const memory = this.newAccount();
    this.memory = memory;
    memory.start(clock);
    return new Member({
      membership,
      log,
      machine,
      clock,
      random: randomPort(random),
      disk: {
        directory,
        space: () => this.measureSpace(clock),
        isHung: () => this.reportsHungDisk,
        lacksFiles: () => false,
      },
      port: {
        network: host.peers,
        memory,
        observation: { meters: this.newMeters(clock) },
        monitor: NO_REPORTS,
        watcherSlots: new WatcherSlots(Number.POSITIVE_INFINITY),
        alarms: 0,
      },
      onEvent: (event) => this.note(event),
      ...times,
      limits,
      keyMemoryBytes: () => Math.min(this.keyMemoryBytes, memory.plan.commonBytes),
      logRetainBytes,
      diskReserveBytes: reserveBytes,
      hold: this.hold,
      policy: this.policy,
    });
  }

  private newMemory(clock: Clock, host: SimulatedHost, log: Log, machine: StateMachine): SimulatedMemory {
    const { store, leases, sessions } = machine;
    const memory = new SimulatedMemory({
      plan: this.memoryPlan,
      clock,
      random: seededRandom(this.id + this.starts),
      stateBytes: () =>
        store.indexBytes +
        store.indexGapBytes +
        leaseBytesOf(leases) +
        sessions.archivedBytes +
        BACKLOG_COPIES * store.uncheckpointedBytes +
        log["tail"].sizeBytes,
      onExceeded: (bytes) => {
        this.failure ??= new Error(
          `it uses ${Math.ceil(bytes / 2 ** 20)} MiB, which exceeds its memory limit`,
        );
      },
    });
    host.onMessage = (bytes) => memory.handled(bytes);
    return memory;
  }

  private get policy(): MemberPolicy {
    return {
      snapshotPieceBytes: this.options.snapshotPieceBytes,
      imageChangesMin: IMAGE_CHANGES,
      searchPace: this.options.searchPace ?? MEMBER_POLICY.searchPace,
      backlogBytes: (totalBytes) => Math.min(this.backlogBytes, MEMBER_POLICY.backlogBytes(totalBytes)),
      leaseBytes: (_total, _keys, leftBytes) => Math.min(this.leaseMemoryBytes, leftBytes),
    };
  }

  private newMeters(clock: Clock): Meters {
    const meters = new Meters(clock);
    const { ofEngine } = meters.writeWaits;
    const observe: WaitObserver = (cause, ms) => {
      this.waitedMs.set(cause, Math.max(ms, this.waitedMs.get(cause) ?? 0));
      ofEngine(cause, ms);
    };
    Object.assign(meters.writeWaits, { ofEngine: observe });
    return meters;
  }

  /** Acts on an event as `kv_server` does, and keeps it for the test. */
  private note(event: ServerEvent): void {
    if (event.kind === "failed") this.failed(event.error);
    else if (event.kind === "removed") void this.leave();
    else if (event.kind === "finding") this.onFinding(event.message);
    else if (event.kind === "callFailed") this.onFinding(`a fault in deciding a write: ${event.error}`);
    else if (event.kind !== "leasesExpired") this.events.push(event);
  }

  /** The events of one kind that the server's processes have reported. */
  eventsOf<Kind extends ServerEvent["kind"]>(kind: Kind): Extract<ServerEvent, { kind: Kind }>[] {
    return this.events.filter((event): event is Extract<ServerEvent, { kind: Kind }> => event.kind === kind);
  }

  get handovers(): string[] {
    return this.eventsOf("handingOver").map(({ to, cause }) => `to ${to}: ${cause}`);
  }

  get refusals(): string[] {
    return this.eventsOf("refused").map(({ message }) => message);
  }

  /** Stands in for `statfs`. */
  private measureSpace(clock: Clock): Promise<DiskSpace> {
    const freeBytes = Math.min(this.logDisk.freeBytes, LARGE_DISK_BYTES);
    const totalBytes = freeBytes + this.logDisk.usedBytes;
    return new Promise((resolve) => {
      clock.after(QUICK_DISK_MS, () => resolve({ totalBytes, freeBytes }));
    });
  }

  /** The process is killed, however far it has come. With `power` lost, so is what was not synced. */
  crash(kind: "power" | "process" = "power"): void {
    if (this.process === undefined) throw new Error(`server ${this.id} is down`);
    this.endProcess(this.process, kind);
  }

  /** The process does nothing until `resume`, as after SIGSTOP. */
  pause(): void {
    this.process?.pause();
  }

  resume(): void {
    this.process?.resume();
  }

  /** New disks take the place of the old ones. Others that knew those refuse the server from now on. */
  loseDisks(): void {
    this.hasNewDisks = true;
    this.mountDisks();
  }

  private mountDisks(): void {
    const { id, clock, random } = this.options;
    const enter = (callback: () => void): void => this.process?.enter(callback);
    this.directory = new SimulatedDisk({ random, path: `/data/${id}`, enter });
    this.logDisk = new SimulatedDisk({
      random,
      path: `/data/${id}/log`,
      enter,
      later: (callback) => this.afterDiskDelay(callback),
      volumeFreeBytes: () => this.volumeFreeBytes,
    });
    this.records = new MemoryRecordStore((callback) => clock.after(this.checkpointDelayMs, callback));
    this.records.freeBytes = () => this.volumeFreeBytes;
  }

  /** Stops as on SIGTERM. Resolves also when it ends before it has done so. */
  stop(): Promise<void> {
    this.stopping ??= this.goDown();
    return this.stopping;
  }

  private async goDown(): Promise<void> {
    const { process, running } = this;
    await Promise.race([this.shutDown(running), process!.ended]);
    this.endProcess(process!);
  }

  private async shutDown({ node, host, log }: Running): Promise<void> {
    await node.leave();
    await node.stop();
    host.end();
    await log.close();
  }

  /** Goes on with what hung; from now on the disk is as quick as `delayMs` says. */
  recoverDisk(delayMs: number = QUICK_DISK_MS): void {
    this.diskDelayMs = delayMs;
    for (const callback of this.hanging.splice(0)) this.afterDiskDelay(callback);
  }

  /** Leaves `bytes` of room on the log's disk. */
  fillDisk(bytes: number): void {
    this.logDisk.capacityBytes = this.logDisk.usedBytes + bytes;
  }

  /** Shrinks the volume, so that the disk reserve and `bytes` more are free. */
  leaveRoom(bytes: number): void {
    this.volumeBytes = this.usedBytes + this.options.reserveBytes + bytes;
  }

  private get usedBytes(): number {
    return this.logDisk.usedBytes + this.records.recordBytes;
  }

  private get volumeFreeBytes(): number {
    // Counting the records takes time, which an unlimited volume does not need.
    return Number.isFinite(this.volumeBytes)
      ? Math.max(0, this.volumeBytes - this.usedBytes)
      : this.volumeBytes;
  }

  private get running(): Running {
    if (this.parts === undefined) throw new Error(`server ${this.id} is down`);
    return this.parts;
  }

  /** Does nothing when another one has taken its place. */
  private endProcess(process: SimulatedProcess, kind: "power" | "process" = "process"): void {
    if (this.process !== process) return;
    process.end();
    this.host?.end();
    this.host = undefined;
    this.process = undefined;
    this.parts = undefined;
    this.hanging = [];
    this.records.crash();
    for (const disk of [this.directory, this.logDisk]) {
      if (kind === "power") disk.losePower();
      else disk.endProcess();
    }
  }

  private afterDiskDelay(callback: () => void): void {
    if (this.diskDelayMs === Number.POSITIVE_INFINITY) this.hanging.push(callback);
    else this.options.clock.after(this.diskDelayMs, callback);
  }

  /** The process stops by itself, and is not to be started again. */
  private async leave(): Promise<void> {
    if (this.isLeaving) return;
    try {
      await this.stop();
    } catch (error) {
      this.failed(error);
    }
    this.isRemoved = true;
  }

  /** The process ends at once, as the real one does. */
  private failed(error: unknown): void {
    this.failure = error;
    if (this.hasProcess) this.crash("process");
  }
}

function servicesOf(node: Member): RpcService[] {
  return [kvService(node.kv), raftService(node.raft)];
}
