/**
 * Decides when a server collects its garbage and trims its allocator, so that its measured memory follows its load.
 * V8 lets garbage grow with the heap, and knows nothing of the memory that the keys have taken.
 */

import type { MemoryAccount } from "../../kv/platform/memory-account.ts";
import type { Clock } from "../../kv/platform/ports.ts";
import {
  GARBAGE_SHARE_MAX,
  IDLE_GARBAGE_BYTES,
  LAST_GARBAGE_SHARE,
  RETURN_PAUSE_MS,
  ROUTINE_TRIM_PAUSE_MS,
  ROUTINE_TRIM_SHARE,
  SHORTAGE_RETURN_SHARE,
} from "../policy.ts";
import type { Allocator } from "./allocator.ts";
import type { OldHeap } from "./garbage-limit.ts";

/** Makes the account return what the process does not use, before each check's figures take effect. */
export function returnFreeMemory(
  account: MemoryAccount,
  heap: Pick<OldHeap, "oldBytes" | "collectAll" | "hasBeenIdle">,
  allocator: Allocator | undefined,
  clock: Pick<Clock, "nowMs">,
): void {
  /** The least memory since the last collection. */
  let lowestBytes = heap.oldBytes();
  const returnAll = (): void => {
    heap.collectAll();
    lowestBytes = heap.oldBytes();
    if (account.isShort) allocator?.trim();
  };
  // What a burst has left behind does not grow, and causes no collection by itself.
  const returnInShortage = rationed(returnAll, RETURN_PAUSE_MS, SHORTAGE_RETURN_SHARE, clock);
  const trimRoutinely = rationed(() => allocator?.trim(), ROUTINE_TRIM_PAUSE_MS, ROUTINE_TRIM_SHARE, clock);
  account.returnMemory = () => {
    const bytes = heap.oldBytes();
    lowestBytes = Math.min(lowestBytes, bytes);
    // V8 collects when a program allocates, so the garbage of a load's last moments would stay until the next load.
    const limitBytes = Math.min(
      garbageLimitBytes(account),
      heap.hasBeenIdle() ? IDLE_GARBAGE_BYTES : Number.POSITIVE_INFINITY,
    );
    if (bytes - lowestBytes >= limitBytes) {
      returnAll();
      return true;
    }
    if (account.isShort) return returnInShortage();
    return allocator?.mayTrimRoutinely === true && trimRoutinely();
  };
}

/** Garbage may use the memory that no share needs, but must not be the reason why puts are refused. */
function garbageLimitBytes({ plan, usedBytes, freeBytes }: MemoryAccount): number {
  if (usedBytes >= plan.fullBytes) return LAST_GARBAGE_SHARE * plan.totalBytes;
  return Math.max(GARBAGE_SHARE_MAX * plan.totalBytes, freeBytes);
}

/** Returns a function that does the work unless that would exceed its share of the time, and returns whether it did. */
function rationed(
  work: () => void,
  pauseMs: number,
  timeShare: number,
  clock: Pick<Clock, "nowMs">,
): () => boolean {
  let nextMs = Number.NEGATIVE_INFINITY;
  return () => {
    const beganMs = clock.nowMs();
    if (beganMs < nextMs) return false;
    work();
    nextMs = beganMs + Math.max(pauseMs, (clock.nowMs() - beganMs) / timeShare);
    return true;
  };
}
