/**
 * Plans the reversal of a revision, for `kv_client rollback` and the HTTP API. Each of them reads the history and writes
 * the result in its own way. `UndoPolicy` lists the differences between their rules.
 */

import { expiryOf } from "../../protocol/model/expiry.ts";
import type { KvEntry } from "./entries.ts";

/** A key at an earlier revision and now. An entry is undefined if the key does not exist at that time. */
export interface KeyVersions {
  readonly past: KvEntry | undefined;
  readonly current: KvEntry | undefined;
}

export interface KeyChange {
  readonly key: Buffer<ArrayBuffer>;
  /** Undefined for a deletion that was found by comparing two revisions. */
  readonly modRevision: number | undefined;
}

/** The reads that an undo needs. */
export interface UndoHistory {
  /** Returns each key's entry at a revision. The values may be omitted if the policy has `rewritesEqualValues`. */
  lookUp(keys: readonly Buffer[], revision: number): Promise<readonly (KvEntry | undefined)[]>;
  /** Yields the changes of sorted keys from revision `first` through `last`, and possibly those of other keys. */
  changesOf(keys: readonly Buffer[], first: number, last: number): AsyncIterable<KeyChange>;
}

/** The choices in restoring a key. Each is off by default. */
export interface UndoPolicy {
  /** Write the old value even if the key already has it. */
  readonly rewritesEqualValues?: boolean | undefined;
  /** Overwrite or delete a key whose current expiry the server cannot report. */
  readonly replacesUnknown?: boolean | undefined;
  /** Overwrite or delete a key that currently has a lease. */
  readonly replacesExpiring?: boolean | undefined;
  /** Restore a value whose expiry is unknown as a permanent key. */
  readonly restoresUnknown?: boolean | undefined;
  /** Restore a value of unknown expiry even if its key has the form of a lock key. */
  readonly restoresPossibleLocks?: boolean | undefined;
  /** A later change is no conflict if it has restored the old value, as an interrupted undo does. */
  readonly resumes?: boolean | undefined;
}

/** Why a key is not restored. */
export type UndoSkip =
  /** The entry to restore or to delete belongs to a lock. */
  | "lock"
  | "wouldOverwriteLock"
  | "hadLease"
  /** The old value had a lease, and a different, permanent value has replaced it. */
  | "replacedPermanently"
  | "wouldOverwriteLease"
  | "wouldDeleteLease"
  | "unknownExpiry"
  | "possibleLock";

export type UndoAction = "restore" | "delete" | "keep" | UndoSkip;

/** The number of keys that are read at a time, so that large values do not fill the memory. */
const PAGE_KEYS = 32;

/** The reversal of one revision's changes to some keys. */
export class Undo {
  readonly revision: number;
  private readonly history: UndoHistory;
  private readonly keys: readonly Buffer[];
  private readonly policy: UndoPolicy;

  /** @param keys  keys that the revision changed, in sorted order */
  constructor(history: UndoHistory, revision: number, keys: readonly Buffer[], policy: UndoPolicy) {
    this.history = history;
    this.revision = revision;
    this.keys = keys;
    this.policy = policy;
  }

  /**
   * Returns a later change of one of the keys, up to revision `last`. It searches the history, because a key's state
   * would not show a put that was followed by a deletion.
   */
  async findConflict(last: number): Promise<KeyChange | undefined> {
    const unchanged = new Set(this.keys.map((key) => key.toString("latin1")));
    for await (const change of this.history.changesOf(this.keys, this.revision + 1, last)) {
      if (!unchanged.delete(change.key.toString("latin1"))) continue;
      const isResumed = this.policy.resumes && (await this.read([change.key], last)).every(isRestored);
      if (!isResumed) return change;
    }
    return undefined;
  }

  /** Yields the keys as they were before the revision and at revision `current`, page by page. */
  async *versions(current: number): AsyncGenerator<KeyVersions[], void> {
    for (let at = 0; at < this.keys.length; at += PAGE_KEYS)
      yield await this.read(this.keys.slice(at, at + PAGE_KEYS), current);
  }

  private async read(keys: readonly Buffer[], revision: number): Promise<KeyVersions[]> {
    // Revision 0 is the empty store, and cannot be read.
    const past = this.revision === 1 ? [] : await this.history.lookUp(keys, this.revision - 1);
    const current = await this.history.lookUp(keys, revision);
    return keys.map((_, at) => ({ past: past[at], current: current[at] }));
  }
}

/** Decides how to return a key to its past version. Lock entries are never changed, and no lease is ever restored. */
export function undoActionFor({ past, current }: KeyVersions, policy: UndoPolicy): UndoAction {
  if (past?.modRevision === current?.modRevision) return "keep";
  if (past === undefined) return obstacleToChange(current!, "delete", policy) ?? "delete";
  const obstacle = obstacleToRestore(past, current, policy);
  if (obstacle !== undefined) return obstacle;
  if (current === undefined) return "restore";
  // An equal value must still be written to remove a lease, unless the key may be a lock entry that needs its lease.
  const needsNoWrite = expiryOf(current) === "permanent" || expiryOf(past) === "possibleLock";
  if (!policy.rewritesEqualValues && needsNoWrite && haveSameValue(past, current)) return "keep";
  return obstacleToChange(current, "overwrite", policy) ?? "restore";
}

function obstacleToRestore(
  past: KvEntry,
  current: KvEntry | undefined,
  policy: UndoPolicy,
): UndoSkip | undefined {
  switch (expiryOf(past)) {
    case "lock":
      return "lock";
    case "expiring": {
      const isPermanent = current !== undefined && expiryOf(current) === "permanent";
      return isPermanent && !haveSameValue(past, current) ? "replacedPermanently" : "hadLease";
    }
    case "possibleLock":
      return policy.restoresPossibleLocks ? undefined : "possibleLock";
    case "unknown":
    case "unrecorded":
      return policy.restoresUnknown ? undefined : "unknownExpiry";
    case "permanent":
      return undefined;
  }
}

function obstacleToChange(
  current: KvEntry,
  change: "delete" | "overwrite",
  policy: UndoPolicy,
): UndoSkip | undefined {
  switch (expiryOf(current)) {
    case "lock":
      return change === "delete" ? "lock" : "wouldOverwriteLock";
    case "expiring":
      if (policy.replacesExpiring) return undefined;
      return change === "delete" ? "wouldDeleteLease" : "wouldOverwriteLease";
    case "possibleLock":
    case "unknown":
    case "unrecorded":
      return policy.replacesUnknown ? undefined : "unknownExpiry";
    case "permanent":
      return undefined;
  }
}

function isRestored({ past, current }: KeyVersions): boolean {
  if (past === undefined || current === undefined) return past === current;
  return haveSameValue(past, current) && expiryOf(current) === "permanent";
}

function haveSameValue(past: KvEntry, current: KvEntry): boolean {
  return past.size === current.size && past.value.equals(current.value);
}
