import type { Mutation } from "../../../support/mutation.ts";

/** A rule by which the state machine applies the entries of an older feature level. */
export interface ReplayRule {
  readonly rule: string;
  /** The name of the recorded log whose outcome depends on the rule. */
  readonly log: string;
  /** The planted bug that removes the rule, so that the entries are applied as at the latest level. */
  readonly removal: Mutation;
}

const STATE = "src/kv/native/state";

export const REPLAY_RULES: readonly ReplayRule[] = [
  {
    rule: "below level 2, a full session table refuses a new session",
    log: "full-sessions",
    removal: { file: `${STATE}/sessions.ts`, find: "this.level.value >= ARCHIVE_LEVEL", replace: "true" },
  },
  {
    rule: "below level 3, a write leaves no time mark",
    log: "unmarked-writes",
    removal: {
      file: `${STATE}/state-machine.ts`,
      find: "this.featureLevel >= COMPACTION_LEVEL",
      replace: "true",
    },
  },
  {
    rule: "below level 5, a checkpoint without a lease history leaves no gap in that history",
    log: "first-lease",
    removal: { file: `${STATE}/lease-history.ts`, find: "this.level.value >= LEASE_LEVEL", replace: "true" },
  },
  {
    rule: "below level 7, a full lease does not expire together with a lock entry of the same id",
    log: "late-twins",
    removal: { file: `${STATE}/lease-writes.ts`, find: "featureLevel >= LATE_TWINS_LEVEL", replace: "true" },
  },
  {
    rule: "below level 13, lock entries have no reserve beyond the limit on leases",
    log: "full-leases",
    removal: { file: `${STATE}/limits.ts`, find: "featureLevel >= LOCK_RESERVE_LEVEL", replace: "true" },
  },
  {
    rule: "below level 16, a lock refuses an entry with another limit",
    log: "mixed-limits",
    removal: {
      file: `${STATE}/shared-queue-range.ts`,
      find: "state.featureLevel < MIXED_LIMITS_LEVEL",
      replace: "false",
    },
  },
  {
    rule: "below level 17, a lock is refused if the first key of its range is not one of its entries",
    log: "blocked-lock",
    removal: { file: `${STATE}/locks.ts`, find: "featureLevel < OWN_QUEUE_LEVEL ?", replace: "false ?" },
  },
  {
    rule: "below level 17, a data key in a queue's range fills one of the lock's slots",
    log: "filled-slot",
    removal: { file: `${STATE}/lock-queue.ts`, find: "featureLevel >= OWN_QUEUE_LEVEL", replace: "true" },
  },
  {
    rule: "below level 17, a lock entry replaces a data key that has its name",
    log: "replaced-key",
    removal: {
      file: `${STATE}/locks.ts`,
      find: "if (featureLevel < OWN_QUEUE_LEVEL)",
      replace: "if (false)",
    },
  },
  {
    rule: "below level 17, a lease has no grantor, so another user can shorten its TTL",
    log: "no-grantor",
    removal: { file: `${STATE}/lease-writes.ts`, find: "featureLevel >= GRANTORS_LEVEL", replace: "true" },
  },
  {
    rule: "a cluster that 0.1.0 created has no default limit on its history",
    log: "unlimited-history",
    removal: { file: `${STATE}/limits.ts`, find: "hasTime && logTimeMs < BEGINNING_MS", replace: "false" },
  },
];
