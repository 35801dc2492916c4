import type { EtcdClient } from "./client.ts";
import { unless } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { endsWithKeysKey, grantKey } from "./keys.ts";
import { pairsIn } from "./pair.ts";
import { TXN } from "./protocol.ts";
import type { EtcdReader } from "./reader.ts";

/** The facts about a lease that etcd cannot store in the lease itself. */
export interface GrantFacts {
  /**
   * Whether to record that a gateway has created the lease. Leases of other etcd clients, of gateways up to release
   * 0.4.0, and of a store without permissions have no such record.
   */
  readonly isRecorded: boolean;
  readonly endsWithKeys: boolean;
}

/** Records the facts about a lease that this gateway has just created. The records are attached to it, and end with it. */
export async function recordGrant(
  etcd: EtcdClient,
  call: EtcdCall,
  id: string,
  { isRecorded, endsWithKeys }: GrantFacts,
): Promise<void> {
  const keys = [...(isRecorded ? [grantKey(id)] : []), ...(endsWithKeys ? [endsWithKeysKey(id)] : [])];
  const success = keys.map((key) => ({ put: { key, lease: id } }));
  if (success.length > 0) await etcd.ask(call, "repeatable", TXN, { success }).catch(unless("NO_LEASE"));
}

/** Returns for each lease whether its grant is recorded. */
export async function areRecorded(reader: EtcdReader, ids: readonly string[]): Promise<boolean[]> {
  const responses = await reader.read(ids.map((id) => ({ key: grantKey(id), keysOnly: true })));
  return responses.map((response) => pairsIn(response).length > 0);
}
