import { residentBytes } from "../../../base/resident-memory.ts";
import { SOFTWARE } from "../../../base/version.ts";
import type { Raft, Role } from "../../../raft/index.ts";
import {
  KV_ALARM_HISTORY_KEPT,
  KV_ALARM_HISTORY_SHORT,
  KV_ALARM_HISTORY_WAITS,
  KV_ALARM_OLDER_MEMBER,
  KV_ALARM_QUOTA_FULL,
  KV_ALARM_SESSIONS_FULL,
  KV_ALARM_VOTER_LAGS,
  KvRole,
  type KvSeat,
  type KvServerStatus,
} from "../../gen/kv.ts";
import type { Membership } from "../members/membership.ts";
import type { Housekeeper } from "../node/background/housekeeper.ts";
import type { SelfChecks } from "../node/background/self-checks.ts";
import type { FeatureLevels } from "../node/feature-levels.ts";
import type { FollowerHealth } from "../node/health/follower-health.ts";
import type { ServerHealth } from "../node/health/server-health.ts";
import type { FailureDetector } from "../node/peers/failure-detector.ts";
import type { Peers } from "../node/peers/peers.ts";
import type { Quota } from "../node/quota.ts";
import { keepsAllUnasked } from "../state/limits.ts";
import { type HistoryReachParts, isHistoryShort } from "./history-reach.ts";

export interface ServerStatusParts extends HistoryReachParts {
  readonly raft: Pick<Raft, "status">;
  readonly membership: Membership;
  readonly detector: Pick<FailureDetector, "suspects">;
  readonly peers: Pick<Peers, "isReachable">;
  readonly levels: Pick<FeatureLevels, "isWaiting">;
  readonly quota: Pick<Quota, "isFull">;
  readonly housekeeper: Pick<Housekeeper, "isHeldUp">;
  readonly checks: Pick<SelfChecks, "alarms">;
  readonly followers: Pick<FollowerHealth, "isAnyLagging" | "of">;
  readonly health: Pick<ServerHealth, "alarms">;
  /** Returns the alarm bits for TLS certificates and for resources. Default: none. */
  readonly portAlarms?: (() => number) | undefined;
}

const KV_ROLES: Readonly<Record<Role, KvRole>> = {
  follower: KvRole.KV_FOLLOWER,
  candidate: KvRole.KV_CANDIDATE,
  leader: KvRole.KV_LEADER,
};

/** Returns this server's status, without contacting other servers. */
export function serverStatus(parts: ServerStatusParts): KvServerStatus {
  const { machine } = parts;
  const { role, leader, lastIndex, commitIndex } = parts.raft.status();
  return {
    software: SOFTWARE,
    role: KV_ROLES[role],
    leader,
    lastIndex,
    commitIndex,
    appliedIndex: machine.appliedIndex,
    keys: machine.store.keyCount,
    storeHash: machine.store.hash,
    sessions: machine.sessions.size,
    memoryBytes: residentBytes(),
    alarms: alarms(parts),
    members: seats(parts),
  };
}

function alarms(parts: ServerStatusParts): number {
  const { machine, levels, quota, housekeeper } = parts;
  return (
    parts.checks.alarms |
    (parts.followers.isAnyLagging ? KV_ALARM_VOTER_LAGS : 0) |
    (parts.portAlarms?.() ?? 0) |
    parts.health.alarms |
    (levels.isWaiting ? KV_ALARM_OLDER_MEMBER : 0) |
    (machine.sessions.isFull(machine.logTimeMs) ? KV_ALARM_SESSIONS_FULL : 0) |
    (quota.isFull ? KV_ALARM_QUOTA_FULL : 0) |
    (keepsAllUnasked(machine) ? KV_ALARM_HISTORY_KEPT : 0) |
    (isHistoryShort(parts) ? KV_ALARM_HISTORY_SHORT : 0) |
    (housekeeper.isHeldUp ? KV_ALARM_HISTORY_WAITS : 0)
  );
}

/** The members and their log positions, as far as this server knows. */
export function seats({
  membership,
  raft,
  peers,
  detector,
  followers,
}: Pick<ServerStatusParts, "membership" | "raft" | "peers" | "detector" | "followers">): KvSeat[] {
  const { matchIndex } = raft.status();
  // A member whose disk hangs can stop sending Raft messages, although it still responds to other calls.
  const isLost = (server: number): boolean =>
    detector.suspects(server) && followers.of(server)?.cause !== "disk_hung";
  return membership.members.map(({ server, address, standing }) => ({
    server,
    address,
    standing,
    reachable: server === membership.self.server || (peers.isReachable(server) && !isLost(server)),
    matchIndex: matchIndex.get(server) ?? 0,
  }));
}
