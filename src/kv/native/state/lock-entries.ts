/* Distinguishes the entries of locks from data, at the current revision and in the history. */
import { StoreRecordKind } from "../../gen/store.ts";
import { looksLikePlace } from "../../protocol/lease.ts";
import type { RecordFilter } from "../../protocol/model/list-query.ts";
import type { Change } from "../store/change.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import type { Sections } from "./sections.ts";

/** The state that knows the lock entries. Installing a snapshot replaces its `sections`. */
export interface LockedState {
  readonly store: MvccStore;
  readonly sections: Pick<Sections, "leases" | "leaseHistory" | "lockHistory">;
}

/** Returns a test for lock entries among the records that are visible at `revision`. */
export function lockEntriesAt(state: LockedState, revision: number): RecordFilter {
  return (record, key) => {
    const { leases, leaseHistory, lockHistory } = state.sections;
    if (leases.isLockEntry(record) || lockHistory.has(record)) return true;
    if (revision >= lockHistory.completeFrom) return false;
    // When release 0.4.0 replaced a value, it recorded only that the value had a lease.
    const { store } = state;
    return (
      leaseHistory.has(record) &&
      looksLikePlace(key) &&
      store.recordAt(store.locate(key), lockHistory.completeFrom) !== record
    );
  };
}

/** Whether a change creates, updates or deletes a lock entry. The revision before it must still be readable. */
export function changesLockEntry(state: LockedState, { kind, key, revision }: Change): boolean {
  // This only saves the lookups: every lock entry has this form.
  if (!looksLikePlace(key)) return false;
  const { store } = state;
  const visibleAt = kind === StoreRecordKind.STORE_PUT ? revision : revision - 1;
  return lockEntriesAt(state, visibleAt)(store.recordAt(store.locate(key), visibleAt), key);
}
