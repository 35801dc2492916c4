import type { LogIndex, Raft, ServerId } from "../../../../raft/index.ts";
import type { Clock } from "../../../platform/ports.ts";
import type { Peers } from "./peers.ts";

const CHECK_MS = 1_000;
const ALARM_AFTER_CHECKS = 10;

export interface FollowerHealthParts {
  readonly raft: Pick<Raft, "status">;
  readonly peers: Pick<Peers, "isReachable" | "isOneWay">;
  readonly clock: Clock;
  readonly isFull: (server: ServerId) => boolean;
  readonly warn: (message: string) => void;
}

/**
 * The leader's view of the other voters. A working connection does not prove that entries arrive, so a voter is judged
 * by how long it takes to store committed entries, whatever the cause of a delay.
 */
export class FollowerHealth {
  private readonly parts: FollowerHealthParts;
  /** For each reachable voter, the commit indexes of recent checks that it had not reached, oldest first. */
  private goals = new Map<ServerId, LogIndex[]>();
  private nextCheckMs = 0;

  constructor(parts: FollowerHealthParts) {
    this.parts = parts;
  }

  /** Whether a voter responds, but still lacks an entry that was committed many checks ago. */
  get isAnyLagging(): boolean {
    const { role, matchIndex } = this.parts.raft.status();
    if (role !== "leader") return false;
    return [...this.goals].some(
      ([server, goals]) => isOverdue(goals) && (matchIndex.get(server) ?? 0) < goals[0]!,
    );
  }

  /** Whether a server votes, keeps up with the log, has disk space, and is connected in both directions. */
  canLead(server: ServerId): boolean {
    const { peers, isFull } = this.parts;
    const keepsUp = this.goals.get(server)?.length === 1;
    return keepsUp && peers.isReachable(server) && !peers.isOneWay(server) && !isFull(server);
  }

  check(): void {
    const { raft, peers, clock, warn } = this.parts;
    if (clock.nowMs() < this.nextCheckMs) return;
    this.nextCheckMs = clock.nowMs() + CHECK_MS;
    const { id, role, voters, matchIndex, commitIndex } = raft.status();
    const previous = this.goals;
    this.goals = new Map();
    if (role !== "leader") return;
    for (const server of voters) {
      if (server === id || !peers.isReachable(server)) continue;
      const before = previous.get(server) ?? [];
      const missed = before.filter((index) => index > (matchIndex.get(server) ?? 0));
      const goals = [...missed.slice(-ALARM_AFTER_CHECKS), commitIndex];
      this.goals.set(server, goals);
      if (isOverdue(goals) && !isOverdue(before))
        warn(
          `server ${server} responds, but does not keep up with the log; check its disk and the network to it`,
        );
    }
  }
}

function isOverdue(goals: readonly LogIndex[]): boolean {
  return goals.length > ALARM_AFTER_CHECKS;
}
