import type { KvEntry } from "../../../kv/client/keys/entries.ts";
import { type Expiry, expiryOf } from "../../../kv/protocol/model/expiry.ts";
import { KeptKeys } from "./kept-keys.ts";
import { LOCK_KEY, SkippedKeys, type SkipReason } from "./skipped-keys.ts";
import { hasValue, type Target } from "./store-reader.ts";

export interface PlannedWrite {
  readonly key: Buffer;
  /** The new value, or undefined to delete the key. */
  readonly value: Buffer | undefined;
  readonly lease?: KvEntry["lease"];
}

/** The revision that a key must still have. For a key that must not exist, it is 0. */
export interface RevisionCheck {
  readonly key: Buffer;
  readonly modRevision: number;
}

/** Writes that always share a transaction, such as the two halves of a move. */
export interface Step {
  readonly writes: readonly PlannedWrite[];
  readonly checks: readonly RevisionCheck[];
  /** How the step is reported if one of its checks fails. */
  readonly onConflict: SkipReason;
}

export interface ExpiryPolicy {
  /** Write values that had a lease as permanent keys. */
  readonly writesExpiring?: boolean | undefined;
  /** Write values whose expiry is unknown as permanent keys. */
  readonly writesUnknown?: boolean | undefined;
  /** Write keys of unknown expiry even if they have the form of a lock key. */
  readonly writesPossibleLocks?: boolean | undefined;
  /** Overwrite keys that currently have a lease. */
  readonly replacesExpiring?: boolean | undefined;
  /** Warn of each such key, because the user did not ask to overwrite it. */
  readonly warnsOfReplacing?: boolean | undefined;
  /** Delete keys that currently have a lease. */
  readonly deletesExpiring?: boolean | undefined;
}

export const CHANGED: SkipReason = {
  message: "skipped keys that another client changed while the command ran",
  isFailure: true,
};
export const UNKNOWN_EXPIRY: SkipReason = {
  message:
    "skipped keys that may have had a lease, which older servers did not record (--assume-permanent writes them)",
  isFailure: true,
};
export const HAD_LEASE: SkipReason = {
  message: "skipped keys that had a lease, so that they do not become permanent",
  isFailure: false,
};
export const LOSES_LEASE: SkipReason = {
  message: "warning: the input replaces keys that have a lease, and a rollback cannot restore their values",
  isFailure: false,
};
export const POSSIBLE_LOCK: SkipReason = {
  message: "skipped keys that are either lock keys or numbered keys (--assume-no-locks writes them)",
  isFailure: true,
};
export const NOT_DELETED: SkipReason = { message: "did not delete keys that have a lease", isFailure: false };
export const NOT_REPLACED: SkipReason = {
  message: "did not overwrite keys that now have a lease (--replace-expiring overwrites them)",
  isFailure: true,
};
export const TARGET_IS_LOCK: SkipReason = { message: "did not overwrite lock keys", isFailure: true };

/** Returns the reason why a value from a file must not be written, if there is one. */
export function reasonToSkip(expiry: Expiry, policy: ExpiryPolicy): SkipReason | undefined {
  if (expiry === "lock") return LOCK_KEY;
  if (expiry === "possibleLock" && !policy.writesPossibleLocks) return POSSIBLE_LOCK;
  if (expiry === "expiring" && !policy.writesExpiring) return HAD_LEASE;
  if (expiry === "unknown" && !policy.writesUnknown) return UNKNOWN_EXPIRY;
  return undefined;
}

/**
 * Decides what happens to each key of a bulk command. The command states the result that it wants, and the plan applies
 * the rules for lock keys, expiry and concurrent writers.
 */
export class Plan {
  /** The revision at which the command started. A key that was written later belongs to another client. */
  readonly revision: number;
  readonly skipped: SkippedKeys = new SkippedKeys();
  /** The keys that are written or deleted despite a doubt. */
  readonly warnings: SkippedKeys = new SkippedKeys();
  readonly kept: KeptKeys;
  unchanged = 0;
  private readonly policy: ExpiryPolicy;
  private steps: Step[] = [];

  constructor(revision: number, policy: ExpiryPolicy = {}) {
    this.revision = revision;
    this.policy = policy;
    this.kept = new KeptKeys(revision);
  }

  /** Returns the steps that were added since the last call. */
  takeSteps(): Step[] {
    const { steps } = this;
    this.steps = [];
    return steps;
  }

  /** Plans to store a value from a file as a permanent key. */
  put(key: Buffer, value: Buffer, expiry: Expiry, target: Target): void {
    const current = target === "deleted" ? undefined : target;
    const reason = reasonToSkip(expiry, this.policy);
    const hasLease = current !== undefined && expiryOf(current) !== "permanent";
    const mustLoseLease = hasLease && expiry !== "unrecorded" && expiry !== "possibleLock";
    if (reason !== undefined) this.skipped.add(reason, key);
    else if (target === "deleted") this.skipped.add(CHANGED, key);
    else if (hasValue(current, value) && !mustLoseLease) this.keep(current);
    else if (this.mayOverwrite(current)) {
      if (hasLease && this.policy.warnsOfReplacing) this.warnings.add(LOSES_LEASE, key);
      this.write({ key, value }, current);
    }
  }

  /** Plans a write that has passed the rules for locks and expiry. It applies only while the key is still `current`. */
  write(write: PlannedWrite, current: KvEntry | undefined, onConflict: SkipReason = CHANGED): void {
    const checks = [{ key: write.key, modRevision: current?.modRevision ?? 0 }];
    this.steps.push({ writes: [write], checks, onConflict });
  }

  /** Records that a key is already in the wanted state. The plan does not depend on a key that can expire. */
  keep(current: KvEntry | undefined): void {
    this.unchanged += 1;
    if (current !== undefined && expiryOf(current) === "permanent") this.kept.add(current);
  }

  /** @param warning  the doubt to report unless the key is skipped */
  delete(current: KvEntry, onConflict: SkipReason = CHANGED, warning?: SkipReason): void {
    const { key, modRevision } = current;
    const expiry = expiryOf(current);
    if (expiry === "lock") this.skipped.add(LOCK_KEY, key);
    else if (expiry === "expiring" && !this.policy.deletesExpiring) this.skipped.add(NOT_DELETED, key);
    else if (modRevision > this.revision) this.skipped.add(onConflict, key);
    else {
      if (warning !== undefined) this.warnings.add(warning, key);
      this.write({ key, value: undefined }, current, onConflict);
    }
  }

  /**
   * Plans to copy or move a value, with its lease, to `key`.
   * @param current  the target's entry, undefined if it must not exist, or "unread" to overwrite it without a check
   */
  copy(
    source: KvEntry,
    key: Buffer,
    current: Target | "unread",
    { deletesSource, sharesLease }: Readonly<Record<"deletesSource" | "sharesLease", boolean>>,
  ): void {
    const { value } = source;
    const lease = sharesLease ? source.lease : source.lease && { ...source.lease, id: undefined };
    const expiry = expiryOf(source);
    const target = typeof current === "string" ? undefined : current;
    if (expiry === "lock") this.skipped.add(LOCK_KEY, source.key);
    else if (current === "deleted") this.skipped.add(CHANGED, key);
    else if (!deletesSource && target !== undefined && isCopy(source, target)) this.unchanged += 1;
    else if (this.mayOverwrite(target)) {
      const writes: PlannedWrite[] = [{ key, value, lease }];
      const checks: RevisionCheck[] = [];
      if (deletesSource) writes.push({ key: source.key, value: undefined });
      // Require an unchanged source for a move, and also for an expiring key, whose lease may change with its value.
      if (deletesSource || expiry !== "permanent") checks.push(source);
      if (current !== "unread") checks.push({ key, modRevision: target?.modRevision ?? 0 });
      this.steps.push({ writes, checks, onConflict: CHANGED });
    }
  }

  /** Reports a source key that is still there after a move, if another client wrote it during the move. */
  leftBehind(current: KvEntry): void {
    const isNew = current.createRevision > this.revision;
    if (isNew && expiryOf(current) !== "lock") this.skipped.add(CHANGED, current.key);
  }

  /** Returns whether a key may be overwritten. If not, records it as skipped. */
  private mayOverwrite(current: KvEntry | undefined): boolean {
    if (current === undefined) return true;
    const expiry = expiryOf(current);
    if (expiry === "lock") this.skipped.add(TARGET_IS_LOCK, current.key);
    else if (current.modRevision > this.revision) this.skipped.add(CHANGED, current.key);
    else if (expiry === "expiring" && !this.policy.replacesExpiring)
      this.skipped.add(NOT_REPLACED, current.key);
    else return true;
    return false;
  }
}

function isCopy(source: KvEntry, target: KvEntry): boolean {
  const arePermanent = expiryOf(source) === "permanent" && expiryOf(target) === "permanent";
  const shareLease = source.lease?.id !== undefined && source.lease.id === target.lease?.id;
  return (arePermanent || shareLease) && hasValue(target, source.value);
}
