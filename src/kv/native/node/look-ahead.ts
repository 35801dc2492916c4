import type { EntryRun } from "../../../raft/index.ts";
import type { Clock } from "../../platform/ports.ts";
import { APPLY_SLICE_MS, COLD_BATCH_RECORDS } from "../policy.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { RecordsNeeded } from "../store/cold/records-needed.ts";

/** The time for evaluating entries ahead, which is spent again when they are applied. */
const LOOK_AHEAD_MS = APPLY_SLICE_MS / 4;

/**
 * Adds the records that the following entries will probably read to those that the next entry needs. Otherwise the
 * entries would wait for the disk one after another.
 */
export function withFollowingEntries(
  needed: RecordsNeeded,
  runs: readonly EntryRun[],
  machine: StateMachine,
  clock: Pick<Clock, "nowMs">,
): RecordsNeeded {
  if (needed.revisions.length === 0) return needed;
  const revisions = [...needed.revisions];
  const endMs = clock.nowMs() + LOOK_AHEAD_MS;
  const waitingIndex = machine.appliedIndex + 1;
  for (const run of runs) {
    for (let index = Math.max(run.firstIndex, waitingIndex + 1); index <= run.lastIndex; index++) {
      if (revisions.length >= COLD_BATCH_RECORDS || clock.nowMs() >= endMs) break;
      revisions.push(...machine.recordsNeededBy(run, index));
    }
  }
  return new RecordsNeeded(revisions);
}
