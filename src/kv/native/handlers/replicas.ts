import { KV_REPLICAS, type KvReplicasArgs, type KvReplicasRes, KvStatus } from "../../gen/kv.ts";
import type { KvHandlers } from "../../protocol/handlers.ts";
import { PROCEDURES } from "../../protocol/procedures.ts";
import { refusal } from "../../protocol/refusal.ts";
import { FORWARDED_WAIT_MS, FORWARDED_WAIT_SLACK_MS } from "../policy.ts";
import { answerHeader } from "./answer-header.ts";
import { forwardToLeader } from "./ask-leader.ts";
import type { HandlerContext } from "./context.ts";

/** Returns the handler that reports how many servers have a revision on disk. The leader does the counting. */
export function replicaAnswers(parts: HandlerContext): Pick<KvHandlers, "replicas"> {
  return {
    replicas: (args, context) => {
      const answer = async (waitMs: number, isGone = (): boolean => false): Promise<KvReplicasRes> => {
        if (parts.raft.role !== "leader") return askForReplicas(parts, args, waitMs, isGone);
        return { header: answerHeader(parts), result: await countReplicas(parts, args, waitMs) };
      };
      // Stop waiting when the client disconnects, because a pending call keeps its connection slot occupied.
      return new Promise((resolve, reject) => {
        let isGone = false;
        const forget = context.onGone(() => {
          isGone = true;
          answer(0).then(resolve, reject);
        });
        answer(PROCEDURES.replicas.waitMs!(args), () => isGone)
          .then(resolve, reject)
          .finally(forget);
      });
    },
  };
}

async function countReplicas(
  { machine, reads, replicas }: HandlerContext,
  { revision }: KvReplicasArgs,
  waitMs: number,
): Promise<KvReplicasRes["result"]> {
  if (revision > machine.revision) {
    // Catch up before rejecting the revision, because a new leader may not have applied all acknowledged writes yet.
    if (!(await reads.pass())) return refusal(KvStatus.KV_UNAVAILABLE);
    if (revision > machine.revision) return refusal(KvStatus.KV_FUTURE_REVISION);
  }
  // Count replicas of the applied index, which includes the requested revision and is at most a little newer.
  const count = await replicas.count(machine.appliedIndex, waitMs);
  return count === null ? refusal(KvStatus.KV_UNAVAILABLE) : { status: KvStatus.KV_OK, ok: count };
}

/** Polls the leader until all voters have the revision, `waitMs` has passed, or the client disconnects. */
async function askForReplicas(
  parts: HandlerContext,
  { revision }: KvReplicasArgs,
  waitMs: number,
  isGone: () => boolean,
): Promise<KvReplicasRes> {
  const { clock } = parts;
  const deadlineMs = clock.nowMs() + waitMs;
  for (;;) {
    const leftMs = Math.max(0, deadlineMs - clock.nowMs());
    const stepMs = Math.min(Math.ceil(leftMs), FORWARDED_WAIT_MS);
    const asked = { revision, waitMs: stepMs };
    const res = await forwardToLeader(parts, KV_REPLICAS, asked, stepMs + FORWARDED_WAIT_SLACK_MS);
    if (res === null) return { header: answerHeader(parts), result: refusal(KvStatus.KV_UNAVAILABLE) };
    const { result } = res;
    const mayGrow = result.status === KvStatus.KV_OK && result.ok.replicas < result.ok.members;
    if (!mayGrow || clock.nowMs() >= deadlineMs || isGone()) return res;
  }
}
