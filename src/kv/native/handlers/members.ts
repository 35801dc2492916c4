import type { Raft } from "../../../raft/index.ts";
import {
  KV_CHANGE_MEMBERS,
  KV_MEMBERS,
  KV_MOVE_LEADER,
  type KvChangeMembersRes,
  KvConsistency,
  type KvMembersOk,
  type KvMembersRes,
  type KvMoveLeaderRes,
  KvStatus,
} from "../../gen/kv.ts";
import type { KvHandlers } from "../../protocol/handlers.ts";
import { refusal } from "../../protocol/refusal.ts";
import type { MemberChanges } from "../members/changes.ts";
import type { Membership } from "../members/membership.ts";
import type { FollowerHealth } from "../node/health/follower-health.ts";
import type { FailureDetector } from "../node/peers/failure-detector.ts";
import type { Peers } from "../node/peers/peers.ts";
import type { ReadBarriers } from "../node/read-barriers.ts";
import { type AnswerHeaderParts, answerHeader } from "./answer-header.ts";
import { askLeader, type LeaderQuestionParts } from "./ask-leader.ts";
import { seats } from "./server-status.ts";

export interface MemberAnswerParts extends AnswerHeaderParts, LeaderQuestionParts {
  readonly raft: Pick<Raft, "role" | "leader" | "term" | "status">;
  readonly membership: Membership;
  readonly changes: Pick<MemberChanges, "change" | "moveLeader">;
  readonly reads: Pick<ReadBarriers, "pass">;
  readonly detector: Pick<FailureDetector, "suspects">;
  readonly followers: Pick<FollowerHealth, "isAnyLagging" | "of">;
  readonly peers: Pick<Peers, "forward" | "isReachable" | "roundTrips">;
}

/** Returns the membership handlers. The leader answers all of these calls, except a serializable listing. */
export function memberAnswers(
  parts: MemberAnswerParts,
): Pick<KvHandlers, "members" | "changeMembers" | "moveLeader"> {
  const { reads, changes } = parts;
  const list = (): KvMembersRes => ({
    header: answerHeader(parts),
    result: { status: KvStatus.KV_OK, ok: known(parts) },
  });
  return {
    members: (args) => {
      if (args.consistency === KvConsistency.KV_SERIALIZABLE) return list();
      const answer = async (): Promise<KvMembersRes | null> => ((await reads.pass()) ? list() : null);
      return askLeader(parts, KV_MEMBERS, args, answer, KvStatus.KV_UNAVAILABLE);
    },
    changeMembers: (args) => {
      const answer = async (deadlineMs: number): Promise<KvChangeMembersRes | null> => {
        const outcome = await changes.change(args.change, deadlineMs);
        if (outcome === null) return null;
        const header = answerHeader(parts);
        if (outcome.status !== KvStatus.KV_OK)
          return { header, result: refusal(outcome.status, outcome.message) };
        return {
          header,
          result: { status: KvStatus.KV_OK, ok: { server: outcome.server, now: known(parts) } },
        };
      };
      return askLeader(parts, KV_CHANGE_MEMBERS, args, answer, KvStatus.KV_UNCERTAIN);
    },
    moveLeader: (args) => {
      const answer = async (deadlineMs: number): Promise<KvMoveLeaderRes | null> => {
        const outcome = await changes.moveLeader(args.server, deadlineMs);
        if (outcome === null) return null;
        const { status } = outcome;
        const result =
          status === KvStatus.KV_OK ? { status, leader: outcome.server } : refusal(status, outcome.message);
        return { header: answerHeader(parts), result };
      };
      return askLeader(parts, KV_MOVE_LEADER, args, answer, KvStatus.KV_UNCERTAIN);
    },
  };
}

function known(parts: MemberAnswerParts): KvMembersOk {
  const { leader, lastIndex } = parts.raft.status();
  return { leader, lastIndex, members: seats(parts) };
}
