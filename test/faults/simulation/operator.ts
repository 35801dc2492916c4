import { errnoOf } from "../../../src/base/system-error.ts";
import { RaftStanding } from "../../../src/kv/gen/raft.ts";
import { LogDamagedError } from "../../../src/kv/native/log/errors.ts";
import { toServerError } from "../../../src/kv/native/process/to-server-error.ts";
import type { ServerId } from "../../../src/raft/index.ts";
import { majorityOf } from "../../../src/raft/quorum.ts";
import type { SimulatedCluster } from "../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../support/simulated/server.ts";
import type { Change } from "./configuration-witness.ts";
import type { ConsensusWitness } from "./consensus-witness.ts";
import type { Dice } from "./dice.ts";
import type { Sightings } from "./sightings.ts";
import type { Violations } from "./violations.ts";

const LOOK_EVERY_MS = 50;
const DOWN_MAX_MS = 2_500;
/** Faults of a disk that an operator may expect a server to end with. */
const DISK_ERRNOS: ReadonlySet<string | undefined> = new Set(["EIO", "ENOSPC"]);

export interface OperatorParts {
  readonly cluster: SimulatedCluster;
  readonly consensus: ConsensusWitness;
  readonly violations: Violations;
  readonly sightings: Sightings;
  readonly dice: Dice;
}

/**
 * Does what `docs/operations/cluster.md` asks of an operator: starts servers again that are down, and leaves those off
 * that may not come back. Knows what was done to each disk, and so which server had a reason to end.
 */
export class Operator {
  /** Makes no pause between the end of a server and its next start. */
  isHasty = false;
  /** A server that starts is killed within so long; 0: it is not. */
  killStartWithinMs = 0;
  private readonly parts: OperatorParts;
  /** Servers that may not come back under their ids, and those whose disks have other bytes than were written. */
  private readonly retired = new Set<SimulatedServer>();
  private readonly damaged = new Set<SimulatedServer>();
  private readonly replaced = new Set<SimulatedServer>();
  /** Servers that have lost the end of their logs, and do not vote until they have caught up. */
  private readonly forgetful = new Map<SimulatedServer, { readonly readmissions: number }>();
  private readonly failing = new Set<SimulatedServer>();
  private readonly keptOff = new Set<SimulatedServer>();
  private readonly stopping = new Set<SimulatedServer>();
  private readonly startedAgain = new Set<SimulatedServer>();
  private readonly startsAtMs = new Map<SimulatedServer, number>();

  constructor(parts: OperatorParts) {
    this.parts = parts;
    this.look();
  }

  /** Members that are to serve, whether they run or not. */
  get inService(): SimulatedServer[] {
    const { cluster, consensus } = this.parts;
    const { members } = consensus.configurations.latest;
    // Who is being added is there only when the answer has come.
    const known = members.filter(({ server }) => server <= cluster.servers.length);
    return known.map(({ server }) => cluster.server(server)).filter((server) => !this.isLost(server));
  }

  /** No member is lost for good and still to be removed. */
  get isComplete(): boolean {
    return this.inService.length === this.parts.consensus.configurations.latest.members.length;
  }

  /** Members that are to vote, and have not caught up yet. */
  get joining(): SimulatedServer[] {
    const { members } = this.parts.consensus.configurations.latest;
    return this.inService.filter(({ id }) =>
      members.some(({ server, standing }) => server === id && standing === RaftStanding.RAFT_JOINING),
    );
  }

  /** Members that were removed, could hear of it, and have not ended yet. */
  get unaware(): SimulatedServer[] {
    const { cluster } = this.parts;
    return cluster.servers.filter(
      (server) =>
        !server.isRemoved && !this.isLost(server) && !this.isMember(server) && this.canBeTold(server),
    );
  }

  /** By the latest configuration, and by any that may still come into force. */
  get hasMajority(): boolean {
    return this.possible.every(({ voters }) => this.isMajority(voters, (server) => this.mayVote(server)));
  }

  /** Whatever the configuration comes to be, it has no majority any more. */
  get isBeyondRepair(): boolean {
    return this.possible.every(({ voters }) => !this.isMajority(voters, (server) => this.mayVote(server)));
  }

  /** A majority will be left when this server, too, has lost what was on its disks. */
  maySpare(server: SimulatedServer): boolean {
    return this.possible.every(({ voters }) =>
      this.isMajority(voters, (one) => one !== server && !this.isBad(one)),
    );
  }

  /** Those who are left will have a majority among themselves. */
  mayLeave(server: SimulatedServer): boolean {
    return this.possible.every(({ voters }) => {
      const left = voters.filter((id) => id !== server.id);
      return left.length > 0 && this.isMajority(left, (one) => !this.isBad(one));
    });
  }

  /** No disk holds anything else than was written there. */
  get isUndamaged(): boolean {
    return this.damaged.size === 0;
  }

  /** Its content can be trusted. */
  isWhole(server: SimulatedServer): boolean {
    return !this.isBad(server);
  }

  expectDiskFailure(server: SimulatedServer): void {
    this.failing.add(server);
  }

  expectDamage(server: SimulatedServer): void {
    this.damaged.add(server);
    this.parts.consensus.loses(server);
  }

  /** The newest records of its log are gone. Whatever it has forgotten, it is of use again when it has caught up. */
  expectReadmission(server: SimulatedServer): void {
    this.forgetful.set(server, { readmissions: server.readmissions });
    this.parts.consensus.loses(server);
  }

  /** Founders that forget that others have come since could be a majority of those that they know. */
  mayReplaceDisks(server: SimulatedServer): boolean {
    const isFounder = ({ join }: SimulatedServer): boolean => join.length === 0;
    const founders = this.parts.cluster.servers.filter(isFounder);
    const forgetful = founders.filter((one) => one === server || this.replaced.has(one));
    return this.maySpare(server) && forgetful.length < majorityOf(founders.length);
  }

  /** The server comes back with new disks under its old id, which it must not. */
  replaceDisks(server: SimulatedServer): void {
    this.crash(server, "power");
    server.loseDisks();
    this.replaced.add(server);
    this.parts.consensus.loses(server);
  }

  /** The server is gone for good, with its disks. Another one is to take its place. */
  giveUp(server: SimulatedServer): void {
    this.crash(server, "power");
    server.loseDisks();
    this.parts.consensus.loses(server);
    this.retire(server);
  }

  isMember(server: SimulatedServer): boolean {
    return this.parts.consensus.configurations.latest.members.some((member) => member.server === server.id);
  }

  /** Kills a process, however far it has come. */
  crash(server: SimulatedServer, kind: "power" | "process"): void {
    if (!server.hasProcess) return;
    const { sightings, consensus } = this.parts;
    if (!server.isUp) sightings.saw("a server crashes while it starts");
    if (this.stopping.has(server)) sightings.saw("a server crashes while it stops");
    if (server.isTakingSnapshot) sightings.saw("a server crashes while it takes in a snapshot");
    server.crash(kind);
    if (kind === "power") consensus.checkDurable();
  }

  stop(server: SimulatedServer): void {
    if (this.stopping.has(server)) return;
    this.stopping.add(server);
    server
      .stop()
      .catch((error: unknown) => this.judge(server, error))
      .finally(() => this.stopping.delete(server));
  }

  /** Does not start the server again before the function is called that this returns, and at once then. */
  keepOff(server: SimulatedServer): () => void {
    this.keptOff.add(server);
    return () => {
      if (this.keptOff.delete(server)) this.startsAtMs.set(server, this.parts.cluster.clock.nowMs);
    };
  }

  /** Starts the server without a pause when its process has ended. */
  startSoon(server: SimulatedServer): void {
    this.startsAtMs.set(server, this.parts.cluster.clock.nowMs);
  }

  isStopping(server: SimulatedServer): boolean {
    return this.stopping.has(server);
  }

  /** Switches servers off that came back with new disks: the others have told that they refuse them. */
  removeReplaced(): void {
    for (const server of this.replaced) {
      if (server.refusals.some((text) => text.includes("another data directory")))
        this.parts.sightings.saw("a server with a new disk is refused under its old id");
      this.retire(server);
      if (server.hasProcess) server.crash("process");
    }
  }

  private get possible(): readonly Change[] {
    const { cluster, consensus } = this.parts;
    return consensus.configurations.possible((id) => !this.isLost(cluster.server(id)));
  }

  private isMajority(voters: readonly ServerId[], counts: (server: SimulatedServer) => boolean): boolean {
    const { cluster } = this.parts;
    return voters.filter((id) => counts(cluster.server(id))).length >= majorityOf(voters.length);
  }

  /** It will not come back with what it had. */
  private isLost(server: SimulatedServer): boolean {
    return this.retired.has(server) || this.replaced.has(server);
  }

  /** Who has forgotten something needs a majority of others first. */
  private mayVote(server: SimulatedServer): boolean {
    const isReadmitted = server.readmissions > (this.forgetful.get(server)?.readmissions ?? -1);
    return !this.isLost(server) && isReadmitted;
  }

  private isBad(server: SimulatedServer): boolean {
    return this.isLost(server) || this.damaged.has(server) || this.forgetful.has(server);
  }

  /** Somebody whom it knows is a member still. */
  private canBeTold(server: SimulatedServer): boolean {
    const known = server.isUp ? server.membership.peers : server.askedToReadmit;
    return known?.some((peer) => this.isMember(this.parts.cluster.server(peer.server))) ?? true;
  }

  private noticeReadmission(server: SimulatedServer): void {
    const { consensus, sightings } = this.parts;
    const seat = consensus.configurations.latest.members.find((member) => member.server === server.id);
    if (seat?.standing === RaftStanding.RAFT_JOINING) return;
    this.forgetful.delete(server);
    if (seat !== undefined) sightings.saw("a server that lost the end of its log votes again");
  }

  private retire(server: SimulatedServer): void {
    this.retired.add(server);
  }

  private look(): void {
    const { cluster } = this.parts;
    for (const server of cluster.servers) {
      if (this.forgetful.has(server) && server.isUp) this.noticeReadmission(server);
      const { failure } = server;
      server.failure = undefined;
      if (failure !== undefined) this.judge(server, failure);
      if (server.isRemoved && !this.startedAgain.has(server)) this.startOnceMore(server);
      const isToRun = !this.retired.has(server) && !this.keptOff.has(server) && !server.isRemoved;
      if (!server.hasProcess && isToRun) this.considerStart(server);
    }
    cluster.clock.after(LOOK_EVERY_MS, () => this.look());
  }

  /** As a service manager does with whatever ends. */
  private startOnceMore(server: SimulatedServer): void {
    this.startedAgain.add(server);
    server.isRemoved = false;
  }

  private considerStart(server: SimulatedServer): void {
    const { cluster, dice } = this.parts;
    const { nowMs } = cluster.clock;
    const atMs = this.startsAtMs.get(server) ?? nowMs + dice.fraction(0, DOWN_MAX_MS);
    this.startsAtMs.set(server, atMs);
    if (atMs > nowMs && !this.isHasty) return;
    this.startsAtMs.delete(server);
    if (server.join.length > 0) server.join = this.othersThan(server);
    server.start(cluster.peersOf(server)).catch((error: unknown) => this.judge(server, error));
    if (this.killStartWithinMs === 0) return;
    cluster.clock.after(dice.fraction(0, this.killStartWithinMs), () => {
      if (!server.isUp) this.crash(server, dice.pick(["power", "process"]));
    });
    this.killStartWithinMs = 0;
  }

  /** Whom a server that was added is to ask: all members of now. */
  private othersThan(server: SimulatedServer): readonly string[] {
    const others = this.inService.filter((other) => other !== server).map(({ address }) => address);
    return others.length > 0 ? others : server.join;
  }

  /** Whether a server had a reason to end. */
  private judge(server: SimulatedServer, error: unknown): void {
    const { sightings, violations } = this.parts;
    const { code, message } = toServerError(error, server.directory.path);
    if (code === "DAMAGED" && this.damaged.has(server)) {
      const isLog = error instanceof LogDamagedError;
      sightings.saw(isLog ? "a damaged log is refused" : "a damaged store is refused");
      this.retire(server);
    } else if (code === "DAMAGED" && this.forgetful.has(server)) {
      // By what it has heard of the members, there are not enough others.
      this.retire(server);
    } else if (code === "DISK_FAILED" && this.failing.has(server) && DISK_ERRNOS.has(errnoOf(error))) {
      sightings.saw("a server ends, since its disk failed");
    } else if (code === "REMOVED" && !this.isMember(server)) {
      sightings.saw("a removed server is started again, and refuses");
      server.isRemoved = true;
    } else if (code === "DISAGREEMENT" && !this.isMember(server)) {
      sightings.saw("a server is removed before it has joined");
      server.isRemoved = true;
    } else if (code === "DISAGREEMENT" && this.replaced.has(server)) {
      this.retire(server);
    } else {
      violations.add(`server ${server.id} ends without a reason: ${code}: ${message}`);
    }
  }
}
