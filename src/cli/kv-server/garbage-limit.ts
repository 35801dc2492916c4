/**
 * Collects garbage early while a server's memory is short. V8 lets garbage grow with the heap, and knows nothing of the
 * memory that the keys have taken.
 */
import type { MemoryAccount } from "../../kv/platform/memory-account.ts";
import type { Clock } from "../../kv/platform/ports.ts";
import { GARBAGE_SHARE_MAX, PAGE_RELEASE_PAUSE_MS } from "../policy.ts";

export interface OldHeap {
  /** Returns the memory of the old generation and of all buffers, including garbage. */
  oldBytes(): number;
  /** Collects all garbage. Its buffers have been freed when this returns. */
  collectAll(): void;
  /** Returns true at most once a second, if the process has hardly worked during that second. */
  hasBeenIdle(): boolean;
  /** Returns the memory of the heap's pages that are in use, which is more than the objects in them need. */
  pageBytes(): number;
  /** Collects all garbage, compacts the heap, and returns its free pages to the system. It takes several collections. */
  releasePages(): void;
}

/**
 * Returns the heap's free pages just before the memory is short. V8 keeps the pages of its largest heap for as long
 * as the server is busy, and the keys cannot use them.
 */
export function releaseFreePages(
  account: Pick<MemoryAccount, "plan" | "headroomBytes" | "onCheck">,
  heap: Pick<OldHeap, "pageBytes" | "releasePages">,
  clock: Pick<Clock, "nowMs">,
): void {
  let mostBytes = 0;
  let releasedToBytes = heap.pageBytes();
  let nextReleaseMs = Number.NEGATIVE_INFINITY;
  account.onCheck(() => {
    const worthwhileBytes = GARBAGE_SHARE_MAX * account.plan.totalBytes;
    mostBytes = Math.max(mostBytes, heap.pageBytes());
    if (account.headroomBytes > worthwhileBytes || mostBytes - releasedToBytes < worthwhileBytes) return;
    if (clock.nowMs() < nextReleaseMs) return;
    heap.releasePages();
    releasedToBytes = heap.pageBytes();
    mostBytes = releasedToBytes;
    nextReleaseMs = clock.nowMs() + PAGE_RELEASE_PAUSE_MS;
  });
}
