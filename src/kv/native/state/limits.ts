import { KV_HISTORY_BYTES, KV_HISTORY_CHANGES, KV_HISTORY_MS } from "../../gen/kv.ts";
import { DEFAULT_LIMITS } from "../../protocol/model/default-limits.ts";
import type { StateMachine } from "./state-machine.ts";

/**
 * Where the time of a cluster begins, in milliseconds. Release 0.1.0 began at 0, so for three centuries the
 * time in its log tells which one began a cluster, whatever runs there now, and without anything that release
 * 0.1.0 would not understand.
 */
export const BEGINNING_MS = 10_000_000_000_000;

/** Decides how much history is kept. */
const HISTORY_SETTINGS = [KV_HISTORY_BYTES, KV_HISTORY_MS, KV_HISTORY_CHANGES];

type Limited = Pick<StateMachine, "settings" | "hasTime" | "logTimeMs">;

/** What a setting comes to; infinite: there is no limit. */
export function limitOf(machine: Limited, name: number): number {
  const limit = machine.settings.limitOf(name) ?? (isAsBefore(machine) ? 0 : DEFAULT_LIMITS.get(name)) ?? 0;
  return limit === 0 ? Number.POSITIVE_INFINITY : limit;
}

/** All history stays, and nobody has decided that. */
export function keepsAllUnasked(machine: Limited): boolean {
  return (
    isAsBefore(machine) && HISTORY_SETTINGS.every((name) => machine.settings.limitOf(name) === undefined)
  );
}

function isAsBefore({ hasTime, logTimeMs }: Limited): boolean {
  return hasTime && logTimeMs < BEGINNING_MS;
}
