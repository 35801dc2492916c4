import type { RangeRequest } from "../gen/etcd.ts";

/*
 * The differences between versions of etcd. Each connection learns the version of its member, so requests adapt
 * during a rolling upgrade.
 *
 * These differences need no version check, because the gateway handles them in the same way everywhere:
 *
 * - Before 3.4.20, a restart loses leases with negative ids. Lease ids have 63 bits (`leases.ts`).
 * - Before 3.5.8, a progress notification can overtake events. Watches do not use them (`revisions.ts`).
 * - Before 3.5.18, a watch that starts at the compacted revision can miss deletions. Watches start one revision
 *   early (`revisions.ts`).
 * - 3.6.0 to 3.6.11, and some releases before 3.5.32, return their status only to root. 3.5.28 does the same with
 *   the member list (`endpoint.ts`).
 * - Since 3.5.28 and 3.6.9, a renewal needs a token, which a gRPC proxy does not send (`endpoint.ts`).
 */

const OLDEST_TESTED = "3.4.0";
const FIRST_UNTESTED = "3.8.0";
export const TESTED_VERSIONS = "3.4 to 3.7";

/**
 * For each branch, the first release without a known bug that breaks Sundial's guarantees. These releases fix stale
 * reads after a pause (etcd #20418), the latest of the bugs in docs/reference/etcd-gateway.md. 3.7 has had that fix
 * from its first release.
 */
const FIRST_SAFE_RELEASES = [
  { release: "3.4.42", nextBranch: "3.5" },
  { release: "3.5.28", nextBranch: "3.6" },
  { release: "3.6.9", nextBranch: "3.7" },
] as const;

/** What the gateway may assume about one version. */
export interface VersionTraits {
  readonly isTested: boolean;
  /**
   * Whether reads can be sent in a transaction. Before 3.4.20 and 3.5.7, a full etcd rejects every transaction.
   * 3.5.0 to 3.5.6 also panic if a read-only transaction is cancelled or times out.
   */
  readonly readsInTransactions: boolean;
  /**
   * The options that make a keys-only read of one key return its lease. 3.7 serves such reads from its index, which
   * has no leases, unless they are sorted by value. For other versions, only reading the value is known to be safe.
   */
  readonly withLease: RangeRequest;
}

/** @param version  empty if the member denies access to its status, which only recent releases of 3.4 to 3.6 do */
export function traitsOf(version: string): VersionTraits {
  const isAtLeast = (other: string): boolean => !isBefore(version, other);
  const isTested = version === "" || (isAtLeast(OLDEST_TESTED) && !isAtLeast(FIRST_UNTESTED));
  return {
    isTested,
    readsInTransactions: version === "" || isAtLeast("3.5.7") || (isAtLeast("3.4.20") && !isAtLeast("3.5.0")),
    withLease: isTested ? { sortTarget: "VALUE" } : { keysOnly: false },
  };
}

/** Returns the release that an unsafe version must be upgraded to, or undefined if it is not known to be unsafe. */
export function safeVersionFor(version: string): string | undefined {
  if (version === "") return undefined;
  const release = FIRST_SAFE_RELEASES.find(({ nextBranch }) => isBefore(version, nextBranch))?.release;
  return release !== undefined && isBefore(version, release) ? release : undefined;
}

function isBefore(version: string, other: string): boolean {
  return version.localeCompare(other, "en", { numeric: true }) < 0;
}
