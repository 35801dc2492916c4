import type { RaftHelloRes } from "../../gen/raft.ts";
import type { Agreement, Newcomer } from "./agreement.ts";

/**
 * Replaces the advice for a server that has restored a backup, if another cluster is in its way. The usual advice is
 * to add the server to that cluster, which would discard the restored data.
 * @param newcomer  a server that has never been in a cluster
 * @param answers  the RAFT_HELLO responses that led to `agreement`, by the address that was called
 */
export function withRestoreAdvice(
  agreement: Agreement,
  { self, beganWith }: Newcomer,
  answers: ReadonlyMap<string, RaftHelloRes>,
): Agreement {
  if (beganWith === undefined || !("message" in agreement)) return agreement;
  const running = [...answers]
    .filter(([, { cluster }]) => cluster.id !== 0)
    .filter(([, { cluster }]) => cluster.members.every(({ incarnation }) => incarnation !== self.incarnation))
    .map(([address]) => address)
    .sort();
  if (running.length === 0) return agreement;
  const message = `this server has restored a backup, but an existing cluster still runs at ${running.join(", ")}; to complete the restore, stop all servers of that cluster, and start each with an empty --data-dir and --restore of the same file (see docs/operations/restore.md). If you did not intend a restore, start this server with an empty --data-dir and without --restore`;
  return { kind: agreement.kind, message };
}
