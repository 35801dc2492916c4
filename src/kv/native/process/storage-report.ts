import type { KvStorage } from "../../gen/kv.ts";
import { fitting } from "../../protocol/refusal.ts";
import type { Log } from "../log/log.ts";
import type { DirectoryIdentity } from "../members/identity.ts";

const AWAITS_READMISSION =
  "the end of its log was lost, and a quorum of the other servers must readmit it; see --accept-loss in docs/operations/troubleshooting.md";

/** Builds the answer to KV_STORAGE. */
export function storageReport(identity: DirectoryIdentity, log: Log, obstacle: string): KvStorage {
  // Report the last durable index, because entries that are only in memory cannot be recovered. Entries before the
  // log's start are always durable in the store.
  const lastIndex = Math.max(log.durableIndex, log.firstIndex - 1);
  return {
    cluster: identity.cluster?.id ?? 0,
    lastTerm: log.termAt(lastIndex),
    lastIndex,
    obstacle: identity.former === undefined ? fitting(obstacle) : AWAITS_READMISSION,
  };
}

/** Explains why a server that was started at a new address is not an active member. */
export function wrongAddressText({ server, address }: DirectoryIdentity, advertised: string): string {
  return `the data directory belongs to server ${server} at ${address}, but the server was started at ${advertised}. Start it at ${address}. To move it, run "kv_client member update ${server} ${advertised}" while the cluster has a quorum. If the recorded address is a mistake and the quorum needs this server, restart it here with --advertise=${address}, send that command to this server, and restart it with its usual flags. As a last resort, keep the data with kv_server --salvage and --restore (see docs/operations/restore.md). Only if you do not need the data, give every server an empty --data-dir`;
}
