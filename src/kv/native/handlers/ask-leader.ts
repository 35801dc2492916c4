import type { Procedure } from "../../../oncrpc/procedure.ts";
import { decodeXdr, encodeXdr } from "../../../xdr/index.ts";
import { AS_VIEWS } from "../../../xdr/reader.ts";
import { KvStatus } from "../../gen/kv.ts";
import { sleep } from "../../platform/sleep.ts";
import { refusal } from "../../protocol/refusal.ts";
import { FORWARD_SLACK_MS, LEADER_RETRY_MS } from "../policy.ts";
import { answerHeader } from "./answer-header.ts";
import type { HandlerContext } from "./context.ts";

/**
 * Runs a request that only the leader can answer: locally if this server leads, and otherwise by forwarding it. Retries
 * across leader changes until the request times out.
 * @param answer  handles the request locally, or returns null if this server has lost the leadership
 * @param otherwise  the status to return if there was a leader, but it did not respond in time
 */
export async function askLeader<Args, Res extends { readonly result: { readonly status: KvStatus } }>(
  parts: HandlerContext,
  procedure: Procedure<Args, Res>,
  args: Args,
  answer: (deadlineMs: number) => Promise<Res | null>,
  otherwise: typeof KvStatus.KV_UNAVAILABLE | typeof KvStatus.KV_UNCERTAIN,
): Promise<Res> {
  const { raft, clock, requestTimeoutMs } = parts;
  const deadlineMs = clock.nowMs() + requestTimeoutMs;
  let wasAsked = false;
  do {
    wasAsked ||= raft.leader !== 0;
    const leftMs = Math.max(1, deadlineMs - clock.nowMs());
    const res =
      raft.role === "leader"
        ? await answer(deadlineMs)
        : await forwardToLeader(parts, procedure, args, leftMs + FORWARD_SLACK_MS);
    if (res !== null) return res;
    await sleep(clock, LEADER_RETRY_MS);
  } while (clock.nowMs() < deadlineMs);
  const result = refusal(wasAsked ? otherwise : KvStatus.KV_UNAVAILABLE);
  return { header: answerHeader(parts), result } as unknown as Res;
}

/** Forwards a call to the leader. Returns null if that server is no longer the leader or does not respond. */
export async function forwardToLeader<Args, Res>(
  { raft, peers }: HandlerContext,
  { proc, args: argsCodec, result }: Procedure<Args, Res>,
  args: Args,
  timeoutMs: number,
): Promise<Res | null> {
  const bytes = await peers
    .forward(raft.leader, proc, encodeXdr(argsCodec, args), timeoutMs)
    .catch(() => null);
  return bytes === null ? null : decodeXdr(result, bytes, AS_VIEWS);
}
