import { RAFT_HELLO, RAFT_VERSION } from "../../src/kv/gen/raft.ts";
import { TICK_MS } from "../../src/kv/native/policy.ts";
import type { Member } from "../../src/kv/native/process/member.ts";
import { SYNC_WAIT_TIMEOUTS } from "../../src/raft/config.ts";
import { majorityOf } from "../../src/raft/quorum.ts";
import type { SimulatedCluster } from "./simulated/cluster.ts";
import type { SimulatedServer } from "./simulated/server.ts";

/** Between two looks. */
const LOOK_EVERY_MS = 50;
/**
 * A leader looks for its majority, and at its disk, once an election time-out, and what is new at one look counts at the
 * next. Its clock may be slow by a quarter.
 */
const NOTICED_AFTER_TIMEOUTS = 2.5;
/** The wait for a first response and the next quorum check, on the slowest clock. */
const FIRST_RESPONSE_TIMEOUTS = 1.25 * (SYNC_WAIT_TIMEOUTS + 1);
/** A leader whose disk stands still tries to hand over for one more timeout before it resigns. */
const HANDOVER_TIMEOUTS = 1.25;
/** A leader asks for the voters' health once a second, and the previous request may take as long to fail. */
const HEALTH_KNOWN_MS = 2_000;
/** A leader acts on its own health every 100 ms. */
const HEALTH_NOTICED_MS = 300;
/** For answers that were on their way when the last of a majority was cut off. */
const ON_THEIR_WAY_MS = 400;
/** Whatever was in the way before has had its consequences by then. */
const SETTLED_AFTER_TIMEOUTS = 2;
/**
 * One that a server was about to enter when it was cut off, and those that it entered between two looks: leaders that are
 * stopped hand over to one another within some milliseconds.
 */
const TERMS_ALONE = 4;
/** A disk that takes longer for an operation, and a network that does for a message, may be in the way of a leader. */
const QUICK_MS = 10;
/** A server answers when what it was sent is on its disk: with more entries than this ahead that may be too late. */
const BACKLOG_MAX = 3;

/** What was seen of a server, in its present process. */
interface Sight {
  /** Its commit index at the last look while it was the leader. */
  commitIndex?: number;
  /** When it was last seen to hear a majority, or not to run. */
  heardMs: number;
  /** The term that it was last seen to lead, and since when. */
  led?: { readonly term: number; readonly sinceMs: number };
  /** What its disk has not come to since `lackedMs`, though it is committed. */
  lackedIndex: number;
  lackedMs: number;
}

/** A leader with nothing in its way. */
interface Reign {
  readonly sinceMs: number;
  readonly leader: SimulatedServer;
  readonly term: number;
  /** Who ran all the time: who starts may bring a higher term along. */
  readonly nodes: readonly Member[];
}

/**
 * Watches who leads a simulated cluster, as somebody who sees all servers and the network between them
 * (checklist 14 to 16):
 *
 *  - a leader that hears no majority steps down, and so does one whose disk stands still while others have what it lacks
 *  - a leader that cannot store writes tries to hand over if the other voters are well
 *  - who hears no majority does not enter term after term
 *  - a leader that hears a majority, with nothing wrong between them, stays
 */
export class LeadershipWatch {
  private readonly cluster: SimulatedCluster;
  private readonly electionTimeoutMs: number;
  private readonly sights = new Map<SimulatedServer, Sight>();
  /** The highest term of all servers that were seen to hear a majority, or to lead. */
  private heardTerm = 0;
  /** With which servers that were started began to stand for election. */
  private readonly firstTerms = new Set<number>();
  private reign: Reign | undefined;
  /** The highest term whose leader has asked another server to take over: that may come to it at any time. */
  private handedOverTerm = 0;
  /** The time by which the leader of `term` must have tried to hand over, unless conditions change. */
  private duty = { term: 0, dueMs: 0 };

  /** Watches from now on, for as long as the clock of the cluster goes, and tells its witness what is wrong. */
  constructor(cluster: SimulatedCluster, electionTimeoutMs: number) {
    this.cluster = cluster;
    this.electionTimeoutMs = electionTimeoutMs;
    // It may be over before the next look, and have cost the leader its place.
    cluster.network.onParted = () => this.lookAtReign();
    this.look();
  }

  /** The leader of `term` has asked another server to take over. */
  handsOver(term: number): void {
    this.handedOverTerm = Math.max(this.handedOverTerm, term);
  }

  /** A server has been started, and will enter this term before others. */
  begins(firstTerm: number): void {
    this.firstTerms.add(firstTerm);
  }

  private look(): void {
    const { servers, clock } = this.cluster;
    for (const server of servers) {
      const sight = this.sights.get(server) ?? { heardMs: 0, lackedIndex: 0, lackedMs: 0 };
      this.sights.set(server, sight);
      // Who stops does nothing more about its role; a disk that hangs may keep the process there for long.
      if (server.isUp && !server.isPaused && !server.isLeaving) this.lookAt(server, sight);
      else Object.assign(sight, { heardMs: clock.nowMs, lackedIndex: 0 });
    }
    this.lookAtReign();
    this.lookAtHandover();
    clock.after(LOOK_EVERY_MS, () => this.look());
  }

  private lookAt(server: SimulatedServer, sight: Sight): void {
    const { nowMs } = this.cluster.clock;
    const { role, term, commitIndex, voters, matchIndex } = server.node.status;
    const hearsMajority = this.hearsMajority(server, () => true);
    if (hearsMajority) sight.heardMs = nowMs;
    // Who leads has been elected, though it may have lost its majority since.
    if (hearsMajority || role === "leader") {
      this.heardTerm = Math.max(this.heardTerm, term);
    } else {
      const knownTerm = Math.max(this.heardTerm, ...[...this.firstTerms].filter((first) => first <= term));
      if (term > knownTerm + TERMS_ALONE)
        this.complain(`server ${server.id} entered term ${term} alone, after ${knownTerm}`);
    }
    if (server.log.durableIndex >= sight.lackedIndex || role !== "leader") {
      sight.lackedIndex = commitIndex;
      sight.lackedMs = nowMs;
    }
    // Votes that were held up on their way may come when no majority is heard any more.
    if (role !== "leader") {
      sight.heardMs = nowMs;
      return;
    }
    // Delayed responses can arrive although no round trip is possible. A commit shows that they have.
    if (commitIndex > (sight.commitIndex ?? commitIndex)) sight.heardMs = nowMs;
    sight.commitIndex = commitIndex;
    const timeoutMs = this.electionTimeoutMs + 2 * server.raft["state"].roundTripTicks * TICK_MS;
    const patienceMs = NOTICED_AFTER_TIMEOUTS * timeoutMs + 2 * LOOK_EVERY_MS;
    if (sight.led?.term !== term) sight.led = { term, sinceMs: nowMs };
    // A new leader waits longer for a voter's first response, because the voter has to sync the term first.
    const awaitsFirstResponse =
      voters.some((voter) => voter !== server.id && matchIndex.get(voter) === 0) &&
      nowMs - sight.led.sinceMs <= FIRST_RESPONSE_TIMEOUTS * timeoutMs;
    if (!awaitsFirstResponse && nowMs - sight.heardMs > patienceMs + ON_THEIR_WAY_MS)
      this.complain(`server ${server.id} still leads, though it has heard no majority for long`);
    if (nowMs - sight.lackedMs > patienceMs + HANDOVER_TIMEOUTS * timeoutMs)
      this.complain(`server ${server.id} still leads, though its disk has stood still for long`);
  }

  /** Whoever has led for a while with nothing in its way, and has nothing in its way now, is to lead still. */
  private lookAtReign(): void {
    const { running, leader, clock } = this.cluster;
    const nodes = running.map(({ node }) => node);
    const before = this.reign;
    this.reign = undefined;
    const isToStay = before !== undefined && before.term > this.handedOverTerm;
    const isSettled =
      isToStay && clock.nowMs - before.sinceMs > SETTLED_AFTER_TIMEOUTS * this.electionTimeoutMs;
    // Somebody may have been about to stand for election before it heard of this leader.
    const isContested = isToStay && !isSettled && nodes.some(({ status }) => status.term > before.term);
    const goesOn =
      isToStay && !isContested && isSame(nodes, before.nodes) && this.isUnhindered(before.leader);
    if (goesOn && (before.leader !== leader || before.term !== leader.node.status.term)) {
      if (isSettled)
        this.complain(`server ${before.leader.id} was deposed in term ${before.term}, for no reason`);
    } else if (goesOn) {
      this.reign = before;
    }
    if (this.reign !== undefined || leader === undefined || !this.isUnhindered(leader)) return;
    const { term } = leader.node.status;
    if (term <= this.handedOverTerm) return;
    // A paused candidate may have pre-votes waiting, with which it enters a later term when it resumes.
    if (running.some(({ isPaused, raft }) => isPaused && raft.role === "candidate")) return;
    if (nodes.every(({ status }) => status.term <= term))
      this.reign = { sinceMs: clock.nowMs, leader, term, nodes };
  }

  private lookAtHandover(): void {
    const { leader, clock } = this.cluster;
    const term = leader?.raft.term ?? 0;
    if (leader === undefined || term !== this.duty.term || !this.couldHandOver(leader))
      this.duty = { term, dueMs: clock.nowMs + HEALTH_KNOWN_MS };
    else if (!lacksSpace(leader))
      this.duty.dueMs = Math.max(this.duty.dueMs, clock.nowMs + HEALTH_NOTICED_MS);
    else if (clock.nowMs > this.duty.dueMs && term > this.handedOverTerm)
      this.complain(`server ${leader.id} does not hand over, though it lacks space and others are fit`);
  }

  private couldHandOver(leader: SimulatedServer): boolean {
    const { maxDelayMs, lostShare } = this.cluster.network.weather;
    const { configuration, successors } = leader.raft;
    if (leader.isPaused || leader.isLeaving) return false;
    if (maxDelayMs > QUICK_MS || lostShare > 0 || configuration.voters.length === 1) return false;
    const isSuccessor = (other: SimulatedServer): boolean =>
      successors.includes(other.id) &&
      this.answers(leader, other) &&
      other.node.health.current.state === "fit";
    return this.hearsMajority(leader, isSuccessor);
  }

  private isUnhindered(server: SimulatedServer): boolean {
    const { maxDelayMs, lostShare } = this.cluster.network.weather;
    const isCalm = maxDelayMs <= QUICK_MS && lostShare === 0;
    const isThere = server.isUp && !server.isPaused;
    return (
      isThere &&
      isCalm &&
      isWell(server) &&
      this.hearsMajority(server, (other) => this.answers(server, other))
    );
  }

  /** Nothing keeps `other` from answering `server`: it also was met on this connection, before which it is sent nothing. */
  private answers(server: SimulatedServer, other: SimulatedServer): boolean {
    const { network } = this.cluster;
    if (network.isImpaired(server.address, other.address)) return false;
    // The handshake ends with RAFT_VERSION, which can have been lost too.
    const isMet = server.node["peers"].isReachable(other.id);
    if (!isMet && network.awaits(server.address, other.address, RAFT_VERSION)) return false;
    return isWell(other) && !network.awaits(server.address, other.address, RAFT_HELLO);
  }

  /**
   * By the configuration that the server itself goes by.
   * @param counts  which of the others are of interest
   */
  private hearsMajority(server: SimulatedServer, counts: (other: SimulatedServer) => boolean): boolean {
    const { network } = this.cluster;
    const voters = server.raft.configuration.voters.map((id) => this.cluster.server(id));
    const heard = voters.filter(
      (other) =>
        other === server ||
        (other.isUp &&
          !other.isPaused &&
          !other.hasNewDisks &&
          counts(other) &&
          !network.isCut(server.address, other.address) &&
          !network.isStalled(server.address, other.address) &&
          !network.isCut(other.address, server.address)),
    );
    return heard.length >= majorityOf(voters.length);
  }

  private complain(violation: string): void {
    const { witness, clock } = this.cluster;
    witness.violations.push(`${violation} (at ${Math.round(clock.nowMs)} ms)`);
  }
}

function lacksSpace({ log, node }: SimulatedServer): boolean {
  return log.full || node["memory"].isBlocked;
}

function isWell({ isLeaving, diskDelayMs, logDisk, volumeBytes, log }: SimulatedServer): boolean {
  const isQuick = diskDelayMs <= QUICK_MS && log.lastIndex - log.durableIndex <= BACKLOG_MAX;
  return !isLeaving && isQuick && Math.min(logDisk.capacityBytes, volumeBytes) === Number.POSITIVE_INFINITY;
}

function isSame<T>(some: readonly T[], others: readonly T[]): boolean {
  return some.length === others.length && some.every((one, at) => one === others[at]);
}
