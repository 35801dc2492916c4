/**
 * Assembles a cluster member from its components.
 *
 * Tested in `test/kv/native/cluster/`.
 */

import type { Raft, RaftStatus, ServerId } from "../../../raft/index.ts";
import type { Reports } from "../../front/reports.ts";
import type { KnownRights } from "../../front/rights-guard.ts";
import { WatcherSlots } from "../../front/watcher-slots.ts";
import type { KvHeader } from "../../gen/kv.ts";
import type { RaftCommittedConfiguration, RaftServer } from "../../gen/raft.ts";
import type { MemoryAccount } from "../../platform/memory-account.ts";
import type { Clock, Network, Random } from "../../platform/ports.ts";
import { FEATURE_LEVEL } from "../../protocol/feature-level.ts";
import type { KvHandlers } from "../../protocol/handlers.ts";
import type { HeldKeys } from "../../protocol/held-keys.ts";
import type { Access } from "../../protocol/model/access.ts";
import type { KvLimits } from "../../protocol/procedures.ts";
import type { Gauges } from "../../protocol/resources.ts";
import type { WaitObserver } from "../../protocol/write-waits.ts";
import { answerHeader } from "../handlers/answer-header.ts";
import { kvHandlers } from "../handlers/kv-service.ts";
import { LateReads } from "../handlers/late-reads.ts";
import { raftHandlers } from "../handlers/raft-service.ts";
import { Searches, type SearchPace } from "../handlers/searches.ts";
import { MemberSecrets } from "../handlers/secrets.ts";
import { answerFromHistory } from "../handlers/txn-results.ts";
import type { Log } from "../log/log.ts";
import { MemberChanges } from "../members/changes.ts";
import type { Membership } from "../members/membership.ts";
import { Checkpointer } from "../node/background/checkpointer.ts";
import { Housekeeper, type HousekeeperParts } from "../node/background/housekeeper.ts";
import { ImageKeeper, type ImageKeeperParts } from "../node/background/image-keeper.ts";
import { type CheckEvents, SelfChecks } from "../node/background/self-checks.ts";
import { ChangeWaiters } from "../node/change-waiters.ts";
import { FeatureLevels, type FeatureLevelsParts } from "../node/feature-levels.ts";
import { GrowthGate } from "../node/growth-gate.ts";
import { FollowerHealth } from "../node/health/follower-health.ts";
import { Handover } from "../node/health/handover.ts";
import { type DiskCondition, ServerHealth, type ServerHealthParts } from "../node/health/server-health.ts";
import { LeaseCapacity } from "../node/lease-capacity.ts";
import { LogTime } from "../node/log-time.ts";
import { MajorityClock } from "../node/majority-clock.ts";
import { Node, type NodeEvents } from "../node/node.ts";
import type { RaftHandlers } from "../node/peers/append-call.ts";
import { FailureDetector } from "../node/peers/failure-detector.ts";
import type { PeerEvents } from "../node/peers/peer.ts";
import { Peers } from "../node/peers/peers.ts";
import { Quota } from "../node/quota.ts";
import { ReadBarriers } from "../node/read-barriers.ts";
import { ReplicaCounter } from "../node/replica-counter.ts";
import { DiskReserve } from "../node/space/disk-reserve.ts";
import { DiskRoom, type DiskRoomParts } from "../node/space/disk-room.ts";
import { Stamper, type StamperParts } from "../node/stamper.ts";
import { startRaft } from "../node/start-raft.ts";
import { StateMemory } from "../node/state-memory.ts";
import { WriteQueue, type WriteQueueOptions } from "../node/write-queue.ts";
import { type FetchedSnapshot, type SnapshotEvents, SnapshotFetcher } from "../snapshots/fetcher.ts";
import { ClientSnapshots } from "../snapshots/for-clients.ts";
import { SnapshotInstaller } from "../snapshots/installer.ts";
import { SnapshotSource } from "../snapshots/source.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { StoreDamagedError, StoreUnreadableError } from "../store/format/errors.ts";
import { DiskWaits } from "./disk-waits.ts";
import { memberGauges } from "./member-gauges.ts";

export interface MemberOptions {
  readonly membership: Membership;
  readonly log: Log;
  readonly machine: StateMachine;
  readonly network: Network;
  readonly clock: Clock;
  readonly random: Random;
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
  /** Whether a silent member is suspected before the election timeout (ADR 41). Default: false. */
  readonly suspectsEarly?: boolean;
  readonly requestTimeoutMs: number;
  readonly limits: KvLimits;
  /** Returns the memory limit for the index of keys and their history. */
  readonly keyMemoryBytes: () => number;
  /** Returns the memory limit for leases, given the memory that keys and sessions leave. */
  readonly leaseMemoryBytes: (leftBytes: number) => number;
  /** The account that keys, leases and sessions are charged to. Default: none. */
  readonly memory?: MemoryAccount;
  /** Returns the memory that they may use together even if their share of the account is less. Default: 0. */
  readonly leastStateBytes?: () => number;
  /** Where to save copies of the key index. By default none are saved, and startup reads all records. */
  readonly images?: Pick<ImageKeeperParts, "disk" | "freeBytes" | "changesMin">;
  /** How much of the log is kept for members that lack it. A member that lacks more gets a snapshot. */
  readonly logRetainBytes: number;
  /** The size of the pieces in which snapshots are sent and received. Default: 1 MiB. */
  readonly snapshotPieceBytes?: number;
  /** Limits the work that reads of past revisions do at a time. The default suits a production server. */
  readonly searchPace?: SearchPace;
  /** Limits the connections that only wait for changes. Default: unlimited. */
  readonly watcherSlots?: WatcherSlots;
  /** The KV_ALARM_ flags that concern the server's certificates and resources. Default: none. */
  readonly portAlarms?: () => number;
  /** Reports whether the disk is hung or nearly full. By default, the disk is not monitored. */
  readonly disk?: DiskCondition;
  /** The disk's free space, and how much of it is kept for deletes. */
  readonly space: Pick<DiskRoomParts, "freeBytes" | "totalBytes" | "reserveBytes">;
  /** Returns the limit for changes that no checkpoint has written yet. */
  readonly backlogLimitBytes: () => number;
  /** The source of the server's monitoring reports. Default: none. */
  readonly reports?: Reports;
  /** Called with the duration of each checkpoint. */
  readonly onCheckpoint?: (ms: number) => void;
  /** See `ColdReads.onWait`. */
  readonly onDiskWait?: (change: number) => void;
  /** Called periodically while writes wait. */
  readonly onWriteWait?: WaitObserver;
  /** Called when leases have expired. */
  readonly onExpired?: HousekeeperParts["onExpired"];
  /** Called when the times of earlier changes have been corrected. */
  readonly onTimesCorrected?: StamperParts["onTimesCorrected"];
  /** The highest feature level that this server supports. Default: `FEATURE_LEVEL`. */
  readonly level?: number;
  /** The earlier release whose feature level this server reports. Default: none. */
  readonly hold?: FeatureLevelsParts["hold"];
  readonly onLevelRise?: FeatureLevelsParts["onRise"];
  readonly events: NodeEvents &
    SnapshotEvents &
    CheckEvents & {
      readonly onHealthChange: ServerHealthParts["onChange"];
      /** A server refuses to be in one cluster with this one. */
      onRefused(server: ServerId, message: string): void;
      /** Another server needs entries that the log no longer has, and gets the store up to this revision. */
      onSending(to: ServerId, revision: number): void;
      /** A membership change was committed. It may have removed this server. */
      onMembersChange(cluster: RaftCommittedConfiguration): void;
    };
}
const PIECE_BYTES = 1 << 20;

/** Creates and connects all components of a cluster member. No other class depends on all of them. */
export class Member implements KnownRights {
  readonly kv: KvHandlers;
  readonly raft: RaftHandlers;
  readonly levels: FeatureLevels;
  readonly health: ServerHealth;
  readonly leaseCapacity: LeaseCapacity;
  private readonly options: MemberOptions;
  private readonly core: Raft;
  private readonly peers: Peers;
  private readonly detector: FailureDetector;
  private readonly followers: FollowerHealth;
  private readonly handover: Handover;
  private readonly logTime: LogTime;
  private readonly stamper: Stamper;
  private readonly writes: WriteQueue;
  private readonly reads: ReadBarriers;
  private readonly replicas: ReplicaCounter;
  private readonly waiters: ChangeWaiters;
  private readonly memory: StateMemory;
  private readonly quota: Quota;
  private readonly room: DiskRoom;
  private readonly reserve: DiskReserve;
  private readonly housekeeper: Housekeeper;
  private readonly changes: MemberChanges;
  private readonly source: SnapshotSource;
  private readonly checkpointer: Checkpointer;
  private readonly images: ImageKeeper | undefined;
  private readonly snapshots: ClientSnapshots;
  private readonly fetcher: SnapshotFetcher;
  private readonly node: Node;
  private readonly installer: SnapshotInstaller;
  private readonly checks: SelfChecks;
  private readonly searches: Searches;
  private readonly late: LateReads;
  private readonly diskWaits: DiskWaits;
  /** The log index of the last configuration that was reported to `events.onMembersChange`. */
  private reportedIndex: number;

  constructor(options: MemberOptions) {
    this.options = options;
    const { membership, machine, network, clock, random, events } = options;
    const { requestTimeoutMs, electionTimeoutMs } = options;
    const { store } = machine;
    const { wake, failed: onFailure, pieceBytes } = this;
    const raft = startRaft(options);
    const peers = new Peers(membership, network, clock, this.peerEvents());
    this.logTime = new LogTime(clock);
    this.memory = this.makeStateMemory();
    this.leaseCapacity = this.makeLeaseCapacity();
    this.quota = new Quota(machine);
    this.room = new DiskRoom({ ...options.space, log: options.log, machine, clock });
    this.core = raft;
    this.peers = peers;
    this.detector = new FailureDetector({ ...options, raft, peers });
    const { level = FEATURE_LEVEL, hold, onLevelRise: onRise } = options;
    this.levels = new FeatureLevels({ raft, machine, membership, clock, wake, level, hold, onRise });
    this.stamper = this.makeStamper();
    this.searches = new Searches(store.cold, clock, requestTimeoutMs, options.searchPace);
    this.late = new LateReads({ cold: store.cold, clock, header: () => this.header, requestTimeoutMs });
    this.diskWaits = new DiskWaits(clock);
    store.cold.onWait = (change) => {
      this.diskWaits.add(change);
      options.onDiskWait?.(change);
    };
    this.health = this.makeHealth();
    this.followers = this.makeFollowerHealth();
    this.handover = this.makeHandover();
    this.writes = this.makeWriteQueue();
    const { memory, health, room, writes } = this;
    const self = membership.self.server;
    this.reserve = new DiskReserve({ self, raft, room, peers: peers.byServer, writes, store, clock });
    this.housekeeper = this.makeHousekeeper();
    this.reads = new ReadBarriers({ raft, peers, clock, wake, machine, requestTimeoutMs });
    this.replicas = new ReplicaCounter(() => raft.status(), clock);
    const { rangeBytes: answerBytes } = options.limits;
    this.waiters = new ChangeWaiters({ store, raft, health, clock, electionTimeoutMs, answerBytes });
    const successor = (): ServerId => this.handover.successor();
    this.changes = new MemberChanges({ raft, membership, peers, successor, clock, wake, electionTimeoutMs });
    const hasRoom = (): boolean => this.memory.hasRoomForCopy;
    this.source = new SnapshotSource({ raft, store, membership, clock, random, pieceBytes, hasRoom, events });
    const { images } = options;
    this.images = images && new ImageKeeper({ ...images, store, memory, clock });
    this.checkpointer = this.makeCheckpointer();
    this.snapshots = this.makeClientSnapshots();
    const install = async (snapshot: FetchedSnapshot): Promise<boolean> => {
      const isInstalled = await this.installer.install(snapshot);
      if (isInstalled) this.checks.scrubber.start();
      return isInstalled;
    };
    this.fetcher = new SnapshotFetcher({ raft, store, peers, clock, pieceBytes, install, events, onFailure });
    this.node = this.makeNode();
    this.installer = this.makeInstaller();
    this.checks = this.makeChecks();
    this.kv = this.makeKvService();
    this.raft = this.makeRaftService();
    this.reportedIndex = membership.cluster.index;
    membership.onChange = () => this.membersChanged();
    this.limitEntryCache();
  }

  /** Returns this server's wall clock, or the majority's if that overrules it. */
  timeOfDayMs(): number {
    return this.stamper.nowMs();
  }

  /** This server's Raft role and progress, for status output, metrics and tests. */
  get status(): RaftStatus {
    return this.node.status;
  }

  /** The permissions, as of the last entry that this server has applied. */
  get access(): Access {
    return this.options.machine.access;
  }

  get secrets(): MemberSecrets {
    const { machine, random } = this.options;
    return new MemberSecrets({ kv: this.kv, machine, reads: this.reads, random });
  }

  get gauges(): Gauges {
    const { writes, snapshots, leaseCapacity, heldKeys, late, diskWaits } = this;
    const keyLimitBytes = (): number => this.memory.keys.limitBytes;
    return memberGauges({
      ...this.options,
      keyLimitBytes,
      debt: this.checkpointer.reclaiming.debt,
      writes,
      snapshots,
      leaseCapacity,
      heldKeys,
      late,
      diskWaits,
    });
  }

  get peerAddresses(): string[] {
    return this.options.membership.peers.map(({ address }) => address);
  }

  /** The header that a response from this server would have now. */
  get header(): KvHeader {
    const { membership, machine } = this.options;
    return answerHeader({ membership, machine, raft: this.core });
  }

  /** The percentage of a snapshot that has arrived, or undefined if none is being received. */
  get snapshotPercent(): number | undefined {
    return this.fetcher.receivedPercent;
  }

  /** This server and all others that it accepts, including those whose removal is not committed yet. */
  get acceptedMembers(): readonly RaftServer[] {
    const { self, peers } = this.options.membership;
    return [self, ...peers];
  }

  /** Waits until this server has applied every write acknowledged so far. Returns false if that cannot be confirmed. */
  catchUp(): Promise<boolean> {
    return this.reads.pass();
  }

  start(): void {
    this.node.start();
    this.peers.keepConnected(() => this.status.leader === 0);
    this.checks.start();
  }

  /** Prepares to stop: hands over leadership, declines it from now on, and answers waiting watchers. */
  leave(): Promise<void> {
    this.waiters.stop();
    return this.node.leave(this.options.electionTimeoutMs);
  }

  /** Ends all activity, with a last checkpoint so that the next start is quick. */
  async stop(): Promise<void> {
    this.checks.stop();
    this.node.stop();
    this.levels.stop();
    this.peers.close();
    await this.fetcher.stop();
    await this.checkpointer.finish();
    await this.images?.stop();
    this.options.machine.store.cold.stop();
    await this.options.membership.secure();
  }

  private peerEvents(): PeerEvents {
    return {
      onResponse: (message) => this.node.receive(message),
      onLost: (server) => this.node.lost(server),
      onGone: (server) => this.node.gone(server),
      onRefused: (server, message) => this.options.events.onRefused(server, message),
    };
  }

  private membersChanged(): void {
    const { cluster } = this.options.membership;
    this.peers.follow();
    if (cluster.index === this.reportedIndex) return;
    this.reportedIndex = cluster.index;
    this.options.events.onMembersChange(cluster);
  }

  private readonly wake = (): void => this.node.wake();

  private readonly heldKeys = (): HeldKeys | undefined => this.checks.hashCheck.heldKeys;

  private readonly failed = (error: unknown): void => {
    this.node.stop();
    this.levels.stop();
    this.options.events.onFailure(error);
  };

  private get pieceBytes(): number {
    return this.options.snapshotPieceBytes ?? PIECE_BYTES;
  }

  private makeStateMemory(): StateMemory {
    const {
      machine,
      clock,
      memory: account,
      keyMemoryBytes: keyLimitBytes,
      leastStateBytes: leastBytes,
    } = this.options;
    const isCopied = (): boolean => this.snapshots.areOpen;
    return new StateMemory({
      machine,
      clock,
      account,
      keyLimitBytes,
      heldKeys: this.heldKeys,
      leastBytes,
      isCopied,
    });
  }

  /** While memory is short, the entries that only another server still needs are left to the disk. */
  private limitEntryCache(): void {
    const { memory: account, log, machine } = this.options;
    account?.onCheck(() => {
      if (account.isShort) log.evictThrough(machine.appliedIndex);
    });
  }

  private makeGrowthGate(): GrowthGate {
    const { membership, memory: account, clock } = this.options;
    const { memory: state, followers } = this;
    return new GrowthGate({ self: membership.self.server, state, followers, account, clock });
  }

  private makeLeaseCapacity(): LeaseCapacity {
    const { machine, leaseMemoryBytes } = this.options;
    return new LeaseCapacity({
      machine,
      limitBytes: () => leaseMemoryBytes(this.memory.forLeasesBytes),
    });
  }

  private makeStamper(): Stamper {
    const { core: raft, levels, wake } = this;
    const { machine, clock, onTimesCorrected } = this.options;
    const wallClock = new MajorityClock(clock, this.peers.byServer);
    return new Stamper({ raft, machine, levels, wallClock, clock, wake, onTimesCorrected });
  }

  private makeHousekeeper(): Housekeeper {
    const { core: raft, writes, levels, logTime, stamper, health, followers } = this;
    const { machine, clock, onExpired } = this.options;
    const needsMemory = (): boolean => health.needsCompaction || followers.needsCompaction;
    return new Housekeeper({
      raft,
      machine,
      writes,
      levels,
      logTime,
      stamper,
      needsMemory,
      clock,
      onExpired,
    });
  }

  private makeWriteQueue(): WriteQueue {
    const { core: raft, peers, wake, logTime, levels } = this;
    const { clock, requestTimeoutMs, machine, log } = this.options;
    // A transaction's first attempt always gets its results. The front limits how many of them are being read.
    const firsts = new Searches(machine.store.cold, clock, Number.POSITIVE_INFINITY, this.options.searchPace);
    const replay: WriteQueueOptions["replay"] = (argBytes, repeated, reader) =>
      answerFromHistory(machine, repeated.isFirst ? firsts : this.searches, argBytes, repeated, reader).catch(
        (error: unknown) => {
          if (error instanceof StoreDamagedError || error instanceof StoreUnreadableError) this.failed(error);
          else machine.onFault(error, "txn");
          return { status: repeated.status, ok: repeated.ok };
        },
      );
    return new WriteQueue({
      raft,
      peers,
      clock,
      wake,
      logTime,
      stamper: this.stamper,
      levels,
      health: this.health,
      followers: this.followers,
      log,
      replay,
      logDelay: () => this.node.logDelay,
      onWait: this.options.onWriteWait,
      requestTimeoutMs,
    });
  }

  private makeChecks(): SelfChecks {
    const { core: raft, checkpointer, housekeeper, logTime, failed: onFailure } = this;
    const isExcused = (): boolean => this.health.shortage !== null || this.fetcher.isRunning;
    const peers = this.peers.byServer;
    return new SelfChecks({
      ...this.options,
      raft,
      peers,
      checkpointer,
      housekeeper,
      logTime,
      isExcused,
      onFailure,
    });
  }

  private makeCheckpointer(): Checkpointer {
    const { core: raft, source, images, failed: onFailure } = this;
    const { log, machine, clock, membership, logRetainBytes, backlogLimitBytes } = this.options;
    const isBeingRead = (): boolean => this.snapshots.areOpen || !source.makeWay();
    const savedElsewhere = (): number => this.checks.hashCheck.savedRevision;
    const { onCheckpoint: onDone } = this.options;
    const lacksRoom = (): boolean => this.memory.isFull || this.room.isTight || this.health.shortage !== null;
    const keeping = { lacksRoom, onDone, logRetainBytes, source, images, savedElsewhere, isBeingRead };
    return new Checkpointer({
      raft,
      log,
      machine,
      clock,
      membership,
      backlogLimitBytes,
      room: this.room,
      ...keeping,
      readCount: () => this.late.count,
      wake: this.wake,
      closeIdleSnapshots: () => {
        source.closeIdle();
        this.snapshots.closeIdle();
      },
      onFailure,
    });
  }

  private makeClientSnapshots(): ClientSnapshots {
    const { checkpointer, pieceBytes } = this;
    const { machine, clock, random, requestTimeoutMs } = this.options;
    return new ClientSnapshots({
      machine,
      checkpointer,
      clock,
      random,
      pieceBytes,
      hasRoom: () => this.memory.hasRoomForCopy,
      hasRoomForAnother: () => this.memory.hasRoomForAnotherCopy,
      requestTimeoutMs,
    });
  }

  private makeHealth(): ServerHealth {
    const { log, machine, disk, backlogLimitBytes, electionTimeoutMs, events } = this.options;
    return new ServerHealth({
      raft: this.core,
      log,
      machine,
      memory: this.memory,
      isReclaiming: () => !machine.store.isClean || this.checkpointer.reclaiming.hasWork,
      peers: this.peers,
      disk,
      room: this.room,
      storeShortage: () => this.checkpointer.shortage ?? this.fetcher.shortage,
      isFetchingSnapshot: () => this.fetcher.isRunning,
      backlogLimitBytes,
      historyRoomBytes: () => this.checkpointer.reclaiming.writableBytes,
      electionTimeoutMs,
      onChange: events.onHealthChange,
    });
  }

  private makeFollowerHealth(): FollowerHealth {
    const { clock, events } = this.options;
    const peers = this.peers.byServer;
    return new FollowerHealth({ raft: this.core, peers, clock, warn: (message) => events.onLag(message) });
  }

  private makeHandover(): Handover {
    const { membership, machine, clock, electionTimeoutMs, events } = this.options;
    return new Handover({
      self: membership.self.server,
      raft: this.core,
      health: this.health,
      followers: this.followers,
      peers: this.peers,
      preferredLeaders: () => machine.settings.preferredLeaders,
      clock,
      electionTimeoutMs,
      onHandOver: (to, cause) => events.onHandOver(to, cause),
    });
  }

  private makeNode(): Node {
    return new Node({
      health: this.health,
      followers: this.followers,
      room: this.room,
      reserve: this.reserve,
      handover: this.handover,
      raft: this.core,
      log: this.options.log,
      machine: this.options.machine,
      writes: this.writes,
      reads: this.reads,
      replicas: this.replicas,
      waiters: this.waiters,
      membership: this.options.membership,
      changes: this.changes,
      checkpointer: this.checkpointer,
      snapshots: this.fetcher,
      housekeeper: this.housekeeper,
      logTime: this.logTime,
      stamper: this.stamper,
      levels: this.levels,
      peers: this.peers,
      detector: this.detector,
      clock: this.options.clock,
      events: this.options.events,
    });
  }

  private makeInstaller(): SnapshotInstaller {
    const { core: raft, checkpointer, node, pieceBytes } = this;
    const { log, machine, membership, clock } = this.options;
    return new SnapshotInstaller({ raft, log, machine, membership, checkpointer, node, clock, pieceBytes });
  }

  private makeKvService(): KvHandlers {
    const { machine, membership, clock, limits, requestTimeoutMs } = this.options;
    return kvHandlers({
      raft: this.core,
      machine,
      membership,
      writes: this.writes,
      reads: this.reads,
      replicas: this.replicas,
      waiters: this.waiters,
      random: this.options.random,
      watcherSlots: this.options.watcherSlots ?? new WatcherSlots(Number.POSITIVE_INFINITY),
      changes: this.changes,
      peers: this.peers,
      detector: this.detector,
      levels: this.levels,
      memory: this.memory.keys,
      growth: this.makeGrowthGate(),
      quota: this.quota,
      leaseCapacity: this.leaseCapacity,
      reserve: this.reserve,
      housekeeper: this.housekeeper,
      reports: this.options.reports,
      searches: this.searches,
      late: this.late,
      stamper: this.stamper,
      checks: this.checks,
      followers: this.followers,
      snapshots: this.snapshots,
      health: this.health,
      portAlarms: this.options.portAlarms,
      clock,
      limits,
      requestTimeoutMs,
    });
  }

  private makeRaftService(): RaftHandlers {
    return raftHandlers({
      membership: this.options.membership,
      raft: this.core,
      node: this.node,
      reads: this.reads,
      kv: this.kv,
      peers: this.peers,
      health: this.health,
      room: this.room,
      log: this.options.log,
      snapshots: this.source,
      machine: this.options.machine,
      hashCheck: this.checks.hashCheck,
      changes: this.changes,
      clock: this.options.clock,
      version: this.levels.ownVersion,
    });
  }
}
