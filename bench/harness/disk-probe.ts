/** Tells the stalls of the disk from those of the system that is measured. */
import { open } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { percentile } from "./percentile.ts";
import type { Workspace } from "./workspace.ts";

const INTERVAL_MS = 20;
const BLOCK = Buffer.alloc(4096, 1);
/** A stall of this length delays 1% of the calls in a round of 5 s, and so decides its p99. */
const STALL_MS = 50;
/** If the disk stalls in every attempt, the system itself is the likely cause, and the last attempt counts. */
const ATTEMPTS_MAX = 3;

export interface Probed {
  /** The times of the probe's syncs during the measurement. */
  readonly syncsMs: readonly number[];
  /** How often the measurement was repeated because the disk stalled. */
  readonly repeats: number;
}

/** Overwrites and syncs a block on the workspace's disk at intervals, until `measurement` settles. */
export async function probeDisk(workspace: Workspace, measurement: Promise<unknown>): Promise<Probed> {
  let isRunning = true;
  const end = (): void => {
    isRunning = false;
  };
  measurement.then(end, end);
  const file = await open(join(workspace.directory, "disk-probe"), "w");
  const syncsMs: number[] = [];
  while (isRunning) {
    const beganMs = performance.now();
    await file.write(BLOCK, 0, BLOCK.length, 0);
    await file.datasync();
    syncsMs.push(performance.now() - beganMs);
    await sleep(INTERVAL_MS);
  }
  await file.close();
  return { syncsMs, repeats: 0 };
}

/** Repeats a measurement during which the disk has stalled. */
export async function withoutStalls<T extends Probed>(measure: () => Promise<T>): Promise<T> {
  for (let repeats = 0; ; repeats++) {
    const result = await measure();
    if (repeats + 1 === ATTEMPTS_MAX || !result.syncsMs.some((ms) => ms >= STALL_MS))
      return { ...result, repeats };
  }
}

export function probeP99Ms({ syncsMs }: Probed): number {
  return percentile([...syncsMs], 99);
}
