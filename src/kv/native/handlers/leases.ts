import { LateResult } from "../../../oncrpc/late-result.ts";
import { KV_LEASES_MAX, type KvLeasesOk, KvStatus } from "../../gen/kv.ts";
import { StoreLeaseKind } from "../../gen/store.ts";
import type { KvHandlers } from "../../protocol/handlers.ts";
import { type EntryLease, NO_LEASE_NAME } from "../../protocol/model/entries.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import type { Lease } from "../state/lease.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { answerHeader } from "./answer-header.ts";
import type { HandlerContext } from "./context.ts";

/** Returns the handler that lists all leases, one page per call. */
export function leaseAnswers(parts: HandlerContext): Pick<KvHandlers, "leases"> {
  return {
    leases: ({ from }) =>
      new LateResult(() => {
        const ok = leasesFrom(parts.machine, toLatin1(from));
        return { header: answerHeader(parts), result: { status: KvStatus.KV_OK, ok } };
      }),
  };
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
