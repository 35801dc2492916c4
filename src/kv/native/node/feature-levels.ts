import { SOFTWARE } from "../../../base/version.ts";
import { EntryKind, type Raft } from "../../../raft/index.ts";
import { encodeXdr, uint32Codec } from "../../../xdr/index.ts";
import { RaftStanding } from "../../gen/raft.ts";
import type { Clock } from "../../platform/ports.ts";
import { KvServerError } from "../../platform/server-error.ts";
import type { Membership } from "../members/membership.ts";
import type { StateMachine } from "../state/state-machine.ts";

export interface FeatureLevelsParts {
  readonly raft: Pick<Raft, "role" | "leader" | "term" | "propose">;
  readonly machine: Pick<StateMachine, "featureLevel">;
  readonly membership: Pick<Membership, "members" | "self" | "incarnationOf" | "versionOf">;
  readonly clock: Clock;
  /** Asks for a turn in which what was proposed is written and sent. */
  readonly wake: () => void;
  /** What this server understands. */
  readonly level: number;
}

/** How often to check whether the cluster has come to the level. */
const LOOK_MS = 10;

/**
 * Enables new features only when every member supports them, see `feature-level.ts`.
 *
 * Members exchange their levels on each new connection (RAFT_VERSION). The leader then appends an entry,
 * after which the new level applies on every server. No request before that entry can prevent a downgrade.
 */
export class FeatureLevels {
  private readonly parts: FeatureLevelsParts;
  /** By the level that is wanted. */
  private readonly reaching = new Map<number, Promise<string | undefined>>();

  constructor(parts: FeatureLevelsParts) {
    this.parts = parts;
  }

  /** @throws KvServerError when the cluster has gone on to what this server does not understand */
  requireKnown(): void {
    const { machine, level } = this.parts;
    if (machine.featureLevel <= level) return;
    const problem = `the cluster is at feature level ${machine.featureLevel}, but ${SOFTWARE} supports only level ${level}`;
    throw new KvServerError("DISAGREEMENT", `${problem}: start a newer version with this directory`);
  }

  /** What the log may hold by now. */
  get reached(): number {
    return this.parts.machine.featureLevel;
  }

  /**
   * Something that this server understands is not used yet, since a member does not, or has not said that it
   * does.
   */
  get isWaiting(): boolean {
    const { machine, level } = this.parts;
    return machine.featureLevel < level && this.obstacleTo(level) !== undefined;
  }

  /**
   * Why the cluster cannot go to `level`, in one line for people; undefined: this server knows of no reason.
   */
  obstacleTo(level: number): string | undefined {
    const { raft, membership, level: own } = this.parts;
    // The leader may have met members that this server has not.
    const asked =
      raft.role === "leader"
        ? membership.members
        : membership.members.filter(({ server }) => server === raft.leader);
    const older: string[] = [];
    const unknown: string[] = [];
    for (const { server, address, standing } of asked) {
      // A server that was added but has never started is like one that joins after the level has risen.
      if (standing !== RaftStanding.RAFT_VOTER && membership.incarnationOf(server) === 0) continue;
      const isSelf = server === membership.self.server;
      const version = isSelf ? { software: SOFTWARE, level: own } : membership.versionOf(server);
      if (version === undefined) unknown.push(`server ${server} (${address}) has not reported its version`);
      else if (version.level < level) older.push(`server ${server} (${address}) runs ${version.software}`);
    }
    if (older.length > 0) return `${[...older, ...unknown].join(", ")}: upgrade all servers first`;
    if (unknown.length > 0) return `${unknown.join(", ")}: start or remove the servers that are down`;
    return undefined;
  }

  /**
   * Brings the cluster to `level`; only a leader can.
   * @returns undefined when it is there, or this server does not lead any more; else what stands against it
   */
  reach(level: number): Promise<string | undefined> {
    const asked = this.reaching.get(level) ?? this.propose(level).finally(() => this.reaching.delete(level));
    this.reaching.set(level, asked);
    return asked;
  }

  private async propose(level: number): Promise<string | undefined> {
    const { raft, machine, clock, wake } = this.parts;
    let proposedIn = 0;
    while (machine.featureLevel < level && raft.role === "leader") {
      const obstacle = this.obstacleTo(level);
      if (obstacle !== undefined) return obstacle;
      if (proposedIn !== raft.term) {
        const result = raft.propose([encodeXdr(uint32Codec, level)], EntryKind.LEVEL);
        if (result.outcome === "accepted") proposedIn = result.term;
        wake();
      }
      await new Promise<void>((resolve) => {
        clock.after(LOOK_MS, resolve);
      });
    }
    return undefined;
  }
}
