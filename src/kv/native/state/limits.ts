/**
 * The values that affect replicated state. Unlike those in `../policy.ts`, they cannot be tuned: servers that apply the
 * same log with different values reach different states.
 */
import { KV_HISTORY_BYTES, KV_HISTORY_CHANGES, KV_HISTORY_MS, KV_SESSION_MIN_MS } from "../../gen/kv.ts";
import { LOCK_RESERVE_LEVEL } from "../../protocol/feature-level.ts";
import { DEFAULT_LIMITS } from "../../protocol/model/default-limits.ts";

// Sessions

/** The idle time after which a session expires. It is twice the guaranteed lifetime, to allow for clock drift. */
export const SESSION_IDLE_LIMIT_MS: number = 2 * KV_SESSION_MIN_MS;
/**
 * The limits on sessions. A full archive takes 256 MiB, plus 90 MiB for its index. It holds 11 million sessions, or
 * 38,000 new sessions a second for KV_SESSION_MIN_MS, which exceeds the log's throughput.
 */
export const SESSION_LIMITS = {
  sessions: 131_072,
  active: 8_192,
  archive: { pages: 4_096, pageBytes: 65_000 },
};
/**
 * The maximum number of sessions archived per write. It exceeds 1 to clear the backlog that exists when the cluster
 * reaches `ARCHIVE_LEVEL`.
 */
export const ARCHIVED_PER_WRITE_MAX = 4;

// Leases

/** The maximum number of leases, including those of lock entries. */
export const LEASES_LIMIT = 1_000_000;
/** The maximum number of keys bound to one lease, since they are deleted in one revision. */
export const LEASE_KEYS_MAX = 1000;
/** The number of lock entries that fit however many other leases exist. */
export const LOCK_ENTRIES_RESERVE = 10_000;

/** The part of the state machine on which the limit for lock entries depends. */
interface Leased {
  readonly leases: { readonly size: number; readonly lockEntryCount: number };
  readonly featureLevel: number;
}

/** Returns the maximum number of lock entries beside the other leases that exist now. */
export function lockEntriesLimit({ leases, featureLevel }: Leased): number {
  const room = LEASES_LIMIT - (leases.size - leases.lockEntryCount);
  return featureLevel >= LOCK_RESERVE_LEVEL ? Math.max(room, LOCK_ENTRIES_RESERVE) : room;
}

// The times of changes

/**
 * A clock has jumped, ahead or back, if it has moved by more than this. Downtime looks like a jump ahead, so a lower
 * limit would let an ordinary step back, such as a wrong time zone, rewrite correct times.
 */
export const CLOCK_JUMP_MS: number = 24 * 3_600_000;
/** How far before the start of a jump a returning clock may be. */
export const CLOCK_RETURN_TOLERANCE_MS = 60_000;
/** A jump ahead is final once a write has confirmed it after this much log time. */
export const CLOCK_PROBATION_MS: number = 24 * 3_600_000;
/** The minimum interval between two marks. A mark records the store's revision at a point in time. */
export const MARK_SPACING_MS = 15_000;
/** Old marks are thinned out to an interval of this fraction of their age, so a year needs only a few hundred. */
export const MARK_SPACING_SHARE = 0.05;

// Cluster settings

/**
 * The log time at which a new cluster starts, in milliseconds. Release 0.1.0 started at 0. For three centuries, the log
 * time therefore shows whether 0.1.0 created the cluster, whichever release runs now. This needs no new field that
 * 0.1.0 would reject.
 */
export const BEGINNING_MS = 10_000_000_000_000;

/** The settings that determine how much history is kept. */
const HISTORY_SETTINGS = [KV_HISTORY_BYTES, KV_HISTORY_MS, KV_HISTORY_CHANGES];

/** The part of the state machine on which the settings' effective values depend. */
interface Limited {
  readonly settings: { limitOf(name: number): number | undefined };
  readonly hasTime: boolean;
  readonly logTimeMs: number;
}

/** Returns the effective value of a setting after applying defaults, or Infinity if there is no limit. */
export function limitOf(machine: Limited, name: number): number {
  const limit =
    machine.settings.limitOf(name) ?? (isLegacyCluster(machine) ? 0 : DEFAULT_LIMITS.get(name)) ?? 0;
  return limit === 0 ? Number.POSITIVE_INFINITY : limit;
}

/** Returns whether the cluster keeps all history only because release 0.1.0 created it and no limit was ever set. */
export function keepsAllUnasked(machine: Limited): boolean {
  return (
    isLegacyCluster(machine) && HISTORY_SETTINGS.every((name) => machine.settings.limitOf(name) === undefined)
  );
}

function isLegacyCluster({ hasTime, logTimeMs }: Limited): boolean {
  return hasTime && logTimeMs < BEGINNING_MS;
}

/** The maximum combined size of the name and value in a lock request that a full store still accepts. */
export const PLACE_BYTES_MAX = 512;
