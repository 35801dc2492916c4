/**
 * Frees short-lived buffers with minor garbage collections.
 *
 * V8 schedules minor collections by the use of its heap, and large values hardly use that. Their buffers pile up until V8
 * starts a full collection, several times a second. Node.js allocates a buffer for each read from an accepted socket, so
 * a server cannot avoid this by reusing its own.
 */
import { constants } from "node:perf_hooks";
import type { Clock } from "../../kv/platform/ports.ts";
import { backgroundClock } from "../../kv/platform/process-clock.ts";
import {
  BUFFER_CHECK_MS,
  BUFFER_CHECKS_UNTIL_QUIET,
  IDLE_SHARE,
  RETURN_PAUSE_MS,
  YOUNG_BUFFER_BYTES,
} from "../policy.ts";
import { collectGarbage } from "./garbage-collector.ts";
import type { OldHeap } from "./garbage-limit.ts";

/** The heap of this process. */
export interface ProcessHeap extends BufferHeap, OldHeap {}

export interface BufferHeap {
  /** Returns the memory of all buffers, including those that are garbage. */
  bufferBytes(): number;
  collectYoung(): void;
}

/** Requests a minor collection whenever the buffers have grown by `YOUNG_BUFFER_BYTES`. */
export class BufferCollector {
  private readonly heap: BufferHeap;
  private readonly clock: Pick<Clock, "after">;
  /** The least memory since the last collection. V8 frees buffers in the background, so it falls with a delay. */
  private lowestBytes = 0;
  /** How many more checks run unless one of them collects. There is no timer while it is 0. */
  private checksLeft = 0;

  constructor(heap: BufferHeap, clock: Pick<Clock, "after">) {
    this.heap = heap;
    this.clock = clock;
  }

  /** Watches the buffers for as long as they grow quickly. Call it after each full collection. */
  watch(): void {
    if (this.checksLeft === 0) this.checkLater();
    this.checksLeft = BUFFER_CHECKS_UNTIL_QUIET;
    this.lowestBytes = this.heap.bufferBytes();
  }

  private checkLater(): void {
    this.clock.after(BUFFER_CHECK_MS, () => this.check());
  }

  private check(): void {
    const bytes = this.heap.bufferBytes();
    if (bytes - this.lowestBytes >= YOUNG_BUFFER_BYTES) {
      this.heap.collectYoung();
      this.lowestBytes = bytes;
      this.checksLeft = BUFFER_CHECKS_UNTIL_QUIET;
    } else {
      this.lowestBytes = Math.min(this.lowestBytes, bytes);
      this.checksLeft -= 1;
    }
    if (this.checksLeft > 0) this.checkLater();
  }
}

/** Returns the heap of this process. */
export async function processHeap(): Promise<ProcessHeap> {
  const { getHeapSpaceStatistics, getHeapStatistics } = await import("node:v8");
  let sampled = performance.eventLoopUtilization();
  return {
    bufferBytes: () => getHeapStatistics().external_memory,
    collectYoung() {
      collectGarbage({ type: "minor" });
    },
    oldBytes: () =>
      getHeapSpaceStatistics().reduce(
        (sum, space) => (space.space_name === "new_space" ? sum : sum + space.space_used_size),
        getHeapStatistics().external_memory,
      ),
    collectAll() {
      collectGarbage();
      // V8 frees the buffers in the background, and finishes that before its next collection.
      collectGarbage({ type: "minor" });
    },
    hasBeenIdle() {
      const { idle, active, utilization } = performance.eventLoopUtilization(sampled);
      if (idle + active < RETURN_PAUSE_MS) return false;
      sampled = performance.eventLoopUtilization();
      return utilization < IDLE_SHARE;
    },
    pageBytes: () => getHeapStatistics().total_physical_size,
    releasePages() {
      collectGarbage({ type: "major", flavor: "last-resort" });
    },
  };
}

/** Collects the buffers of this process early from now on, whenever they have caused a full collection. */
export function collectBuffersEarly(heap: BufferHeap): void {
  const collector = new BufferCollector(heap, backgroundClock);
  const isFull = (entry: object): boolean =>
    "detail" in entry && (entry.detail as { kind: number }).kind === constants.NODE_PERFORMANCE_GC_MAJOR;
  new PerformanceObserver((list) => {
    if (list.getEntries().some(isFull)) collector.watch();
  }).observe({ type: "gc" });
}
