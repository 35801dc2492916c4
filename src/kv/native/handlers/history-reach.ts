/** How far back in time the history reaches, for the settings, the status and the metrics. */
import { KV_HISTORY_BYTES, KV_HISTORY_MS } from "../../gen/kv.ts";
import { BEGINNING_MS, limitOf } from "../state/limits.ts";
import type { StateMachine } from "../state/state-machine.ts";
import type { HandlerContext } from "./context.ts";

/** The share of the size limit from which that limit counts as reached. A compaction for size keeps about three quarters. */
const FULL_SHARE = 1 / 2;

/** Returns the earliest time at which the store can be read, or undefined if no times are recorded. */
export function earliestTimeMs({ store, stamps }: StateMachine): number | undefined {
  const { start } = stamps.clock;
  if (start === undefined || store.revision === 0) return undefined;
  return stamps.groupOf(Math.max(1, store.oldestRevision))?.timeMs ?? start.timeMs;
}

/** Returns the time from `earliestTimeMs` to the present, or undefined if it is unknown. */
export function historyReachMs({ machine, stamper }: HandlerContext): number | undefined {
  if (machine.isInstalling) return undefined;
  if (machine.revision === 0) return 0;
  const earliestMs = earliestTimeMs(machine);
  if (earliestMs === undefined) return undefined;
  return Math.floor(Math.max(stamper.nowMs(), machine.stamps.clock.latestMs) - earliestMs);
}

/** Returns the age of the oldest readable revision. If that revision has no time, the result is a lower bound. */
export function historyAgeMs(parts: HandlerContext): number {
  const { machine } = parts;
  const reachMs = historyReachMs(parts) ?? 0;
  const lastUnstamped = machine.stamps.clock.start?.revision ?? machine.revision;
  const isStamped = Math.max(1, machine.store.oldestRevision) > lastUnstamped;
  return isStamped ? reachMs : Math.max(reachMs, ageInLogTimeMs(machine));
}

/** Whether the size limit keeps the history shorter than a configured age. */
export function isHistoryShort(parts: HandlerContext): boolean {
  const { machine } = parts;
  const { oldestRevision, historyBytes } = machine.store;
  const wantedMs = limitOf(machine, KV_HISTORY_MS);
  if (!Number.isFinite(wantedMs) || oldestRevision <= 1 || machine.isInstalling) return false;
  return historyBytes >= FULL_SHARE * limitOf(machine, KV_HISTORY_BYTES) && historyAgeMs(parts) < wantedMs;
}

/** Returns how long before the last log entry the oldest readable revision was the latest. */
function ageInLogTimeMs({ store, logTimeMs, settings }: StateMachine): number {
  const { oldestRevision, revision } = store;
  if (oldestRevision === revision) return 0;
  if (oldestRevision <= 1) return logTimeMs >= BEGINNING_MS ? logTimeMs - BEGINNING_MS : logTimeMs;
  return logTimeMs - (settings.knownSinceMs ?? logTimeMs);
}
