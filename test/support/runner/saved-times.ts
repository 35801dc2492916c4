/** The elapsed time and the processor time of each test file, as of its last successful run in this clone. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../child-programs.ts";
import type { Outcome } from "./outcome.ts";

/** It is outside node_modules, which `npm ci` deletes. */
const FILE = join(ROOT, "test", "times.json");

interface Times {
  readonly seconds: number;
  readonly cpuSeconds: number;
}

function savedTimes(): Record<string, Times> {
  try {
    return JSON.parse(readFileSync(FILE, "utf8"));
  } catch {
    return {};
  }
}

export function saveTimes(outcomes: readonly Outcome[]): void {
  const times = savedTimes();
  for (const { file, failed, seconds, cpuSeconds } of outcomes)
    if (failed === 0 && cpuSeconds !== undefined) times[file.path] = { seconds, cpuSeconds };
  const existing = Object.entries(times).filter(([path]) => existsSync(join(ROOT, path)));
  writeFileSync(FILE, `${JSON.stringify(Object.fromEntries(existing), null, 2)}\n`);
}

/** Lists the costliest of these files, and the sum of all. */
export function describeSavedTimes(paths: readonly string[], count: number): string {
  const known = Object.entries(savedTimes()).filter(([path]) => paths.includes(path));
  known.sort(([, a], [, b]) => b.cpuSeconds - a.cpuSeconds);
  const total = known.reduce((sum, [, { cpuSeconds }]) => sum + cpuSeconds, 0);
  const column = (seconds: number): string => `${seconds.toFixed(1).padStart(7)} s`;
  return [
    "processor   elapsed",
    ...known
      .slice(0, count)
      .map(([path, times]) => `${column(times.cpuSeconds)} ${column(times.seconds)}  ${path}`),
    `${total.toFixed(0)} s of processor time in the ${known.length} of ${paths.length} files that have run`,
  ].join("\n");
}
