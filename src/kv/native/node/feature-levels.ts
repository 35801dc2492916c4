import { SOFTWARE } from "../../../base/version.ts";
import { EntryKind, type Raft } from "../../../raft/index.ts";
import { encodeXdr, uint32Codec } from "../../../xdr/index.ts";
import type { OnEvent } from "../../events/events.ts";
import type { RaisingRequest, RiseCause } from "../../events/phrases.ts";
import { RaftStanding, type RaftVersionOk } from "../../gen/raft.ts";
import type { Clock } from "../../platform/ports.ts";
import { KvServerError } from "../../platform/server-error.ts";
import { sleep } from "../../platform/sleep.ts";
import { STAMP_LEVEL } from "../../protocol/feature-level.ts";
import { HOLD_MARK } from "../../protocol/frozen-texts.ts";
import type { LevelHold } from "../../protocol/releases.ts";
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
  /** Makes this server report only the level of an earlier release. */
  readonly hold: LevelHold | undefined;
  readonly onEvent: OnEvent;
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
  private readonly causes = new Map<number, RiseCause>();
  private reportedLevel: number;
  private isStopped = false;

  constructor(parts: FeatureLevelsParts) {
    this.parts = parts;
    this.reportedLevel = parts.machine.featureLevel;
  }

  /** What this server tells the others about itself. */
  get ownVersion(): RaftVersionOk {
    const { level, hold } = this.parts;
    if (hold === undefined) return { software: SOFTWARE, level };
    return { software: `${SOFTWARE}${HOLD_MARK}${hold.release}`, level: Math.min(level, hold.level) };
  }

  /**
   * Call it whenever the cluster's feature level may have changed.
   * @throws KvServerError if that is higher than this server supports
   */
  requireKnown(): void {
    const { machine, level, onEvent } = this.parts;
    const { featureLevel } = machine;
    if (featureLevel > level) {
      const problem = `the cluster is at feature level ${featureLevel}, but ${SOFTWARE} supports only level ${level}`;
      throw new KvServerError("DISAGREEMENT", `${problem}: start a newer version with this directory`);
    }
    const isNewCluster = featureLevel === STAMP_LEVEL && !machine.hasTime;
    if (featureLevel > this.reportedLevel && !isNewCluster) {
      onEvent({ kind: "levelRose", level: featureLevel, cause: this.causes.get(featureLevel) });
      this.checkHold();
    }
    this.reportedLevel = featureLevel;
  }

  /** Warns if the level is already higher than the release in `--compatible-with` supports. */
  checkHold(): void {
    const { hold, onEvent } = this.parts;
    if (hold !== undefined && this.reached > hold.level)
      onEvent({ kind: "holdTooLate", level: this.reached, release: hold.release });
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
    const { older, unknown } = this.membersBelow(level);
    return older.length + unknown.length > 0;
  }

  /** Returns a message that explains why the cluster cannot rise to `level`, or undefined if no reason is known. */
  obstacleTo(level: number): string | undefined {
    const { older, held, unknown } = this.membersBelow(level);
    if (held.length > 0)
      return `${[...held, ...older].join(", ")}: this feature would prevent a downgrade; to use it, run all servers without that flag`;
    if (older.length > 0) return `${[...older, ...unknown].join(", ")}: upgrade all servers first`;
    if (unknown.length > 0) return `${unknown.join(", ")}: start or remove the servers that are down`;
    return undefined;
  }

  /** Describes a member whose `--compatible-with` keeps the cluster below `level`, if there is one. */
  holdAgainst(level: number): string | undefined {
    return this.membersBelow(level).held[0];
  }

  /** Whether a member is known not to support `level`. */
  hasOlderMember(level: number): boolean {
    return this.membersBelow(level).older.length > 0;
  }

  /** Describes the members that do not support `level`, those that are told not to, and those whose version is unknown. */
  private membersBelow(level: number): Readonly<Record<"older" | "held" | "unknown", string[]>> {
    const { raft, membership } = this.parts;
    // A follower checks only the leader's version, because the leader may know versions that the follower does not.
    const asked =
      raft.role === "leader"
        ? membership.members
        : membership.members.filter(({ server }) => server === raft.leader);
    const older: string[] = [];
    const held: string[] = [];
    const unknown: string[] = [];
    for (const { server, address, standing } of asked) {
      // Ignore the version of a server that was added but never started. It is treated as joining after the level has
      // risen.
      if (standing !== RaftStanding.RAFT_VOTER && membership.incarnationOf(server) === 0) continue;
      const isSelf = server === membership.self.server;
      const version = isSelf ? this.ownVersion : membership.versionOf(server);
      if (version === undefined) unknown.push(`server ${server} (${address}) has not reported its version`);
      else if (version.level < level)
        (version.software.includes(HOLD_MARK) ? held : older).push(
          `server ${server} (${address}) runs ${version.software}`,
        );
    }
    return { older, held, unknown };
  }

  /**
   * Raises the cluster's feature level to `level`. Only the leader can do this.
   * @returns the reason why that is impossible, or undefined once the level is reached, leadership is lost or the
   *   server stops
   */
  reach(level: number, cause?: RiseCause): Promise<string | undefined> {
    const asked =
      this.reaching.get(level) ?? this.propose(level, cause).finally(() => this.reaching.delete(level));
    this.reaching.set(level, asked);
    return asked;
  }

  /**
   * Like `reach`, for a client's write. Every level above `STAMP_LEVEL` includes the recording of times and authors,
   * which only the operator may turn on in a cluster that has had a write.
   * @returns the reason to refuse the write, or undefined if it should be tried again
   */
  async reachForWrite(level: number, request?: RaisingRequest): Promise<string | undefined> {
    const { raft, machine, clock } = this.parts;
    if (level > STAMP_LEVEL) {
      // A new leader knows the cluster's level only once it has applied an entry of its own term.
      while (machine.appliedTerm !== raft.term) {
        if (raft.role !== "leader" || this.isStopped) return undefined;
        await sleep(clock, LEVEL_POLL_MS);
      }
      if (machine.featureLevel < STAMP_LEVEL && machine.hasTime) return NEEDS_STAMPS;
    }
    await this.reach(level, request);
    return undefined;
  }

  /** Ends the attempts in progress. A stopped server keeps its role and applies nothing, so they would never end. */
  stop(): void {
    this.isStopped = true;
  }

  private async propose(level: number, cause: RiseCause | undefined): Promise<string | undefined> {
    const { raft, machine, clock, wake } = this.parts;
    let proposedIn = 0;
    while (machine.featureLevel < level && raft.role === "leader" && !this.isStopped) {
      const obstacle = this.obstacleTo(level);
      if (obstacle !== undefined) return obstacle;
      if (proposedIn !== raft.term) {
        const result = raft.propose([encodeXdr(uint32Codec, level)], EntryKind.LEVEL);
        if (result.outcome === "accepted") proposedIn = result.term;
        if (cause !== undefined) this.causes.set(level, cause);
        wake();
      }
      await sleep(clock, LEVEL_POLL_MS);
    }
    return undefined;
  }
}
