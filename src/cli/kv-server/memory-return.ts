/** Decides when a server returns free memory to the system, so that its measured memory follows its load. */

import type { MemoryAccount } from "../../kv/platform/memory-account.ts";
import type { Clock } from "../../kv/platform/ports.ts";
import { RETURN_PAUSE_MS, ROUTINE_TRIM_SHARE, SHORTAGE_RETURN_SHARE } from "../policy.ts";
import type { Allocator } from "./allocator.ts";
import type { OldHeap } from "./garbage-limit.ts";

/**
 * Trims the allocator regularly. Before the account concludes that memory is short, it also collects the garbage,
 * because the buffers of a burst that has ended cause no collection by themselves.
 */
export function returnFreeMemory(
  account: Pick<MemoryAccount, "onCheck" | "beforeShortage">,
  heap: Pick<OldHeap, "collectAll">,
  allocator: Allocator | undefined,
  clock: Pick<Clock, "nowMs">,
): void {
  if (allocator?.mayTrimRoutinely) account.onCheck(rationed(allocator.trim, ROUTINE_TRIM_SHARE, clock));
  const returnAll = (): void => {
    heap.collectAll();
    allocator?.trim();
  };
  account.beforeShortage = rationed(returnAll, SHORTAGE_RETURN_SHARE, clock);
}

/** Returns a function that does the work unless that would exceed its share of the time. */
function rationed(work: () => void, timeShare: number, clock: Pick<Clock, "nowMs">): () => void {
  let nextMs = Number.NEGATIVE_INFINITY;
  return () => {
    const beganMs = clock.nowMs();
    if (beganMs < nextMs) return;
    work();
    nextMs = beganMs + Math.max(RETURN_PAUSE_MS, (clock.nowMs() - beganMs) / timeShare);
  };
}
