import type { RaftCluster } from "../../gen/raft.ts";
import { KvServerError } from "../../platform/server-error.ts";
import { LEAP_LEVEL } from "../../protocol/feature-level.ts";
import { LEAP_MIN, LEAP_UNIT } from "../store/format/leap.ts";
import type { OpenState } from "./open-state.ts";

/*
 * How the servers of a restored cluster agree on the revision with which it continues (ADR 10). Each proposes one as its
 * incarnation, which all others learn when the cluster is formed; the highest counts.
 */

/** The time of day reaches this in the year 2200. */
const TIME_MAX = 7.3e15;
/** In place of the first digits of the file's hash, so that servers that leap form no cluster with those that do not. */
const LEAPING = "1ea91ea9";

/**
 * The microseconds since 1970: above all that an earlier cluster can have given, also one that was restored from the same
 * file. A clock that is behind the file is of no use.
 */
export function proposalOf(revision: number, timeOfDayMs: number, random: number): number {
  const byTime = Math.min(TIME_MAX, Math.floor(timeOfDayMs) * 1_000);
  return (byTime > Math.max(revision, LEAP_MIN) ? byTime : revision + LEAP_MIN) + (random % LEAP_UNIT);
}

export function leapingHash(hash: string): string {
  return LEAPING + hash.slice(LEAPING.length);
}

/** Durable when it resolves. It may be repeated. */
export async function leap(
  { machine, log }: Pick<OpenState, "machine" | "log">,
  { index, members }: RaftCluster,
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
