/* Distinguishes the entries of locks from data, at the current revision and in the history. */
import { StoreRecordKind } from "../../gen/store.ts";
import { looksLikePlace } from "../../protocol/lease.ts";
import type { RecordFilter } from "../../protocol/model/list-query.ts";
import type { Change } from "../../record-format/change-codec.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import type { Sections } from "./sections.ts";

/** The state that knows the lock entries. Installing a snapshot replaces its `sections`. */
export interface LockedState {
  readonly store: MvccStore;
  readonly sections: Pick<Sections, "leases" | "leaseHistory" | "lockHistory">;
}

/** Returns a test for lock entries among the records that are visible at `revision`. */
export function lockEntriesAt(state: LockedState, revision: number): RecordFilter {
  return (record, keyOf) => {
    const { leases, leaseHistory, lockHistory } = state.sections;
    if (leases.isLockEntry(record) || lockHistory.has(record)) return true;
    if (revision >= lockHistory.completeFrom) return false;
    // For history from release 0.4.0, which recorded only that a replaced value had a lease, infer a lock entry from
    // the lease and the key's form.
    const { store } = state;
    const key = keyOf();
    return (
      leaseHistory.has(record) &&
      looksLikePlace(key) &&
      store.recordAt(store.locate(key), lockHistory.completeFrom) !== record
    );
  };
}

/** Whether a change creates, updates or deletes a lock entry. The revision before it must still be readable. */
export function changesLockEntry(
  state: LockedState,
  { kind, key, recordRevision: revision }: Change,
): boolean {
  // Skip the lookups for a key that does not have the form `NAME/TICKET`, as every lock entry does.
  if (!looksLikePlace(key)) return false;
  const { store } = state;
  const visibleAt = kind === StoreRecordKind.STORE_PUT ? revision : revision - 1;
  return lockEntriesAt(state, visibleAt)(store.recordAt(store.locate(key), visibleAt), () => key);
}
