/**
 * Collects garbage early while a server's memory is short. V8 lets garbage grow with the heap, and knows nothing of the
 * memory that the keys have taken.
 */
import type { MemoryAccount } from "../../kv/platform/memory-account.ts";
import { GARBAGE_SHARE_MAX } from "../policy.ts";

export interface OldHeap {
  /** Returns the memory of the old generation and of all buffers, including garbage. */
  oldBytes(): number;
  collectAll(): void;
}

/** Runs a full collection whenever the account is nearly used up, and the heap has grown enough since the last one. */
export function limitGarbage(
  account: Pick<MemoryAccount, "plan" | "freeBytes" | "onCheck">,
  heap: OldHeap,
): void {
  const garbageBytes = GARBAGE_SHARE_MAX * account.plan.totalBytes;
  /** The least memory since the last collection. V8 frees buffers in the background, so it falls with a delay. */
  let lowestBytes = heap.oldBytes();
  account.onCheck(() => {
    const bytes = heap.oldBytes();
    lowestBytes = Math.min(lowestBytes, bytes);
    const grownBytes = bytes - lowestBytes;
    if (grownBytes < garbageBytes || grownBytes < account.freeBytes) return;
    heap.collectAll();
    lowestBytes = bytes;
  });
}
