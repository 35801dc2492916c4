import type { OnEvent } from "../../events/events.ts";
import type { MemoryAccount } from "../../platform/memory-account.ts";
import type { Clock } from "../../platform/ports.ts";
import { WARNING_SHARE } from "../../protocol/resources.ts";
import { MEMORY_RECOVERED_AFTER_MS, MEMORY_RECOVERED_SHARE, MEMORY_SHORT_QUIET_MS } from "../policy.ts";

/**
 * Reports when a server's memory nears its limit, is short, and has recovered. A server can be killed within a
 * second, so a rise is reported at the first measurement that shows it. Only the recovery is delayed, so that a figure
 * that hovers around a threshold is reported once.
 */
export function warnOfMemory(account: MemoryAccount, clock: Pick<Clock, "nowMs">, onEvent: OnEvent): void {
  let hasWarned = false;
  let lastHighMs = Number.NEGATIVE_INFINITY;
  let lastShortMs = Number.NEGATIVE_INFINITY;
  const report = (kind: "memoryNearLimit" | "memoryExhausted" | "memoryRecovered"): void => {
    hasWarned = kind !== "memoryRecovered";
    const { chargedBytes: used, plan } = account;
    const resource = { name: "memory", used, limit: plan.totalBytes, refusing: false, holder: null };
    onEvent({ kind, resource });
  };
  account.onCheck(() => {
    const nowMs = clock.nowMs();
    const share = account.chargedBytes / account.plan.totalBytes;
    if (share > MEMORY_RECOVERED_SHARE) lastHighMs = nowMs;
    if (account.isShort) {
      if (nowMs - lastShortMs >= MEMORY_SHORT_QUIET_MS) report("memoryExhausted");
      lastShortMs = nowMs;
    } else if (!hasWarned) {
      if (share > WARNING_SHARE) report("memoryNearLimit");
    } else if (nowMs - lastHighMs >= MEMORY_RECOVERED_AFTER_MS) {
      lastShortMs = Number.NEGATIVE_INFINITY;
      report("memoryRecovered");
    }
  });
}
