import { KV_IDENTITY, KvConsistency, type KvIdentityOk, KvStatus } from "../../gen/kv.ts";
import { areTooOld } from "../calls/try-failure.ts";
import type { KvClient } from "../kv-client.ts";

/** Returns the caller's user or the reason why there is none. Returns undefined if the servers are older than 1.1. */
export async function askIdentity(kv: Pick<KvClient, "delivery">): Promise<KvIdentityOk | undefined> {
  const delivery = kv.delivery(KV_IDENTITY, {});
  try {
    const { result } = await delivery.carryOut(KV_IDENTITY, { consistency: KvConsistency.KV_LINEARIZABLE });
    if (result.status === KvStatus.KV_OK) return result.ok;
    throw delivery.refusal(result);
  } catch (error) {
    if (areTooOld(error)) return undefined;
    throw error;
  }
}
