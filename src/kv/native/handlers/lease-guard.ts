/** Checks that a caller may use the leases that it revokes, or attaches keys to (ADR 42). */
import { namesOf, userOf } from "../../front/caller-names.ts";
import { KvStatus } from "../../gen/kv.ts";
import type { AnyHandler, KvContext, KvHandlers } from "../../protocol/handlers.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import { isGrantor, leaseDenial, mayUseAnyLease, mayWriteKey } from "../../protocol/model/lease-rights.ts";
import type { ArgsOf } from "../../protocol/procedures.ts";
import { refusal } from "../../protocol/refusal.ts";
import { leasesAttachedBy } from "../../protocol/transaction.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { answerHeader } from "./answer-header.ts";
import type { HandlerContext } from "./context.ts";
import { readerOf } from "./late-reads.ts";
import { whyBehind } from "./routes.ts";

type GuardedName = "txn" | "putSeries" | "leaseRevoke";

/**
 * Wraps the handlers that use leases. The server that the client has called decides, because only that server knows the
 * caller's groups. A forwarded call has no certificate, and has been checked.
 */
export function withLeaseGuard(handlers: KvHandlers, parts: HandlerContext): Pick<KvHandlers, GuardedName> {
  const { machine } = parts;
  const guarded = <Name extends GuardedName>(
    name: Name,
    leasesOf: (args: ArgsOf<Name>) => readonly Uint8Array[],
  ): KvHandlers[Name] => {
    const handler = handlers[name] as AnyHandler;
    const checked = async (
      args: ArgsOf<GuardedName>,
      context: KvContext,
      ids: readonly string[],
    ): Promise<unknown> => {
      // The permissions may change meanwhile. The write must carry the version with which its keys were checked.
      const { version: rightsVersion } = machine.access;
      const isDecided = (await parts.reads.pass()) && (await checkLeases(machine, context, ids));
      if (!isDecided)
        return { header: answerHeader(parts), result: refusal(KvStatus.KV_UNAVAILABLE, whyBehind(parts)) };
      const { peer, tls, argBytes, budget } = context;
      const onGone: KvContext["onGone"] = (listener) => context.onGone(listener);
      return handler(args, { peer, tls, argBytes, budget, onGone, rightsVersion });
    };
    const answer = (args: ArgsOf<Name>, context: KvContext): unknown => {
      const { access } = machine;
      if (access.isOpen || context.tls === undefined) return handler(args, context);
      const leases = leasesOf(args);
      if (leases.length === 0 || mayUseAnyLease(access, namesOf(context, access)))
        return handler(args, context);
      const user = userOf(context, access);
      const doubtful = [...new Set(leases.map(toLatin1))].filter((id) => !isKnownAsOwn(machine, id, user));
      return doubtful.length === 0
        ? handler(args, context)
        : checked(args as ArgsOf<GuardedName>, context, doubtful);
    };
    return answer as KvHandlers[Name];
  };
  return {
    txn: guarded("txn", leasesAttachedBy),
    putSeries: guarded("putSeries", ({ lease }) => (lease.some(Boolean) ? [lease] : [])),
    leaseRevoke: guarded("leaseRevoke", ({ leases, onlyLate }) => (onlyLate ? [] : leases)),
  };
}

/** Whether the user has granted the lease. A server that lacks the lease may be behind, and cannot tell. */
function isKnownAsOwn({ leases }: StateMachine, id: string, user: string): boolean {
  const lease = leases.get(id);
  return lease !== undefined && isGrantor(user, lease.grantor);
}

/**
 * Rejects with `CallRefusal` if another user has granted one of the leases, and the caller may not write all its keys.
 * Resolves with false if the server cannot tell, because it is installing a snapshot.
 */
async function checkLeases(
  machine: StateMachine,
  context: KvContext,
  ids: readonly string[],
): Promise<boolean> {
  for (const id of ids) {
    const isChecked = await machine.store.cold.read(readerOf(context), () => {
      if (machine.isInstalling) return false;
      if (!mayUse(machine, context, id)) throw leaseDenial();
      return true;
    });
    if (!isChecked) return false;
  }
  return true;
}

function mayUse({ leases, access, store }: StateMachine, context: KvContext, id: string): boolean {
  const lease = leases.get(id);
  if (lease === undefined || isGrantor(userOf(context, access), lease.grantor)) return true;
  const records = leases.keysOf(lease).sort((a, b) => a - b);
  store.changes.expect(() => records);
  const names = namesOf(context, access);
  return records.every((record) => mayWriteKey(access, names, store.locateByRecord(record).key));
}
