/**
 * This folder manages the life cycle of a server process. It locks and opens the data directory, restores backups,
 * forms or joins a cluster, and assembles the member's components. Start reading at `KvServer.start`, and continue with
 * `data-directory.ts` and `member.ts`.
 *
 * Tested in `test/kv/native/process/server-stop.test.ts` and `test/system/e2e/start-refusals.test.ts`.
 */

import { resolve } from "node:path";
import { closing } from "../../../base/closing.ts";
import { RpcServer } from "../../../oncrpc/index.ts";
import type { RpcService } from "../../../oncrpc/procedure.ts";
import type { OnEvent } from "../../events/events.ts";
import type { Awaited } from "../../events/phrases.ts";
import { ClientPort, type PortOptions } from "../../front/client-port.ts";
import { following } from "../../front/guard.ts";
import { realClock, realRandom } from "../../front/real-ports.ts";
import type { KvStorage } from "../../gen/kv.ts";
import {
  RAFT_MEMBERS_MAX,
  type RaftCommittedConfiguration,
  type RaftHelloArgs,
  type RaftHelloRes,
} from "../../gen/raft.ts";
import type { KvHandlers } from "../../protocol/handlers.ts";
import { DEFAULT_ADMINS } from "../../protocol/model/first-rules.ts";
import type { LevelHold } from "../../protocol/releases.ts";
import { forServers } from "../handlers/peer-guard.ts";
import { unformedKvHandlers, unformedRaftHandlers } from "../handlers/unformed.ts";
import { introduce, introduceAbsentee } from "../members/agreement.ts";
import { hasLeft } from "../members/cluster.ts";
import { type Approach, ClusterSearch } from "../members/cluster-search.ts";
import { type DirectoryIdentity, saveIdentity } from "../members/identity.ts";
import { Membership } from "../members/membership.ts";
import { memberAt } from "../members/own-member.ts";
import { Readmission, settleReadmission } from "../members/readmission.ts";
import { raftService } from "../node/peers/append-call.ts";
import { DEFAULT_SEGMENT_BYTES, LOG_GROWTH } from "../policy.ts";
import { type ApproachOptions, approachOf, requireNotAlone } from "./approach.ts";
import { endingOnDamage } from "./connection-errors.ts";
import {
  closeDataDirectory,
  type DataDirectory,
  type DataDirectoryOptions,
  openDataDirectory,
} from "./data-directory.ts";
import { dataHoldings } from "./data-holdings.ts";
import { DiskWatchdog } from "./disk-watchdog.ts";
import { reportingOtherCluster, requireNoFormerCluster } from "./former-cluster.ts";
import { watchForLackOfFiles } from "./lack-of-files.ts";
import { leap } from "./leaping.ts";
import { Member } from "./member.ts";
import { MEMBER_POLICY } from "./member-options.ts";
import { followDefaultKeyBytes } from "./memory-limits.ts";
import { storageReport, wrongAddressText } from "./storage-report.ts";
import { toServerError } from "./to-server-error.ts";

export interface KvServerOptions extends DataDirectoryOptions, ApproachOptions, PortOptions {
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
  /** Whether a silent member is suspected before the election timeout. */
  readonly suspectsEarly: boolean;
  /** How much of the log is kept for servers that lack it. A server that lacks more gets a snapshot. */
  readonly logRetainBytes: number;
  /** Memory for keys and their history. Default: half of what the machine, or the container, has. */
  readonly keyMemoryBytes?: number;
  /** The disk space that is kept for deletes, or 0 for none. By default, it depends on the number of keys. */
  readonly diskReserveBytes?: number;
  /** The earlier release with which the cluster's data must stay compatible. */
  readonly hold?: LevelHold;
  /** Whether to check first that no cluster has a member at this address (see `former-cluster.ts`). Default: false. */
  readonly checksForFormerCluster?: boolean;
  readonly onEvent: OnEvent;
}

/** A server: its data directory, its port, and its part in a cluster once there is one. */
export class KvServer {
  readonly port: ClientPort;
  private readonly defaultKeyBytes: () => number;
  private readonly options: KvServerOptions;
  private readonly watchdog: DiskWatchdog;
  /** Why the cluster has not admitted this server, as of the last attempt; empty if no reason is known. */
  private obstacle = "";
  private opened!: DataDirectory;
  private isOpen = false;
  private identity!: DirectoryIdentity;
  private search: Pick<ClusterSearch, "stop"> | null = null;
  private member: Member | null = null;
  /** The service that handles calls from other servers. It is replaced when this server joins its cluster. */
  private raft: RpcService = raftService(unformedRaftHandlers((args) => this.hello(args)));
  /** The addresses of other servers that were started with this one's id. */
  private readonly sameIdAddresses = new Set<string>();
  private stopping: Promise<void> | null = null;
  /** Resolves when the pending update of the data directory, such as saving a new cluster's identity, is on disk. */
  private saving: Promise<void> = Promise.resolve();

  /**
   * Opens the data directory and starts listening. Further progress is reported through `onEvent`.
   * @throws KvServerError, CertificateError
   */
  static async start(options: KvServerOptions): Promise<KvServer> {
    const server = new KvServer(options);
    try {
      if (options.checksForFormerCluster)
        await requireNoFormerCluster(server.port, options, (handlers) => {
          server.raft = raftService(handlers);
        });
      await server.open(options, () => server.requirePort());
      await server.begin();
    } catch (error) {
      await server.close();
      throw toServerError(error, options.dataDir);
    }
    return server;
  }

  private constructor(options: KvServerOptions) {
    this.options = options;
    this.watchdog = new DiskWatchdog(realClock, options.onEvent);
    const raft = following(() => this.raft);
    this.port = new ClientPort(
      { ...options, onEvent: endingOnDamage(options.onEvent) },
      {
        engine: "native",
        dataFiles: Math.ceil(options.logRetainBytes / DEFAULT_SEGMENT_BYTES) * LOG_GROWTH,
        forServers: [
          forServers(
            raft,
            () => this.member?.acceptedMembers ?? [],
            (shown) => this.port.certificates?.isRevoked(shown) === true,
          ),
        ],
      },
    );
    this.defaultKeyBytes = followDefaultKeyBytes(this.port.memory);
  }

  /** Hands leadership over, answers the calls in flight, brings everything to disk and ends. */
  stop(): Promise<void> {
    this.stopping ??= this.shutDown();
    return this.stopping;
  }

  /** @throws RpcTransportError `LISTEN_FAILED` when the server will not be able to listen */
  private async requirePort(): Promise<void> {
    if (this.port.address !== undefined) return;
    const { host, port } = this.options;
    await using probe = closing(new RpcServer({ services: [] }));
    await probe.listen({ host, port });
  }

  private async open(options: DataDirectoryOptions, requireStart: () => Promise<void>): Promise<void> {
    const { onLogSync } = this.port.observation.meters;
    this.opened = await openDataDirectory({ ...options, onLogSync, watchdog: this.watchdog }, requireStart);
    this.isOpen = true;
    this.identity = this.opened.identity;
    const { server, cluster } = this.identity;
    if (options.isIdAutomatic && (options.isAdded || (cluster !== null && !hasLeft(cluster, server))))
      options.onEvent({ kind: "identified", server });
    this.raft = raftService(unformedRaftHandlers((args) => this.hello(args)));
    this.serve(unformedKvHandlers(server, options.advertise, cluster !== null, this.port.monitor));
  }

  private async closeData(): Promise<void> {
    if (!this.isOpen) return;
    this.isOpen = false;
    await closeDataDirectory(this.opened);
  }

  /** Erases the data directory, and reopens it with the id under which the cluster has added this address. */
  private async reopenAs(id: number): Promise<void> {
    this.port.serve({
      kv: unformedKvHandlers(id, this.options.advertise, true, this.port.monitor),
      rights: null,
    });
    await this.closeData();
    await this.open({ ...this.options, id, isAdded: true, acceptLoss: false }, async () => {});
  }

  private readonly keyMemoryBytes = (): number => this.options.keyMemoryBytes ?? this.defaultKeyBytes();

  private serve(kv: KvHandlers): void {
    const holdings = dataHoldings(
      this.opened,
      this.keyMemoryBytes,
      () => this.member?.snapshotPercent,
      this.watchdog,
      this.options.hold?.release,
    );
    const storage = (): KvStorage => storageReport(this.identity, this.opened.log, this.obstacle);
    this.port.serve({
      kv,
      rights: this.member,
      clock: this.member,
      secrets: this.member?.secrets,
      gauges: this.member?.gauges,
      holdings,
      storage,
    });
  }

  /** Responds to RAFT_HELLO with this server's identity, while the server is not an active member of a cluster. */
  private hello({ self }: RaftHelloArgs): RaftHelloRes {
    const { options, sameIdAddresses } = this;
    const { server, incarnation, address, beganWith } = this.opened.identity;
    const introduction = introduce({ server, incarnation, address }, options.peers.addresses, beganWith);
    const { cluster } = this.identity;
    if (cluster !== null) return introduceAbsentee(introduction, cluster, self);
    const hasSameId = !options.isIdAutomatic && self.server === server && self.incarnation !== incarnation;
    if (hasSameId && !sameIdAddresses.has(self.address) && sameIdAddresses.size < RAFT_MEMBERS_MAX) {
      sameIdAddresses.add(self.address);
      options.onEvent({ kind: "sharedId", server, address: self.address });
    }
    return introduction;
  }

  private async begin(): Promise<void> {
    const { options, identity, port } = this;
    this.reportRecovery();
    requireNotAlone(options, identity);
    const approach = approachOf(this.options, this.identity);
    await port.listen();
    options.onEvent({
      kind: "dataDirectory",
      path: resolve(options.dataDir),
      isNew: identity.cluster === null,
    });
    if (identity.cluster !== null && !options.isIdAutomatic) this.comparePeers(identity.cluster);
    const starting =
      identity.former === undefined || approach?.kind === "seek"
        ? this.startMembership(approach)
        : this.seekReadmission();
    starting.catch((error: unknown) => options.onEvent({ kind: "failed", error }));
  }

  private reportRecovery(): void {
    const { restore, acceptLoss = false, onEvent } = this.options;
    const { log, machine, beganAnew, hasLostEnd } = this.opened;
    const { tornBytes } = log.recovered;
    const isRestored = restore !== undefined && this.identity.cluster === null;
    if (isRestored && this.identity.mustLeap === undefined)
      onEvent({ kind: "restored", revision: machine.revision });
    if (!isRestored && beganAnew === "snapshot")
      onEvent({ kind: "snapshotCompleted", index: machine.appliedIndex });
    if (hasLostEnd) onEvent({ kind: "lostTail", index: log.lastIndex, isAccepted: acceptLoss });
    else if (tornBytes > 0) onEvent({ kind: "tornTail", bytes: tornBytes });
  }

  private async startMembership(approach: Approach | null): Promise<void> {
    const { cluster } = this.identity;
    if (approach !== null) return this.enter(approach);
    this.saving = this.leapIfRestored(cluster!);
    await this.saving;
    if (this.stopping !== null) return;
    this.options.onEvent({ kind: "rejoined", cluster: cluster! });
    this.join(cluster!);
  }

  private async leapIfRestored(cluster: RaftCommittedConfiguration): Promise<void> {
    const { mustLeap, ...identity } = this.identity;
    if (mustLeap === undefined) return;
    await leap(this.opened, cluster);
    this.identity = identity;
    await this.save(cluster);
    this.options.onEvent({ kind: "restored", revision: this.opened.machine.revision });
  }

  /** Asks the cluster to readmit this server after it has lost the end of its log, and then starts normally. */
  private async seekReadmission(): Promise<void> {
    const { identity, port, options, opened } = this;
    const { cluster, former } = identity;
    const known = cluster!.members.map(({ address }) => address);
    const members = [...new Set([...known, ...(options.join ?? [])])].filter(
      (address) => address !== identity.address && address !== options.advertise,
    );
    options.onEvent({ kind: "returning", addresses: members });
    const returning = { ...identity, cluster: cluster!, former: former! };
    const { onEvent } = options;
    const parts = { identity: returning, members, network: port.network, clock: realClock, onEvent };
    const readmission = new Readmission(parts);
    this.search = readmission;
    const found = await readmission.run();
    if (found === null || this.stopping !== null) return;
    this.saving = settleReadmission(opened, identity, found).then((settled) => {
      this.identity = settled;
    });
    await this.saving;
    if (this.stopping === null) await this.startMembership(approachOf(this.options, this.identity));
  }

  /** Finds the cluster, by asking others if need be, and takes part in it. */
  private async enter(approach: Approach): Promise<void> {
    const { onEvent, advertise: address } = this.options;
    const before = this.identity;
    const { server, incarnation } = before;
    const isForming = approach.kind !== "join";
    const search = new ClusterSearch({
      self: { server, incarnation, address },
      dataDir: resolve(this.options.dataDir),
      beganWith: before.beganWith,
      approach,
      network: this.port.network,
      clock: realClock,
      onWaiting: (awaited) => this.reportWaiting(isForming, awaited),
      onExcluded: (message) => {
        this.obstacle = message;
        const isRestoring = before.cluster === null && before.beganWith !== undefined;
        onEvent({ kind: "excluded", message, isRestoring });
      },
    });
    this.search = search;
    const found = await search.run();
    if (found === null || this.stopping !== null) return;
    const own = approach.kind === "seek" ? memberAt(found, address)! : undefined;
    if (own?.incarnation === 0) {
      this.saving = this.reopenAs(own.server);
      await this.saving;
      const members = found.members.map((member) => member.address).filter((other) => other !== address);
      return this.stopping === null ? this.enter({ kind: "join", members, clusterId: found.id }) : undefined;
    }
    if (own !== undefined) onEvent({ kind: "identified", server: own.server });
    // Use the newer configuration. The responding server's may be older than this server's.
    const cluster = before.cluster !== null && before.cluster.index > found.index ? before.cluster : found;
    const firstAdmins = this.firstAdminsOf(cluster);
    this.identity = {
      ...before,
      server: own?.server ?? server,
      address,
      ...(firstAdmins && { firstAdmins }),
    };
    this.saving = this.save(cluster).then(() => this.leapIfRestored(cluster));
    await this.saving;
    if (this.stopping !== null) return;
    onEvent({ kind: isForming ? "formed" : before.cluster === null ? "joined" : "rejoined", cluster });
    this.join(cluster);
  }

  /** Returns the cluster's first administrators, if this server is founding it now with an empty store. */
  private firstAdminsOf(found: RaftCommittedConfiguration): readonly string[] | undefined {
    const { cluster, beganWith } = this.identity;
    const { admins } = this.options;
    if (cluster !== null || beganWith !== undefined || found.index > 0) return undefined;
    return admins === "default" ? DEFAULT_ADMINS : admins;
  }

  private reportWaiting(isForming: boolean, awaited: readonly Awaited[]): void {
    const { onEvent, advertise } = this.options;
    onEvent({ kind: isForming ? "waiting" : "asking", awaited });
    const hasMoved = this.identity.cluster !== null && this.identity.address !== advertise;
    this.obstacle = hasMoved ? wrongAddressText(this.identity, advertise) : "";
    // Warn about the changed address only after a call to a member has failed. Until then, the cluster may well know
    // the new address.
    if (hasMoved && awaited.some(({ reason }) => reason !== undefined))
      onEvent({ kind: "finding", message: this.obstacle });
  }

  private join(cluster: RaftCommittedConfiguration): void {
    this.obstacle = "";
    const { options, opened, port } = this;
    const { log, machine, disk } = opened;
    const membership = new Membership(this.identity, cluster, (changed, versions) =>
      this.save(changed, versions),
    );
    this.member = new Member({
      ...options,
      membership,
      log,
      machine,
      clock: realClock,
      random: realRandom,
      disk: {
        directory: disk,
        space: () => disk.space(),
        isHung: () => this.watchdog.isHung,
        lacksFiles: watchForLackOfFiles(realClock),
      },
      port,
      keyMemoryBytes: this.keyMemoryBytes,
      diskReserveBytes: options.diskReserveBytes,
      hold: options.hold,
      firstAdmins: this.identity.firstAdmins,
      namedAdmins: options.admins === "default" ? undefined : options.admins,
      hasTls: options.certs !== undefined,
      policy: MEMBER_POLICY,
    });
    this.serve(this.member.kv);
    this.raft = raftService(reportingOtherCluster(this.member.raft, membership, options.onEvent));
    this.member.start();
  }

  private save(cluster: RaftCommittedConfiguration, versions = this.identity.versions ?? {}): Promise<void> {
    return saveIdentity(this.watchdog.watchDisk(this.opened.disk), { ...this.identity, cluster, versions });
  }

  private comparePeers(cluster: RaftCommittedConfiguration): void {
    const { peers, advertise } = this.options;
    const given = peers.addresses;
    const known = cluster.members.map((member) => member.address).filter((address) => address !== advertise);
    if (given.length === 0 || [...given].sort().join() === [...known].sort().join()) return;
    this.options.onEvent({ kind: "peersDiffer", addresses: known });
  }

  private async shutDown(): Promise<void> {
    this.search?.stop();
    await this.member?.leave();
    await this.close();
  }

  private async close(): Promise<void> {
    await this.port.close();
    await this.member?.stop();
    // Wait for a pending update of the data directory. Ignore its error here, because `enter` reports it.
    await this.saving.catch(() => undefined);
    await this.closeData();
    this.watchdog.stop();
  }
}
