import { LruCache } from "../../base/lru-cache.ts";
import { CallRefusal } from "../../oncrpc/dispatch/call-refusal.ts";
import { AuthStat } from "../../oncrpc/gen/rpc.ts";
import { namesOf } from "../front/caller-names.ts";
import { KV_MAY_WRITE } from "../gen/kv.ts";
import type { KeySpan } from "../protocol/arguments.ts";
import type { KvContext } from "../protocol/handlers.ts";
import { keyAfter } from "../protocol/key-prefix.ts";
import type { Names } from "../protocol/model/access.ts";
import { confirmRights, requireRights } from "./access.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { areRecorded } from "./grant-records.ts";
import { grantKey, isReserved, NO_KEY } from "./keys.ts";
import { READS_AT_ONCE, RENEWAL_CACHE_MS } from "./policy.ts";
import { LEASE_TIME_TO_LIVE } from "./protocol.ts";
import { type EtcdParts, EtcdReader } from "./reader.ts";

/** What a caller wants to do with a lease. `change` means revoking the lease or attaching a key to it. */
export type LeaseUse = "renew" | "change";

const ALL_KEYS: KeySpan = { start: NO_KEY, end: NO_KEY };
const RENEWAL_CACHE_SIZE = 50_000;

/**
 * Decides who may use a lease (ADR 42). If Sundial granted it, its id is random, and knowing the id is enough. etcd's own
 * ids are predictable, so for any lease without a grant record, the permissions for its keys decide.
 */
export class LeasePermissions {
  private readonly parts: EtcdParts;
  /** The time until which a renewal needs no check, by version of the permissions, caller and lease. */
  private readonly renewableUntilMs = new LruCache<string, number>(RENEWAL_CACHE_SIZE);

  constructor(parts: EtcdParts) {
    this.parts = parts;
  }

  /** Whether there is any key that the caller may not write. */
  isRestricted(context: KvContext): boolean {
    const { access } = this.parts.rights;
    return !access.isOpen && access.gapIn(ALL_KEYS, KV_MAY_WRITE, namesOf(context, access)) !== undefined;
  }

  /**
   * Rejects with `CallRefusal` unless the caller may use all the leases. It includes `confirmRights`, and needs no
   * further round trip for one batch of recorded leases.
   */
  async require(use: LeaseUse, ids: readonly string[], call: EtcdCall, context: KvContext): Promise<void> {
    const { parts, renewableUntilMs } = this;
    if (!this.isRestricted(context)) return confirmRights(parts, call);
    const { all: checked, version } = parts.rights.access;
    const names = namesOf(context, parts.rights.access);
    const cachePrefix = JSON.stringify([parts.rights.epoch, version, ...names]);
    const nowMs = parts.etcd.clock.nowMs();
    const isCached = (id: string): boolean =>
      use === "renew" && nowMs < (renewableUntilMs.get(cachePrefix + id) ?? 0);
    const unchecked = [...new Set(ids)].filter((id) => !isCached(id));
    do {
      const batch = unchecked.splice(0, READS_AT_ONCE);
      const recorded = await areRecorded(new EtcdReader(parts, call), batch);
      const verdicts = await Promise.all(
        batch.map((id, at) => (recorded[at] ? "allowed" : this.verdictByKeys(use, id, names, call))),
      );
      requireRights(parts, checked);
      if (verdicts.includes("denied"))
        throw new CallRefusal("no permission to write the keys of this lease", {
          authStat: AuthStat.AUTH_TOOWEAK,
        });
      for (const [at, id] of batch.entries())
        if (verdicts[at] === "allowed") renewableUntilMs.set(cachePrefix + id, nowMs + RENEWAL_CACHE_MS);
    } while (unchecked.length > 0);
  }

  /**
   * Decides from the caller's permissions on a lease's keys whether it may use the lease. A lease without keys is open
   * to every writer, because the caller may just have created it, with another etcd client or before the store had permissions.
   */
  private async verdictByKeys(
    use: LeaseUse,
    id: string,
    names: Names,
    call: EtcdCall,
  ): Promise<"allowed" | "denied" | "empty"> {
    const { etcd, rights } = this.parts;
    const { keys } = await etcd.ask(call, use === "renew" ? "renewal" : "repeatable", LEASE_TIME_TO_LIVE, {
      id,
      keys: true,
    });
    // Look again for the key that marks the lease as granted by Sundial. A concurrent retry of the grant may have just
    // written it.
    const record = grantKey(id);
    if (keys.some((key) => record.equals(key))) return "allowed";
    const ordinary = keys.filter((key) => !isReserved(key));
    if (ordinary.length === 0) return "empty";
    const mayWrite = (key: Uint8Array): boolean =>
      rights.access.gapIn({ start: key, end: keyAfter(key) }, KV_MAY_WRITE, names) === undefined;
    // Renewing needs write permission on only one of the lease's keys. Users may share a lease from before the store
    // had permissions. If none of them could renew it, the first grant would delete their keys.
    const isAllowed = use === "renew" ? ordinary.some(mayWrite) : ordinary.every(mayWrite);
    return isAllowed ? "allowed" : "denied";
  }
}
