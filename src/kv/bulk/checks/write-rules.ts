/**
 * This folder finds the reasons to refuse a change or to skip a key. It may read the store, but writes nothing. Start reading
 * here, at the rules for locks and leases: lock entries are never changed, and no lease is ever restored.
 */
import type { KvEntry } from "../../client/keys/entries.ts";
import { type Expiry, expiryOf } from "../../protocol/model/expiry.ts";
import type { KeyVersions } from "../reading/differences.ts";

/** The choices in writing an earlier value of a key. Each is off by default. */
export interface WritePolicy {
  /** Write a value that had a lease as a permanent key. */
  readonly writesExpiring?: boolean | undefined;
  /** Write a value whose expiry is unknown as a permanent key. */
  readonly writesUnknown?: boolean | undefined;
  /** Write a value of unknown expiry even if its key has the form of a lock key. */
  readonly writesPossibleLocks?: boolean | undefined;
  /** Overwrite or delete a key that currently has a lease. */
  readonly replacesExpiring?: boolean | undefined;
  /** Overwrite or delete a key whose current expiry the server cannot report. */
  readonly replacesUnknown?: boolean | undefined;
  /** Write the old value even if the key already has it. */
  readonly rewritesEqualValues?: boolean | undefined;
}

/** Why a key is not restored. */
export type RestoreObstacle =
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

export type RestoreAction = "restore" | "delete" | "keep" | RestoreObstacle;

/** Decides how to return a key to its past version. */
export function restoreActionFor({ past, current }: KeyVersions, policy: WritePolicy): RestoreAction {
  if (past?.modRevision === current?.modRevision) return "keep";
  if (past === undefined) return obstacleToChange(current!, "delete", policy) ?? "delete";
  const isPermanent = current !== undefined && expiryOf(current) === "permanent";
  const isEqual = past.size === current?.size && past.value.equals(current.value);
  const obstacle = obstacleToWrite(expiryOf(past), policy);
  if (obstacle === "hadLease" && isPermanent && !isEqual) return "replacedPermanently";
  if (obstacle !== undefined) return obstacle;
  if (current === undefined) return "restore";
  // An equal value must still be written to remove a lease, unless the key may be a lock entry that needs its lease.
  const needsNoWrite = isPermanent || expiryOf(past) === "possibleLock";
  if (!policy.rewritesEqualValues && needsNoWrite && isEqual) return "keep";
  return obstacleToChange(current, "overwrite", policy) ?? "restore";
}

/** Returns the reason why a value with this expiry must not become a permanent key, if there is one. */
export function obstacleToWrite(expiry: Expiry, policy: WritePolicy): RestoreObstacle | undefined {
  if (expiry === "lock") return "lock";
  if (expiry === "possibleLock" && !policy.writesPossibleLocks) return "possibleLock";
  if (expiry === "expiring" && !policy.writesExpiring) return "hadLease";
  if (expiry === "unknown" && !policy.writesUnknown) return "unknownExpiry";
  return undefined;
}

/** Returns the reason why a key of the store must stay as it is, if there is one. */
export function obstacleToChange(
  current: KvEntry,
  change: "delete" | "overwrite",
  policy: WritePolicy,
): RestoreObstacle | undefined {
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
