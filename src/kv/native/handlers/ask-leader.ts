import type { Procedure } from "../../../oncrpc/procedure.ts";
import type { Raft } from "../../../raft/index.ts";
import { decodeXdr, encodeXdr } from "../../../xdr/index.ts";
import { KvStatus } from "../../gen/kv.ts";
import type { Clock } from "../../platform/ports.ts";
import { refusal } from "../../protocol/refusal.ts";
import type { LeaderLine } from "../node/peers/leader-line.ts";
import { type AnswerHeaderParts, answerHeader } from "./answer-header.ts";

export interface HandOverParts {
  readonly raft: Pick<Raft, "role" | "leader">;
  readonly line: Pick<LeaderLine, "forward">;
}

export interface LeaderQuestionParts extends HandOverParts, AnswerHeaderParts {
  readonly raft: Pick<Raft, "role" | "leader" | "term">;
  readonly clock: Clock;
  /** A client gets an answer within this time, whatever happens. */
  readonly requestTimeoutMs: number;
}

/** Between two tries to find the leader. */
const RETRY_MS = 20;
/**
 * How much more time the leader gets than this server has, so that the leader is the one to say that time is
 * over.
 */
const FORWARD_SLACK_MS = 200;

/**
 * Answers here, or lets the leader answer; where that one changes meanwhile, the next one.
 *
 * @param answer  answers as the leader; null: this server does not lead any more
 * @param otherwise  the answer when a leader was asked and did not answer
 */
export async function askLeader<Args, Res extends { readonly result: { readonly status: KvStatus } }>(
  parts: LeaderQuestionParts,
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
        : await handOver(parts, procedure, args, leftMs + FORWARD_SLACK_MS);
    if (res !== null) return res;
    await new Promise<void>((resolve) => {
      clock.after(RETRY_MS, resolve);
    });
  } while (clock.nowMs() < deadlineMs);
  const result = refusal(wasAsked ? otherwise : KvStatus.KV_UNAVAILABLE);
  return { header: answerHeader(parts), result } as unknown as Res;
}

/** Has the leader answer; null: it did not lead, or gave no answer. */
export async function handOver<Args, Res>(
  { raft, line }: HandOverParts,
  { proc, args: argsCodec, result }: Procedure<Args, Res>,
  args: Args,
  timeoutMs: number,
): Promise<Res | null> {
  const bytes = await line
    .forward(raft.leader, proc, encodeXdr(argsCodec, args), timeoutMs)
    .catch(() => null);
  return bytes === null ? null : decodeXdr(result, bytes);
}
