import type { SourceFunction } from "./instrument.ts";

export interface FunctionInFile extends SourceFunction {
  /** From the root of the repository. */
  readonly path: string;
}

/** `src/kv` is large enough to be reported by folder. */
function moduleOf(path: string): string {
  const folders = path.split("/").slice(0, -1);
  return folders.slice(0, folders[1] === "kv" ? 3 : 2).join("/");
}

/**
 * Lists the functions that have not run, and then the figures of each module. A function inside a listed one is counted,
 * but not listed.
 * @param marks  1 for each of `functions` that has run
 */
export function report(functions: readonly FunctionInFile[], marks: Uint8Array): string {
  const lines: string[] = [];
  const counts = new Map<string, { all: number; run: number }>();
  const total = { all: 0, run: 0 };
  for (const [number, { path, line, name, within }] of functions.entries()) {
    const hasRun = marks[number] === 1;
    if (!hasRun && (within === undefined || marks[within] === 1))
      lines.push(`${path}:${line} ${name ?? "(callback)"}`);
    const count = counts.get(moduleOf(path)) ?? { all: 0, run: 0 };
    counts.set(moduleOf(path), count);
    for (const sum of [count, total]) {
      sum.all += 1;
      if (hasRun) sum.run += 1;
    }
  }
  lines.push("");
  for (const [module, { all, run }] of [...counts, ["all", total] as const])
    lines.push(`${module}: ${run} of ${all} functions have run (${((100 * run) / all).toFixed(1)}%)`);
  return lines.join("\n");
}
