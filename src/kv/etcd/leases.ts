import { partitionPoint } from "../../base/partition-point.ts";
import { userOf } from "../front/caller-names.ts";
import { type KvLeaseState, type KvLeasesOk, KvStatus } from "../gen/kv.ts";
import { cappedTime } from "../protocol/lease.ts";
import { grantorOf } from "../protocol/model/lease-rights.ts";
import { refusal } from "../protocol/refusal.ts";
import { confirmRights } from "./access.ts";
import { type EtcdAnswers, okWith } from "./answer.ts";
import type { EtcdClient } from "./client.ts";
import { Refused, timedOut, unless } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { recordGrant } from "./grant-records.ts";
import type { KeptListings } from "./kept-listings.ts";
import { isReserved } from "./keys.ts";
import { LeasePermissions } from "./lease-permissions.ts";
import { isOwnLease, ttlSeconds } from "./own-leases.ts";
import { LEASE_GRANT, LEASE_KEEP_ALIVE, LEASE_LEASES, LEASE_REVOKE, LEASE_TIME_TO_LIVE } from "./protocol.ts";
import { type EtcdParts, EtcdReader } from "./reader.ts";

/** The page size of KV_LEASES. It is below the protocol's limit, because each lease needs its own request to etcd. */
const LISTED_MAX = 500;
const AT_ONCE = 100;
const ALL_LEASES = "all leases";

/**
 * Converts a lease name to an etcd lease id. The top bit is dropped, because etcd 3.4 loses leases with negative ids
 * when it restarts.
 * @throws Refused if the id is reserved
 */
export function leaseIdOf(name: Uint8Array): string {
  const id = String(BigInt.asUintN(63, Buffer.from(name).readBigUInt64BE()));
  if (id !== "0" && !isOwnLease(id)) return id;
  throw new Refused(KvStatus.KV_INVALID, "this lease id is reserved on etcd; choose another random id");
}

function leaseNameOf(id: bigint): Buffer {
  const name = Buffer.alloc(8);
  name.writeBigUInt64BE(BigInt.asUintN(64, id));
  return name;
}

export function millisecondsOf(seconds: string): number {
  return Math.max(0, Number(seconds) * 1_000);
}

/** Renews leases. Resolves with the TTL of each lease in milliseconds, or with 0 for a lease that has expired. */
export function keepAlive(etcd: EtcdClient, call: EtcdCall, ids: readonly string[]): Promise<number[]> {
  // Track the results by lease id, because etcd's proxy responds in any order and a retry skips the renewed leases.
  const times = new Map<string, number>();
  const left = new Set(ids);
  return etcd.withFailover(call, "keepAlive", (connection, envelope) =>
    call.withSignal(async (signal) => {
      // Return at once if an earlier, abandoned attempt has meanwhile received the responses for all remaining leases.
      if (left.size === 0) return ids.map((one) => times.get(one)!);
      const requests = [...left].map((id) => ({ id }));
      for await (const { id, ttl } of connection.stream(LEASE_KEEP_ALIVE, requests, envelope, signal)) {
        if (left.delete(id)) times.set(id, cappedTime(millisecondsOf(ttl)));
        if (left.size === 0) return ids.map((one) => times.get(one)!);
      }
      throw timedOut(connection.url);
    }),
  );
}

/** Returns the handlers for the lease procedures. Each client lease maps directly to an etcd lease. */
export function etcdLeaseAnswers(
  parts: EtcdParts,
  listings: KeptListings<BigInt64Array>,
): EtcdAnswers<"leaseGrant" | "leaseRenew" | "leaseRevoke" | "leases"> {
  const { etcd, rights } = parts;
  const permissions = new LeasePermissions(parts);
  return {
    async leaseGrant({ lease, ttlMs, endsWithKeys }, call, context) {
      const id = leaseIdOf(lease);
      await confirmRights(parts, call);
      for (;;) {
        // A copy that waits in a paused member could recreate the lease, so only the client retries, with a new id.
        const granting = etcd.ask(call, "once", LEASE_GRANT, { id, ttl: ttlSeconds(ttlMs) });
        if ((await granting.catch(unless("LEASE_EXISTS"))) !== undefined) {
          const grantor = grantorOf(userOf(context, rights.access));
          await recordGrant(etcd, call, id, { isRecorded: !rights.access.isOpen, grantor, endsWithKeys });
          return { status: KvStatus.KV_OK };
        }
        if (permissions.isRestricted(context)) await permissions.require("renew", [id], call, context);
        const [hasMs = 0] = await keepAlive(etcd, call, [id]);
        if (hasMs >= ttlMs) return { status: KvStatus.KV_OK };
        if (hasMs > 0)
          return refusal(
            KvStatus.KV_INVALID,
            `the lease has a TTL of ${hasMs} ms, which etcd cannot change; grant a new lease`,
          );
      }
    },
    async leaseRenew({ leases }, call, context) {
      const ids = leases.map(leaseIdOf);
      await permissions.require("renew", ids, call, context);
      return okWith({ ttlMs: await keepAlive(etcd, call, ids) });
    },
    async leaseRevoke({ leases, onlyLate }, call, context) {
      await confirmRights(parts, call);
      const ok = { ended: 0, deleted: 0 };
      // etcd revokes expired leases automatically, so `onlyLate` leaves nothing to do.
      const ids = new Set(onlyLate ? [] : leases.map(leaseIdOf));
      // A large call may time out. Skip leases that no longer exist, so that its retry makes progress.
      const existing = ids.size <= AT_ONCE ? undefined : await allIds(etcd, call).catch(unless("DENIED"));
      const left = existing?.filter((id) => ids.has(id)) ?? [...ids];
      if (permissions.isRestricted(context)) await permissions.require("change", left, call, context);
      await mapInBatches(left, async (id) => {
        const { keys } = await stateOf(etcd, call, id);
        if (
          (await etcd.ask(call, "conditional", LEASE_REVOKE, { id }).catch(unless("NO_LEASE"))) === undefined
        )
          return;
        call.mayBeApplied = true;
        ok.ended += 1;
        ok.deleted += keys;
      });
      return okWith(ok);
    },
    async leases({ from, consistency }, call) {
      // A member lists leases from its local state. A linearizable read first brings that state up to date.
      await new EtcdReader(parts, call, 0, consistency).read();
      return okWith(await pageOfLeases(etcd, call, listings, Buffer.from(from).readBigUInt64BE()));
    },
  };
}

/** Lists the leases from the id `first` on. etcd cannot page them, so the first page fetches all ids. */
async function pageOfLeases(
  etcd: EtcdClient,
  call: EtcdCall,
  listings: KeptListings<BigInt64Array>,
  first: bigint,
): Promise<KvLeasesOk> {
  const all = (first === 0n ? undefined : listings.get(ALL_LEASES)) ?? (await sortedIds(etcd, call));
  const ids = all.subarray(partitionPoint(all, (id) => id < first));
  if (ids.length > LISTED_MAX) listings.keep(ALL_LEASES, all);
  else listings.drop(ALL_LEASES);
  const states = await mapInBatches([...ids.subarray(0, LISTED_MAX)], (id) =>
    stateOf(etcd, call, String(id)),
  );
  return {
    leases: states
      .filter(({ ttlMs }) => ttlMs > 0)
      .map((state) => ({ ...state, ttlMs: cappedTime(state.ttlMs), leftMs: cappedTime(state.leftMs) })),
    next: leaseNameOf(ids[LISTED_MAX] ?? 0n),
  };
}

export async function mapInBatches<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  for (let at = 0; at < items.length; at += AT_ONCE) {
    const some = items.slice(at, at + AT_ONCE).map(work);
    // Wait for all requests of the batch, so that none is still in flight when a failure is reported.
    await Promise.allSettled(some);
    results.push(...(await Promise.all(some)));
  }
  return results;
}

async function allIds(etcd: EtcdClient, call: EtcdCall): Promise<string[]> {
  const { leases } = await etcd.ask(call, "repeatable", LEASE_LEASES, {});
  return leases.map(({ id }) => id).filter((id) => !isOwnLease(id));
}

async function sortedIds(etcd: EtcdClient, call: EtcdCall): Promise<BigInt64Array> {
  return BigInt64Array.from(await allIds(etcd, call), BigInt).sort();
}

/**
 * Fetches a lease's TTL, remaining time and number of keys.
 * @param countsKeys if false, the result reports 0 keys, which saves etcd from sending them all
 */
export async function stateOf(
  etcd: EtcdClient,
  call: EtcdCall,
  id: string,
  countsKeys: boolean = true,
): Promise<KvLeaseState> {
  const { ttl, grantedTtl, keys } = await etcd.ask(call, "repeatable", LEASE_TIME_TO_LIVE, {
    id,
    keys: countsKeys,
  });
  return {
    lease: leaseNameOf(BigInt(id)),
    ttlMs: millisecondsOf(grantedTtl),
    leftMs: millisecondsOf(ttl),
    keys: keys.filter((key) => !isReserved(key)).length,
  };
}
