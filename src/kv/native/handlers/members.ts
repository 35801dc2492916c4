import {
  KV_CHANGE_MEMBERS,
  KV_CHANGE_MEMBERS_SINCE,
  KV_MEMBERS,
  KV_MOVE_LEADER,
  type KvChange,
  type KvChangeMembersRes,
  KvConsistency,
  type KvMembersOk,
  type KvMembersRes,
  type KvMoveLeaderRes,
  KvStatus,
} from "../../gen/kv.ts";
import { GUARDED_CHANGES_LEVEL } from "../../protocol/feature-level.ts";
import type { KvHandlers } from "../../protocol/handlers.ts";
import { refusal } from "../../protocol/refusal.ts";
import type { SeenLog } from "../members/changes.ts";
import { answerHeader } from "./answer-header.ts";
import { askLeader } from "./ask-leader.ts";
import type { HandlerContext } from "./context.ts";
import { seats } from "./server-status.ts";

/** Returns the membership handlers. The leader answers all of these calls, except a serializable listing. */
export function memberAnswers(
  parts: HandlerContext,
): Pick<KvHandlers, "members" | "changeMembers" | "changeMembersSince" | "moveLeader"> {
  const { reads, changes } = parts;
  const list = (): KvMembersRes => ({
    header: answerHeader(parts),
    result: { status: KvStatus.KV_OK, ok: known(parts) },
  });
  const changing =
    (change: KvChange, seen?: SeenLog) =>
    async (deadlineMs: number): Promise<KvChangeMembersRes | null> => {
      const outcome = await changes.change(change, deadlineMs, seen);
      if (outcome === null) return null;
      const header = answerHeader(parts);
      if (outcome.status !== KvStatus.KV_OK)
        return { header, result: refusal(outcome.status, outcome.message) };
      return {
        header,
        result: { status: KvStatus.KV_OK, ok: { server: outcome.server, now: known(parts) } },
      };
    };
  return {
    members: (args) => {
      if (args.consistency === KvConsistency.KV_SERIALIZABLE) return list();
      const answer = async (): Promise<KvMembersRes | null> => ((await reads.pass()) ? list() : null);
      return askLeader(parts, KV_MEMBERS, args, answer, KvStatus.KV_UNAVAILABLE);
    },
    changeMembers: (args) =>
      askLeader(parts, KV_CHANGE_MEMBERS, args, changing(args.change), KvStatus.KV_UNCERTAIN),
    changeMembersSince: (args) => {
      const answer = changing(args.change, args);
      // Below this level, the leader may lack the procedure. That includes the successor of a leader that removes itself.
      return parts.machine.featureLevel >= GUARDED_CHANGES_LEVEL
        ? askLeader(parts, KV_CHANGE_MEMBERS_SINCE, args, answer, KvStatus.KV_UNCERTAIN)
        : askLeader(parts, KV_CHANGE_MEMBERS, { change: args.change }, answer, KvStatus.KV_UNCERTAIN);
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

function known(parts: HandlerContext): KvMembersOk {
  const { leader, lastIndex } = parts.raft.status();
  return { leader, lastIndex, members: seats(parts) };
}
