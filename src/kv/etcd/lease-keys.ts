import { KvStatus } from "../gen/kv.ts";
import type { KvLimits } from "../protocol/arguments.ts";
import { cappedTime } from "../protocol/lease.ts";
import { leaseKeysPage } from "../protocol/model/lease-keys.ts";
import { refusal } from "../protocol/refusal.ts";
import { type EtcdAnswers, okWith } from "./answer.ts";
import type { KeptListings } from "./kept-listings.ts";
import { isReserved } from "./keys.ts";
import { LeasePermissions } from "./lease-permissions.ts";
import { leaseIdOf, millisecondsOf } from "./leases.ts";
import { LEASE_TIME_TO_LIVE } from "./protocol.ts";
import type { EtcdParts } from "./reader.ts";

/** Returns the handler for KV_LEASE_KEYS. etcd cannot page the keys of a lease, so the first page fetches all of them. */
export function leaseKeyAnswers(
  parts: EtcdParts,
  limits: KvLimits,
  listings: KeptListings<readonly Uint8Array[]>,
): EtcdAnswers<"leaseKeys"> {
  const permissions = new LeasePermissions(parts);
  return {
    async leaseKeys(args, call, context) {
      const id = leaseIdOf(args.lease);
      // etcd's own lease ids are predictable, so knowing an id does not entitle the caller to the lease's state.
      await permissions.require("renew", [id], call, context);
      const kept = args.from.length === 0 ? undefined : listings.get(id);
      const found = await parts.etcd.ask(call, "repeatable", LEASE_TIME_TO_LIVE, {
        id,
        keys: kept === undefined,
      });
      const ttlMs = cappedTime(millisecondsOf(found.grantedTtl));
      if (ttlMs === 0) return refusal(KvStatus.KV_GONE);
      const times = { lease: args.lease, ttlMs, leftMs: cappedTime(millisecondsOf(found.ttl)) };
      const keys = kept ?? found.keys.filter((key) => !isReserved(key)).sort(Buffer.compare);
      const page = leaseKeysPage(times, keys, args, limits.rangeBytes);
      if (page.next.length > 0) listings.keep(id, keys);
      else listings.drop(id);
      return okWith(page);
    },
  };
}
