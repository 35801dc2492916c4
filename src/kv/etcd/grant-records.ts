import type { EtcdClient } from "./client.ts";
import { unless } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { grantKey, NO_KEY } from "./keys.ts";
import { pairsIn } from "./pair.ts";
import { TXN } from "./protocol.ts";
import type { EtcdReader } from "./reader.ts";

/**
 * Records that this gateway has just created a lease. The record is attached to the lease, and so ends with it. Leases
 * of other etcd clients, of gateways up to release 0.4.0, and of a store without permissions have no record.
 */
export async function recordGrant(etcd: EtcdClient, call: EtcdCall, id: string): Promise<void> {
  const success = [{ put: { key: grantKey(id), value: NO_KEY, lease: id } }];
  await etcd.ask(call, "repeatable", TXN, { success }).catch(unless("NO_LEASE"));
}

/** Returns for each lease whether its grant is recorded. */
export async function areRecorded(reader: EtcdReader, ids: readonly string[]): Promise<boolean[]> {
  const responses = await reader.read(ids.map((id) => ({ key: grantKey(id), keysOnly: true })));
  return responses.map((response) => pairsIn(response).length > 0);
}
