import { LruCache } from "../../base/lru-cache.ts";
import { namesOf, userOf } from "../front/caller-names.ts";
import type { KvContext } from "../protocol/handlers.ts";
import { isGrantor, leaseDenial, mayUseAnyLease, mayWriteKey } from "../protocol/model/lease-rights.ts";
import { confirmRights, requireRights } from "./access.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { recordedGrantors } from "./grant-records.ts";
import { grantKey, isReserved } from "./keys.ts";
import { READS_AT_ONCE, RENEWAL_CACHE_MS } from "./policy.ts";
import { LEASE_TIME_TO_LIVE } from "./protocol.ts";
import { type EtcdParts, EtcdReader } from "./reader.ts";

/** What a caller wants to do with a lease. `change` means revoking the lease or attaching a key to it. */
export type LeaseUse = "renew" | "change";

type Verdict = "allowed" | "denied" | "empty";

const RENEWAL_CACHE_SIZE = 50_000;

/**
 * Decides who may use a lease (ADR 42). If Sundial granted it, its id is random, and knowing the id is enough to renew
 * it. etcd's own ids are predictable, so for any lease without a grant record, the permissions for its keys decide.
 */
export class LeasePermissions {
  private readonly parts: EtcdParts;
  /** The time until which a renewal needs no check, by version of the permissions, caller and lease. */
  private readonly renewableUntilMs = new LruCache<string, number>(RENEWAL_CACHE_SIZE);

  constructor(parts: EtcdParts) {
    this.parts = parts;
  }

  /** Whether there can be a lease that the caller may not use. */
  isRestricted(context: KvContext): boolean {
    const { access } = this.parts.rights;
    return !mayUseAnyLease(access, namesOf(context, access));
  }

  /**
   * Rejects with `CallRefusal` unless the caller may use all the leases. It includes `confirmRights`, and needs no
   * further round trip for one batch of the caller's own leases.
   */
  async require(use: LeaseUse, ids: readonly string[], call: EtcdCall, context: KvContext): Promise<void> {
    const { parts, renewableUntilMs } = this;
    if (!this.isRestricted(context)) return confirmRights(parts, call);
    const { all: checked, version } = parts.rights.access;
    const cachePrefix = JSON.stringify([
      parts.rights.epoch,
      version,
      ...namesOf(context, parts.rights.access),
    ]);
    const nowMs = parts.etcd.clock.nowMs();
    const isCached = (id: string): boolean =>
      use === "renew" && nowMs < (renewableUntilMs.get(cachePrefix + id) ?? 0);
    const unchecked = [...new Set(ids)].filter((id) => !isCached(id));
    do {
      const batch = unchecked.splice(0, READS_AT_ONCE);
      const grantors = await recordedGrantors(new EtcdReader(parts, call), batch);
      const verdicts = await Promise.all(
        batch.map((id, at) =>
          this.isAllowedByRecord(use, grantors[at], context)
            ? "allowed"
            : this.verdictByKeys(use, id, call, context),
        ),
      );
      requireRights(parts, checked);
      if (verdicts.includes("denied")) throw leaseDenial();
      for (const [at, id] of batch.entries())
        if (verdicts[at] === "allowed") renewableUntilMs.set(cachePrefix + id, nowMs + RENEWAL_CACHE_MS);
    } while (unchecked.length > 0);
  }

  private isAllowedByRecord(use: LeaseUse, grantor: number | undefined, context: KvContext): boolean {
    if (grantor === undefined) return false;
    return use === "renew" || isGrantor(userOf(context, this.parts.rights.access), grantor);
  }

  /**
   * Decides from the caller's permissions on a lease's keys whether it may use the lease. A lease without keys is open
   * to every writer, because the caller may just have created it, with another etcd client or before the store had permissions.
   */
  private async verdictByKeys(
    use: LeaseUse,
    id: string,
    call: EtcdCall,
    context: KvContext,
  ): Promise<Verdict> {
    const { parts } = this;
    const kind = use === "renew" ? "renewal" : "repeatable";
    const { keys } = await parts.etcd.ask(call, kind, LEASE_TIME_TO_LIVE, { id, keys: true });
    const ordinary = keys.filter((key) => !isReserved(key));
    if (ordinary.length === 0) return "empty";
    const { access } = parts.rights;
    const mayWrite = (key: Uint8Array): boolean => mayWriteKey(access, namesOf(context, access), key);
    // Renewing needs write permission on only one of the lease's keys. Users may share a lease from before the store
    // had permissions. If none of them could renew it, the first grant would delete their keys.
    if (use === "renew" ? ordinary.some(mayWrite) : ordinary.every(mayWrite)) return "allowed";
    // Read the record again if the lease has one. A concurrent retry of the grant may have just written it.
    const record = grantKey(id);
    if (!keys.some((key) => record.equals(key))) return "denied";
    const [grantor] = await recordedGrantors(new EtcdReader(parts, call), [id]);
    return this.isAllowedByRecord(use, grantor, context) ? "allowed" : "denied";
  }
}
