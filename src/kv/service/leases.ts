import { KV_LEASES_MAX, type KvLeasesOk, KvStatus } from "../gen/kv.ts";
import type { KvHandlers } from "../handlers.ts";
import { toLatin1 } from "../model/latin1.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { type AnswerHeaderParts, answerHeader } from "./answer-header.ts";

export interface LeaseAnswerParts extends AnswerHeaderParts {
  readonly machine: StateMachine;
}

const NO_LEASE = new Uint8Array(8);

/** All leases, as this server knows them. */
export function leaseAnswers(parts: LeaseAnswerParts): Pick<KvHandlers, "leases"> {
  return {
    leases: ({ from }) => {
      const ok = leasesFrom(parts.machine, toLatin1(from));
      return { header: answerHeader(parts), result: { status: KvStatus.KV_OK, ok } };
    },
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
      const { ttlMs, deadlineMs, keys } = leases.get(id)!;
      const leftMs = Math.min(ttlMs, Math.max(0, deadlineMs - logTimeMs));
      return { lease: Buffer.from(id, "latin1"), ttlMs, leftMs, keys: keys.length };
    }),
    next: next === undefined ? NO_LEASE : Buffer.from(next, "latin1"),
  };
}
