import { KV_HISTORY_BYTES, KV_HISTORY_CHANGES, KV_HISTORY_MS } from "../../gen/kv.ts";
import { DEFAULT_LIMITS } from "../../protocol/model/default-limits.ts";
import type { StateMachine } from "./state-machine.ts";

/**
 * The log time at which a new cluster starts, in milliseconds. Release 0.1.0 started at 0. For three centuries, the log
 * time therefore shows whether 0.1.0 created the cluster, whichever release runs now. This needs no new field that
 * 0.1.0 would reject.
 */
export const BEGINNING_MS = 10_000_000_000_000;

/** The settings that determine how much history is kept. */
const HISTORY_SETTINGS = [KV_HISTORY_BYTES, KV_HISTORY_MS, KV_HISTORY_CHANGES];

type Limited = Pick<StateMachine, "settings" | "hasTime" | "logTimeMs">;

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
