/** The processor time of each test file, as of its last successful run in this clone. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { ROOT } from "../child-programs.ts";
import type { Outcome } from "./outcome.ts";

const FILE = join(ROOT, "node_modules", ".cache", "sundial", "test-seconds.json");

function savedSeconds(): Record<string, number> {
  try {
    return JSON.parse(readFileSync(FILE, "utf8"));
  } catch {
    return {};
  }
}

export function saveTimes(outcomes: readonly Outcome[]): void {
  const seconds = savedSeconds();
  for (const { file, failed, cpuSeconds } of outcomes)
    if (failed === 0 && cpuSeconds !== undefined) seconds[file.path] = cpuSeconds;
  const existing = Object.entries(seconds).filter(([path]) => existsSync(join(ROOT, path)));
  mkdirSync(dirname(FILE), { recursive: true });
  writeFileSync(FILE, `${JSON.stringify(Object.fromEntries(existing), null, 2)}\n`);
}

/** Lists the costliest of these files, and the sum of all. */
export function describeSavedTimes(paths: readonly string[], count: number): string {
  const seconds = savedSeconds();
  const known = paths.filter((path) => path in seconds).sort((a, b) => seconds[b]! - seconds[a]!);
  const total = known.reduce((sum, path) => sum + seconds[path]!, 0);
  return [
    ...known.slice(0, count).map((path) => `${seconds[path]!.toFixed(1).padStart(7)} s  ${path}`),
    `${total.toFixed(0)} s of processor time in the ${known.length} of ${paths.length} files that have run`,
  ].join("\n");
}
