import { LateResult } from "../../../oncrpc/late-result.ts";
import {
  KV_LEASES_MAX,
  type KvLeaseKeysArgs,
  type KvLeaseKeysRes,
  type KvLeasesOk,
  KvStatus,
} from "../../gen/kv.ts";
import { StoreLeaseKind } from "../../gen/store.ts";
import type { KvHandlers } from "../../protocol/handlers.ts";
import { type EntryLease, NO_LEASE_NAME } from "../../protocol/model/entries.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import { leaseKeysPage } from "../../protocol/model/lease-keys.ts";
import { refusal } from "../../protocol/refusal.ts";
import type { Lease } from "../state/lease.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { answerHeader } from "./answer-header.ts";
import type { HandlerContext } from "./context.ts";
import { INSTALLING_SNAPSHOT } from "./pairs.ts";

/** Returns the handlers that list all leases, and the keys of a lease, one page per call. */
export function leaseAnswers(parts: HandlerContext): Pick<KvHandlers, "leases" | "leaseKeys"> {
  return {
    leases: ({ from }) =>
      new LateResult(() => {
        const ok = leasesFrom(parts.machine, toLatin1(from));
        return { header: answerHeader(parts), result: { status: KvStatus.KV_OK, ok } };
      }),
    leaseKeys: (args, context) =>
      parts.late.answer(context, () => ({ header: answerHeader(parts), result: keysOfLease(parts, args) })),
  };
}

function keysOfLease({ machine, limits }: HandlerContext, args: KvLeaseKeysArgs): KvLeaseKeysRes["result"] {
  const { leases, store, logTimeMs } = machine;
  if (machine.isInstalling) return refusal(KvStatus.KV_UNAVAILABLE, INSTALLING_SNAPSHOT);
  const lease = leases.get(toLatin1(args.lease));
  if (lease === undefined) return refusal(KvStatus.KV_GONE);
  const records = leases.keysOf(lease).sort((a, b) => a - b);
  store.changes.expect(() => records);
  const keys = records.map((record) => store.locateByRecord(record).key).sort(Buffer.compare);
  const ok = leaseKeysPage(leaseState(lease, logTimeMs), keys, args, limits.rangeBytes);
  return { status: KvStatus.KV_OK, ok };
}

function leasesFrom({ leases, logTimeMs }: StateMachine, from: string): KvLeasesOk {
  const found = leases.grantedFrom(from, KV_LEASES_MAX + 1);
  const next = found[KV_LEASES_MAX];
  return {
    leases: found.slice(0, KV_LEASES_MAX).map((listed) => {
      const { lease, ttlMs, leftMs } = leaseState(listed, logTimeMs);
      return { lease, ttlMs, leftMs, keys: listed.keyCount };
    }),
    next: next === undefined ? NO_LEASE_NAME : Buffer.from(next.id, "latin1"),
  };
}

export function leaseState({ id, kind, ttlMs, deadlineMs }: Lease, logTimeMs: number): EntryLease {
  const lease = kind === StoreLeaseKind.STORE_PLACE ? NO_LEASE_NAME : Buffer.from(id, "latin1");
  return { lease, ttlMs, leftMs: Math.min(ttlMs, Math.max(0, deadlineMs - logTimeMs)) };
}
