/** The part of the runner that is inside a process with several test files. */
import { existsSync, readFileSync } from "node:fs";
import { collectGarbage } from "./collect-garbage.mjs";

/** What the process says between two files: the exit code of the first, and the seconds of processor time so far. */
export const BETWEEN_FILES: RegExp = /\0next (\d+) ([\d.]+)\n/;

const TICKS_PER_SECOND = 100;

/**
 * Runs the files from the one that the first argument names. Each begins when Node has nothing left to do, which is
 * when the one before would have ended its own process: what a file leaves running is still its own failure.
 */
export function runInOneProcess(files: readonly (() => Promise<unknown>)[]): void {
  let next = Number(process.argv[2]);
  const begin = (): void => {
    process.once("beforeExit", end);
    void files[next++]!();
  };
  const end = async (code: number): Promise<void> => {
    await collectGarbage();
    if (next === files.length) return;
    process.stdout.write(`\0next ${code} ${cpuSeconds().toFixed(2)}\n`);
    process.exitCode = undefined;
    forgetSuites();
    setImmediate(begin);
  };
  begin();
}

/** uvu would run them again with the next ones. */
function forgetSuites(): void {
  const { UVU_QUEUE: queue } = globalThis as { UVU_QUEUE?: unknown[][] };
  queue?.splice(0, queue.length, [null]);
}

/** With that of the programs that have ended, where the system tells it. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  if (!existsSync("/proc/self/stat")) return (user + system) / 1e6;
  // proc_pid_stat(5): cutime and cstime, counted from behind the name.
  const [childUser, childSystem] = readFileSync("/proc/self/stat", "utf8")
    .split(") ")
    .at(-1)!
    .split(" ")
    .slice(13);
  return (user + system) / 1e6 + (Number(childUser) + Number(childSystem)) / TICKS_PER_SECOND;
}
