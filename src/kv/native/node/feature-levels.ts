import { SOFTWARE } from "../../../base/version.ts";
import { EntryKind, type Raft } from "../../../raft/index.ts";
import { encodeXdr, uint32Codec } from "../../../xdr/index.ts";
import { RaftStanding } from "../../gen/raft.ts";
import type { Clock } from "../../platform/ports.ts";
import { KvServerError } from "../../platform/server-error.ts";
import { sleep } from "../../platform/sleep.ts";
import { STAMP_LEVEL } from "../../protocol/feature-level.ts";
import type { Membership } from "../members/membership.ts";
import type { StateMachine } from "../state/state-machine.ts";

export interface FeatureLevelsParts {
  readonly raft: Pick<Raft, "role" | "leader" | "term" | "propose">;
  readonly machine: Pick<StateMachine, "featureLevel" | "appliedTerm" | "hasTime">;
  readonly membership: Pick<Membership, "members" | "self" | "incarnationOf" | "versionOf">;
  readonly clock: Clock;
  /** Wakes the main loop, so that proposed entries are written and sent. */
  readonly wake: () => void;
  /** The highest feature level that this server supports. */
  readonly level: number;
}

/** The polling interval while waiting for a new feature level to be applied. */
const LEVEL_POLL_MS = 10;

const NEEDS_STAMPS =
  "this feature needs a cluster that records the time and author of changes; once all servers are upgraded, turn that on with kv_client settings time-and-author=on";

/**
 * Enables new features only when every member supports them, see `kv/protocol/feature-level.ts`.
 *
 * Members exchange their levels on each new connection (RAFT_VERSION). The leader then appends an entry, after which
 * the new level applies on every server. No request before that entry can prevent a downgrade.
 */
export class FeatureLevels {
  private readonly parts: FeatureLevelsParts;
  /** The attempts in progress to raise the feature level, by target level. */
  private readonly reaching = new Map<number, Promise<string | undefined>>();
  private isStopped = false;

  constructor(parts: FeatureLevelsParts) {
    this.parts = parts;
  }

  /** @throws KvServerError if the cluster's feature level is higher than this server supports */
  requireKnown(): void {
    const { machine, level } = this.parts;
    if (machine.featureLevel <= level) return;
    const problem = `the cluster is at feature level ${machine.featureLevel}, but ${SOFTWARE} supports only level ${level}`;
    throw new KvServerError("DISAGREEMENT", `${problem}: start a newer version with this directory`);
  }

  /** The cluster's current feature level, which determines the commands that the log may contain. */
  get reached(): number {
    return this.parts.machine.featureLevel;
  }

  /** Whether the cluster is kept below this server's feature level by a member whose version is older or unknown. */
  get isWaiting(): boolean {
    const { machine, level } = this.parts;
    if (machine.featureLevel >= level) return false;
    // Most clusters stay at the level of a new cluster. A member that is merely down holds nothing back there.
    if (machine.featureLevel >= STAMP_LEVEL) return this.hasOlderMember(level);
    return this.obstacleTo(level) !== undefined;
  }

  /** Returns a message that explains why the cluster cannot rise to `level`, or undefined if no reason is known. */
  obstacleTo(level: number): string | undefined {
    const { older, unknown } = this.membersBelow(level);
    if (older.length > 0) return `${[...older, ...unknown].join(", ")}: upgrade all servers first`;
    if (unknown.length > 0) return `${unknown.join(", ")}: start or remove the servers that are down`;
    return undefined;
  }

  /** Whether a member is known not to support `level`. */
  hasOlderMember(level: number): boolean {
    return this.membersBelow(level).older.length > 0;
  }

  /** Describes the members that do not support `level`, and those whose version is unknown. */
  private membersBelow(level: number): { readonly older: string[]; readonly unknown: string[] } {
    const { raft, membership, level: own } = this.parts;
    // A follower checks only the leader's version, because the leader may know versions that the follower does not.
    const asked =
      raft.role === "leader"
        ? membership.members
        : membership.members.filter(({ server }) => server === raft.leader);
    const older: string[] = [];
    const unknown: string[] = [];
    for (const { server, address, standing } of asked) {
      // Ignore the version of a server that was added but never started. It is treated as joining after the level has
      // risen.
      if (standing !== RaftStanding.RAFT_VOTER && membership.incarnationOf(server) === 0) continue;
      const isSelf = server === membership.self.server;
      const version = isSelf ? { software: SOFTWARE, level: own } : membership.versionOf(server);
      if (version === undefined) unknown.push(`server ${server} (${address}) has not reported its version`);
      else if (version.level < level) older.push(`server ${server} (${address}) runs ${version.software}`);
    }
    return { older, unknown };
  }

  /**
   * Raises the cluster's feature level to `level`. Only the leader can do this.
   * @returns the reason why that is impossible, or undefined once the level is reached, leadership is lost or the
   *   server stops
   */
  reach(level: number): Promise<string | undefined> {
    const asked = this.reaching.get(level) ?? this.propose(level).finally(() => this.reaching.delete(level));
    this.reaching.set(level, asked);
    return asked;
  }

  /**
   * Like `reach`, for a client's write. Every level above `STAMP_LEVEL` includes the recording of times and authors,
   * which only the operator may turn on in a cluster that has had a write.
   * @returns the reason to refuse the write, or undefined if it should be tried again
   */
  async reachForWrite(level: number): Promise<string | undefined> {
    const { raft, machine, clock } = this.parts;
    if (level > STAMP_LEVEL) {
      // A new leader knows the cluster's level only once it has applied an entry of its own term.
      while (machine.appliedTerm !== raft.term) {
        if (raft.role !== "leader" || this.isStopped) return undefined;
        await sleep(clock, LEVEL_POLL_MS);
      }
      if (machine.featureLevel < STAMP_LEVEL && machine.hasTime) return NEEDS_STAMPS;
    }
    await this.reach(level);
    return undefined;
  }

  /** Ends the attempts in progress. A stopped server keeps its role and applies nothing, so they would never end. */
  stop(): void {
    this.isStopped = true;
  }

  private async propose(level: number): Promise<string | undefined> {
    const { raft, machine, clock, wake } = this.parts;
    let proposedIn = 0;
    while (machine.featureLevel < level && raft.role === "leader" && !this.isStopped) {
      const obstacle = this.obstacleTo(level);
      if (obstacle !== undefined) return obstacle;
      if (proposedIn !== raft.term) {
        const result = raft.propose([encodeXdr(uint32Codec, level)], EntryKind.LEVEL);
        if (result.outcome === "accepted") proposedIn = result.term;
        wake();
      }
      await sleep(clock, LEVEL_POLL_MS);
    }
    return undefined;
  }
}
