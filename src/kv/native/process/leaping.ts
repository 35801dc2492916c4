import type { RaftCommittedConfiguration } from "../../gen/raft.ts";
import { KvServerError } from "../../platform/server-error.ts";
import { LEAP_LEVEL } from "../../protocol/feature-level.ts";
import { LEAP_MIN, LEAP_UNIT } from "../../record-format/leap.ts";
import type { OpenState } from "./open-state.ts";

/**
 * The servers of a restored cluster must agree on the revision to jump ("leap") to (ADR 10). Each proposes a revision
 * as its incarnation number, which the others learn when the cluster is formed. The highest proposal wins.
 */

/** The upper limit for a revision derived from the clock: the year 2200, in microseconds since 1970. */
const TIME_MAX = 7.3e15;
/**
 * Replaces the first digits of the backup's hash on servers that skip revisions after a restore. This prevents them
 * from forming a cluster with servers that keep the backup's revisions.
 */
const LEAPING = "1ea91ea9";

/**
 * Proposes the revision at which a restored cluster continues: the microseconds since 1970. That exceeds every revision
 * of an earlier cluster, even if it was restored from the same backup. If the clock is behind the backup's revision, a
 * fixed distance is added to that revision instead.
 */
export function proposalOf(revision: number, timeOfDayMs: number, random: number): number {
  const byTime = Math.min(TIME_MAX, Math.floor(timeOfDayMs) * 1_000);
  return (byTime > Math.max(revision, LEAP_MIN) ? byTime : revision + LEAP_MIN) + (random % LEAP_UNIT);
}

export function leapingHash(hash: string): string {
  return LEAPING + hash.slice(LEAPING.length);
}

/** Advances a restored store to the agreed revision, and resolves when that is durable. It is idempotent. */
export async function leap(
  { machine, log }: Pick<OpenState, "machine" | "log">,
  { index, members }: RaftCommittedConfiguration,
): Promise<void> {
  if (index > 0)
    throw new KvServerError(
      "DISAGREEMENT",
      "the membership of the restored cluster changed before this server first started: replace it (kv_client member remove, then member add)",
    );
  const revision =
    Math.ceil(Math.max(...members.map(({ incarnation }) => incarnation)) / LEAP_UNIT) * LEAP_UNIT;
  const { store, sections, appliedIndex, appliedTerm, logTimeMs } = machine;
  if (store.revision >= revision) return;
  store.leap(revision);
  sections.featureLevel.raise(LEAP_LEVEL);
  await store.checkpoint({ logId: log.id, appliedIndex, appliedTerm, logTimeMs }, sections.takeChanges());
}
