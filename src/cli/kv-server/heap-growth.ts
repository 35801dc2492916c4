/**
 * Lets V8's heap grow only while garbage collection is costly.
 *
 * V8 derives the largest young generation from the memory of the container or machine, and reaches that size under any
 * lasting load, however light. It then takes up to 128 MiB.
 */
import { memoryLimit } from "../../base/memory-limit.ts";
import {
  BUSY_COLLECTION_SHARE,
  BUSY_HEAP_GROWTH_PERCENT,
  COLLECTION_SAMPLE_MS,
  QUIET_HEAP_GROWTH_PERCENT,
  SAMPLES_UNTIL_BUSY,
  SAMPLES_UNTIL_QUIET,
} from "../policy.ts";

/** V8 reads both flags at each collection. The flags for sizes, in contrast, have no effect after startup. */
const QUIET_OLD_GENERATION = `--heap-growing-percent=${QUIET_HEAP_GROWTH_PERCENT}`;
const QUIET_FLAGS = `--semi-space-growth-factor=1 ${QUIET_OLD_GENERATION}`;
const BUSY_FLAGS = `--semi-space-growth-factor=2 --heap-growing-percent=${BUSY_HEAP_GROWTH_PERCENT}`;
const EITHER_FLAG = /^--(semi.space.growth.factor|heap.growing.percent)/;

/** Sets V8's flags for a quiet or a busy server. A short burst or lull changes nothing. */
export class HeapGrowth {
  private readonly setFlags: (flags: string) => void;
  private isBusy = false;
  private contrarySamples = 0;

  constructor(setFlags: (flags: string) => void) {
    this.setFlags = setFlags;
    setFlags(QUIET_FLAGS);
  }

  /** @param collectionShare  the share of the time since the last sample that garbage collections have taken */
  sample(collectionShare: number): void {
    const looksBusy = collectionShare >= BUSY_COLLECTION_SHARE;
    this.contrarySamples = looksBusy === this.isBusy ? 0 : this.contrarySamples + 1;
    if (this.contrarySamples < (looksBusy ? SAMPLES_UNTIL_BUSY : SAMPLES_UNTIL_QUIET)) return;
    this.isBusy = looksBusy;
    this.contrarySamples = 0;
    this.setFlags(looksBusy ? BUSY_FLAGS : QUIET_FLAGS);
  }
}

/** @param mayGrow  returns false if the heap must stay small under any load */
function adaptToLoad(setFlags: (flags: string) => void, mayGrow: () => boolean): void {
  let collectingMs = 0;
  new PerformanceObserver((list) => {
    for (const { duration } of list.getEntries()) collectingMs += duration;
  }).observe({ type: "gc" });
  const growth = new HeapGrowth(setFlags);
  setInterval(() => {
    growth.sample(mayGrow() ? collectingMs / COLLECTION_SAMPLE_MS : 0);
    collectingMs = 0;
  }, COLLECTION_SAMPLE_MS).unref();
}

/**
 * Limits the growth of the old generation, unless Node's command line sets it.
 *
 * Call this just before the engine starts, because that causes the first full collection, which sets the limit for the
 * next one. Do not call it earlier: once a V8 flag has changed, Node has to compile each of its own modules that it
 * loads. Call `adaptToLoad` after startup, so that the young generation can grow while the data is loaded.
 */
export async function limitHeapGrowth(): Promise<{ adaptToLoad(): void } | undefined> {
  if (process.execArgv.some((flag) => EITHER_FLAG.test(flag))) return undefined;
  const { getHeapStatistics, setFlagsFromString } = await import("node:v8");
  // V8 sees neither the limit of a parent group nor a later change, so it may have sized its heap for far more memory.
  const heapBytes = getHeapStatistics().heap_size_limit;
  const fitsMemory = (): boolean => heapBytes <= 2 * memoryLimit.latest.bytes;
  setFlagsFromString(fitsMemory() ? QUIET_OLD_GENERATION : QUIET_FLAGS);
  return { adaptToLoad: () => adaptToLoad(setFlagsFromString, fitsMemory) };
}
