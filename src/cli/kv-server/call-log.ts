import { logFor } from "../../base/debug-log.ts";
import type { Guard } from "../../kv/front/guard.ts";
import type { SlowCall } from "../../kv/front/monitor/slow-calls.ts";
import { KvStatus } from "../../kv/gen/kv.ts";
import { calledText } from "../../kv/protocol/call-text.ts";
import { WRITE_WAITS } from "../../kv/protocol/write-waits.ts";

/** `DEBUG=sundial:kv:calls` logs each call: what it is about, who made it, and how long it took. */
export function callLog(): Guard[] {
  const log = logFor("kv:calls");
  if (!log.enabled) return [];
  const guard: Guard = {
    begin(name, touched, { peer }) {
      const beganMs = performance.now();
      const what = calledText(name, touched);
      return (status) => {
        const end = status === undefined ? "failed" : STATUS_NAMES.get(status);
        log("%s from %s: %s in %d ms", what, peer, end, Math.round(performance.now() - beganMs));
      };
    },
  };
  return [guard];
}

/** Formats the log line for a slow call, with a breakdown of where its time went. */
export function describeSlowCall({
  name,
  touched,
  peer,
  outcome,
  ms,
  spent,
  held,
  others,
}: SlowCall): string {
  const { disk, busy, leaderless } = spent;
  const known = [
    [disk, "this server's disk"],
    [busy, "other work here"],
    [leaderless, "no leader"],
    ...held.map(([cause, heldMs]) => [heldMs, `waiting for ${WRITE_WAITS[cause].title}`] as const),
  ] as const;
  const knownMs = known.reduce((sum, [part]) => sum + part, 0);
  const parts = [...known, [ms - knownMs, "elsewhere (other servers, the network, a busy machine)"] as const];
  const shares = parts.filter(([part]) => part >= 1).map(([part, what]) => `${Math.round(part)} ms ${what}`);
  const overlap = knownMs - ms >= 1 ? " (these times overlap)" : "";
  const end = typeof outcome === "number" ? STATUS_NAMES.get(outcome) : outcome;
  const more =
    others === 0 ? "" : `; ${others} other${others === 1 ? " was" : "s were"} slow since the last such line`;
  return `slow: ${calledText(name, touched)} from ${peer}: ${end} after ${Math.round(ms)} ms: ${shares.join(", ")}${overlap}${more}`;
}

const STATUS_NAMES: ReadonlyMap<KvStatus, string> = new Map(
  Object.entries(KvStatus).map(([name, status]) => [status, name]),
);
