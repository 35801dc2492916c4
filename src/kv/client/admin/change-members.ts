/** Changes the members of a cluster so that a late copy of the request has no effect. */
import {
  KV_CHANGE_MEMBERS,
  KV_CHANGE_MEMBERS_SINCE,
  KV_MEMBERS,
  type KvChange,
  type KvChangeMembersOk,
  KvConsistency,
  KvStatus,
} from "../../gen/kv.ts";
import type { KvCall } from "../../protocol/procedures.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import type { Delivery } from "../calls/delivery.ts";
import type { DeliveryLimits } from "../calls/delivery-limits.ts";
import { areTooOld } from "../calls/try-failure.ts";

export type Deliver = (call: KvCall, options: KvCallOptions, overrides?: Partial<DeliveryLimits>) => Delivery;

/** Reads the members, and makes the change on condition that they are still the same. Otherwise it starts again. */
export async function changeMembers(
  deliver: Deliver,
  change: KvChange,
  options: KvCallOptions,
): Promise<KvChangeMembersOk> {
  const first = deliver(KV_MEMBERS, options);
  const limits = (): KvCallOptions => ({
    signal: options.signal,
    timeoutMs: Math.max(1, Math.floor(first.remainingMs())),
  });
  for (let reading = first; ; reading = deliver(KV_MEMBERS, limits())) {
    const seen = await reading.carryOut(KV_MEMBERS, { consistency: KvConsistency.KV_LINEARIZABLE });
    if (seen.result.status !== KvStatus.KV_OK) throw reading.refusal(seen.result);
    const args = { change, term: seen.header.term, lastIndex: seen.result.ok.lastIndex };
    let delivery = deliver(KV_CHANGE_MEMBERS_SINCE, limits(), { hasFallback: true });
    const { result } = await delivery.carryOut(KV_CHANGE_MEMBERS_SINCE, args).catch((error: unknown) => {
      if (!areTooOld(error)) throw error;
      delivery = deliver(KV_CHANGE_MEMBERS, limits());
      return delivery.carryOut(KV_CHANGE_MEMBERS, { change });
    });
    if (result.status === KvStatus.KV_OK) return result.ok;
    if (result.status !== KvStatus.KV_CONFLICT) throw delivery.refusal(result);
  }
}
