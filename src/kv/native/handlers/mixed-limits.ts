/**
 * Lets a waiting lock request join a queue with another limit, in a cluster below `MIXED_LIMITS_LEVEL` (ADR 58).
 *
 * The state machine refuses such a request, as release 1.1.0 does. Only that refusal makes the leader raise the level and
 * submit the request again.
 */
import { createHash } from "node:crypto";
import { KvStatus } from "../../gen/kv.ts";
import { hasSession } from "../../protocol/arguments.ts";
import { MIXED_LIMITS_LEVEL } from "../../protocol/feature-level.ts";
import { USE_SAME_LIMIT } from "../../protocol/frozen-texts.ts";
import type { LockArgs } from "../../protocol/lease.ts";
import { refusal } from "../../protocol/refusal.ts";
import type { WriteAnswer } from "../node/pending-write.ts";
import type { HandlerContext } from "./context.ts";

/** The arguments of a write begin with the session id and the sequence number, which have eight bytes each. */
const SESSION_BYTES = 8;
const CALL_ID_BYTES = 16;

export interface LockRequest {
  readonly args: LockArgs;
  readonly argBytes: Uint8Array;
  /** Whether an earlier attempt has been applied. Repeating a refused request does not raise the level. */
  readonly isRetry: boolean;
  /** Queues a request. With `since`, it waits until the cluster has that level. */
  readonly submit: (argBytes: Uint8Array, since?: number) => PromiseLike<WriteAnswer>;
}

/** Submits a request that is willing to wait, and resolves with its outcome. */
export async function joinAnyLimit(
  { levels }: HandlerContext,
  { args, argBytes, isRetry, submit }: LockRequest,
): Promise<WriteAnswer> {
  // The request's buffer does not outlive the wait.
  const bytes = Buffer.from(argBytes);
  const needsSession = hasSession(args);
  const answer = await submit(bytes);
  if (
    !("message" in answer && answer.status === KvStatus.KV_INVALID && answer.message.endsWith(USE_SAME_LIMIT))
  )
    return answer;
  if (levels.reached < MIXED_LIMITS_LEVEL) {
    const hold = levels.holdAgainst(MIXED_LIMITS_LEVEL);
    if (hold !== undefined) return refusal(answer.status, `${hold}, and ${answer.message}`);
    if (isRetry || levels.obstacleTo(MIXED_LIMITS_LEVEL) !== undefined) return answer;
  }
  if (needsSession) deriveSession(bytes);
  return submit(bytes, MIXED_LIMITS_LEVEL);
}

/**
 * Moves a request to a session of its own, because the client's has saved the refusal. Every leader derives the same
 * session, so a retry finds the same entry.
 */
function deriveSession(argBytes: Buffer): void {
  const digest = createHash("sha256").update(argBytes.subarray(0, CALL_ID_BYTES)).digest();
  digest.copy(argBytes, 0, 0, SESSION_BYTES);
  argBytes.writeBigUInt64BE(1n, SESSION_BYTES);
}
