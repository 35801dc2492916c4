import { LateResult } from "../../../oncrpc/late-result.ts";
import { KV_LEASES_MAX, type KvLeasesOk, KvStatus } from "../../gen/kv.ts";
import { StoreLeaseKind } from "../../gen/store.ts";
import type { KvHandlers } from "../../protocol/handlers.ts";
import { type EntryLease, NO_LEASE_NAME } from "../../protocol/model/entries.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import type { Lease } from "../state/lease.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { type AnswerHeaderParts, answerHeader } from "./answer-header.ts";

export interface LeaseAnswerParts extends AnswerHeaderParts {
  readonly machine: StateMachine;
}

/** Returns the handler that lists all leases, one page per call. */
export function leaseAnswers(parts: LeaseAnswerParts): Pick<KvHandlers, "leases"> {
  return {
    leases: ({ from }) =>
      new LateResult(() => {
        const ok = leasesFrom(parts.machine, toLatin1(from));
        return { header: answerHeader(parts), result: { status: KvStatus.KV_OK, ok } };
      }),
  };
}

/**
 * Finds the next leases in one pass. There can be a million, and sorting them all would delay other calls.
 */
function leasesFrom({ leases, logTimeMs }: StateMachine, from: string): KvLeasesOk {
  let ids: string[] = [];
  let last = "\uffff";
  const keepFirst = (): void => {
    ids = ids.sort().slice(0, KV_LEASES_MAX + 1);
    last = ids[KV_LEASES_MAX] ?? last;
  };
  for (const { id } of leases.granted) {
    if (id < from || id > last) continue;
    ids.push(id);
    if (ids.length > 4 * KV_LEASES_MAX) keepFirst();
  }
  keepFirst();
  const next = ids[KV_LEASES_MAX];
  return {
    leases: ids.slice(0, KV_LEASES_MAX).map((id) => {
      const lease = leases.get(id)!;
      return { ...leaseState(lease, logTimeMs), keys: lease.keys.length };
    }),
    next: next === undefined ? NO_LEASE_NAME : Buffer.from(next, "latin1"),
  };
}

export function leaseState({ id, kind, ttlMs, deadlineMs }: Lease, logTimeMs: number): EntryLease {
  const lease = kind === StoreLeaseKind.STORE_PLACE ? NO_LEASE_NAME : Buffer.from(id, "latin1");
  return { lease, ttlMs, leftMs: Math.min(ttlMs, Math.max(0, deadlineMs - logTimeMs)) };
}
