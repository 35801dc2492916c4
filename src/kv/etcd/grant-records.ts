import type { RequestOp } from "../gen/etcd.ts";
import { toLatin1 } from "../protocol/model/latin1.ts";
import { NO_GRANTOR } from "../protocol/model/lease-rights.ts";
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
  /** The `grantorOf` the user who has asked for the lease. Default: none. */
  readonly grantor?: number;
  readonly endsWithKeys: boolean;
}

/** Records the facts about a lease that this gateway has just created. The records are attached to it, and end with it. */
export async function recordGrant(
  etcd: EtcdClient,
  call: EtcdCall,
  id: string,
  { isRecorded, grantor = NO_GRANTOR, endsWithKeys }: GrantFacts,
): Promise<void> {
  const success: RequestOp[] = [];
  if (isRecorded)
    success.push({ put: { key: grantKey(id), value: Buffer.from(String(grantor)), lease: id } });
  if (endsWithKeys) success.push({ put: { key: endsWithKeysKey(id), lease: id } });
  if (success.length > 0) await etcd.ask(call, "repeatable", TXN, { success }).catch(unless("NO_LEASE"));
}

/** Returns the grantor of each lease, or undefined if its grant is not recorded. An empty record has `NO_GRANTOR`. */
export async function recordedGrantors(
  reader: EtcdReader,
  ids: readonly string[],
): Promise<(number | undefined)[]> {
  const responses = await reader.read(ids.map((id) => ({ key: grantKey(id) })));
  return responses.map((response) => {
    const [record] = pairsIn(response);
    return record && Number(toLatin1(record.value));
  });
}
