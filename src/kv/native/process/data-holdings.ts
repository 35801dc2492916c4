import type { DataHoldings } from "../../front/monitor/families.ts";
import { realClock } from "../../front/real-ports.ts";
import { Deadline } from "../../platform/deadline.ts";
import type { Clock } from "../../platform/ports.ts";
import { type DataDirectory, STORE_FILE } from "./data-directory.ts";
import type { DiskWatchdog } from "./disk-watchdog.ts";

const RECENT_MS = 10_000;
/**
 * How long a metrics scrape waits for a disk measurement. It is short, because metrics matter most when the disk hangs.
 */
const MEASURE_WAIT_MS = 250;

/**
 * Returns a function that starts `measure`, unless it is still running. The function waits only if there is no recent
 * result, and falls back to the last result, or to `unknown`, if the measurement takes too long.
 */
export function recent<T>(
  measure: () => Promise<T>,
  unknown: T,
  clock: Pick<Clock, "nowMs" | "after">,
): () => Promise<T> {
  let last = { value: unknown, atMs: Number.NEGATIVE_INFINITY };
  let running: Promise<T> | undefined;
  return async () => {
    running ??= measure()
      .then((value) => {
        last = { value, atMs: clock.nowMs() };
        return value;
      })
      .finally(() => {
        running = undefined;
      });
    const next = running;
    next.catch(() => {});
    if (clock.nowMs() - last.atMs < RECENT_MS) return last.value;
    await new Deadline(clock, MEASURE_WAIT_MS).race(next);
    return last.value;
  };
}

/** Returns a function that measures a member's memory and disk usage, for metrics. */
export function dataHoldings(
  { disk, machine, log }: Pick<DataDirectory, "machine" | "log" | "disk">,
  keyMemoryLimitBytes: () => number,
  snapshotPercent: () => number | undefined,
  watchdog: Pick<DiskWatchdog, "pendingMs">,
  compatibleWith?: string,
): () => Promise<DataHoldings> {
  // Cache the disk usage, because measuring it in the thread pool would delay each metrics scrape on a busy server.
  const usage = recent(
    () => disk.usage(STORE_FILE),
    { takenBytes: Number.NaN, freeBytes: Number.NaN },
    realClock,
  );
  return async () => {
    const { takenBytes, freeBytes } = await usage();
    return {
      snapshotPercent: snapshotPercent(),
      keyMemoryBytes: machine.store.indexBytes,
      keyMemoryLimitBytes: keyMemoryLimitBytes(),
      storeFileBytes: takenBytes,
      logFileBytes: log.sizeBytes,
      diskFreeBytes: freeBytes,
      diskPendingMs: watchdog.pendingMs,
      compatibility: { ...machine.compatibility, compatibleWith },
    };
  };
}
