import { KV_REPLICAS, KV_WAIT_MAX_MS, type KvReplicasOk, KvStatus } from "../../gen/kv.ts";
import { ArgumentError } from "../arguments/argument-error.ts";
import type { KvReplicasOptions } from "../arguments/call-options.ts";
import { REPLICAS_OPTIONS } from "../arguments/known-options.ts";
import { checkedInteger, millisecondsOf } from "../arguments/read-arguments.ts";
import type { ClientCore } from "../client-core.ts";

/** Implements `KvClient.replicas`. The time that the server may wait is added to the call's timeouts. */
export async function countReplicas(
  core: ClientCore,
  revision: number,
  options: KvReplicasOptions,
): Promise<KvReplicasOk> {
  const waitMs = checkedInteger(
    "waitMs",
    millisecondsOf("waitMs", REPLICAS_OPTIONS.check(options).waitMs ?? 0),
  );
  if (waitMs > KV_WAIT_MAX_MS)
    throw new ArgumentError(`waitMs must be at most ${KV_WAIT_MAX_MS}; got ${waitMs}`);
  const delivery = core.delivery(KV_REPLICAS, options, {
    timeoutMs: core.timeoutOf(options) + waitMs,
    tryTimeoutMs: core.tryTimeoutMs + waitMs,
  });
  const args = { revision: checkedInteger("revision", revision), waitMs };
  const { result } = await core.lifecycle.run(() => delivery.carryOut(KV_REPLICAS, args));
  if (result.status === KvStatus.KV_OK) return result.ok;
  throw delivery.refusal(result);
}
