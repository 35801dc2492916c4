import { realClock } from "../front/real-ports.ts";
import type { DataHoldings } from "../monitor/families.ts";
import type { Clock } from "../ports.ts";
import { type DataDirectory, STORE_FILE } from "./data-directory.ts";

const RECENT_MS = 10_000;

/** Starts `measure` on each call, but waits for it only if there is no recent result. */
export function recent<T>(measure: () => Promise<T>, clock: Pick<Clock, "nowMs">): () => Promise<T> {
  let last: { readonly value: T; readonly atMs: number } | undefined;
  return async () => {
    const next = measure().then((value) => {
      last = { value, atMs: clock.nowMs() };
      return value;
    });
    next.catch(() => {});
    return last !== undefined && clock.nowMs() - last.atMs < RECENT_MS ? last.value : next;
  };
}

/** Measures what a member's data take of its machine. */
export function dataHoldings(
  { disk, machine, log }: Pick<DataDirectory, "machine" | "log" | "disk">,
  keyMemoryLimitBytes: number,
  snapshotPercent: () => number | undefined,
): () => Promise<DataHoldings> {
  // Waiting for the thread pool would cost each scrape extra turns of a busy event loop.
  const usage = recent(() => disk.usage(STORE_FILE), realClock);
  return async () => {
    const { takenBytes, freeBytes } = await usage();
    return {
      snapshotPercent: snapshotPercent(),
      keyMemoryBytes: machine.store.indexBytes,
      keyMemoryLimitBytes,
      storeFileBytes: takenBytes,
      logFileBytes: log.sizeBytes,
      diskFreeBytes: freeBytes,
    };
  };
}
