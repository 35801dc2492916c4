import { SnapshotError } from "../../../../src/kv/native/store/format/errors.ts";
import type { IncomingSnapshot } from "../../../../src/kv/native/store/incoming-snapshot.ts";
import type { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import type { OutgoingSnapshot } from "../../../../src/kv/native/store/outgoing-snapshot.ts";

export const ORIGIN = { term: 7, logSequence: 99 };

/** What a transfer does without a network, a clock or a consensus core; `stopAt` ends it before that revision. */
export async function transfer(
  from: OutgoingSnapshot,
  to: IncomingSnapshot,
  { stopAt = Number.POSITIVE_INFINITY, records = 100 }: { stopAt?: number; records?: number } = {},
): Promise<void> {
  const { revision, stateItems } = from.position;
  do {
    while (to.takeLeftovers(revision));
    while (to.nextRevision <= Math.min(revision, stopAt - 1))
      await to.addRecords(from.recordsFrom(to.nextRevision, records, 1 << 20));
    if (stopAt <= revision) return;
  } while (!to.verifyRecords(from.position));
  to.dropStateItems();
  while (to.stateItemCount < stateItems)
    to.addStateItems(from.stateItemsFrom(to.stateItemCount, 1000, 1 << 16));
  to.verifyStateItems(from.position);
}

/** Makes a received snapshot the store's, all the way. */
export async function install(
  store: MvccStore,
  snapshot: IncomingSnapshot,
  { position }: OutgoingSnapshot,
  logId: number = 3,
): Promise<void> {
  const { appliedIndex, appliedTerm, logTimeMs } = position;
  await store.install(snapshot, { logId, appliedIndex, appliedTerm, logTimeMs }, ORIGIN, async () => {});
  while (store.catchUp(1 << 20));
}

export async function open(store: MvccStore): Promise<OutgoingSnapshot> {
  const snapshot = await store.openSnapshot();
  if (snapshot === null) throw new SnapshotError("there is no checkpoint");
  return snapshot;
}
