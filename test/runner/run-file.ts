import { spawn } from "node:child_process";
import { type Ending, judge, type Outcome } from "./outcome.ts";
import type { TestFile } from "./test-file.ts";

/** Runs a command, and has the shell write what that took of the processor to a descriptor that the command does not get. */
const WITH_TIMES = '"$@" 3>&-; code=$?; times >&3; exit $code';
/** What a shell adds to the number of the signal that has ended a command. */
const SIGNALLED = 128;

const running = new Set<number>();

function killGroup(pid: number): void {
  try {
    process.kill(-pid, "SIGKILL");
  } catch {
    // It has just ended.
  }
}

process.on("exit", () => running.forEach(killGroup));

/**
 * Runs one file in a process group of its own, so that a time-out also ends what the test started.
 * @param command  Node's arguments
 */
export async function runFile(file: TestFile, command: readonly string[]): Promise<Outcome> {
  const started = performance.now();
  const child = spawn("sh", ["-c", WITH_TIMES, "sh", process.execPath, ...command], {
    detached: true,
    // No test calls the outside world, and with extra authorities each start of Node takes three times as long.
    env: { ...process.env, NODE_EXTRA_CA_CERTS: undefined, NO_COLOR: "1", FORCE_COLOR: "0" },
    stdio: ["ignore", "pipe", "pipe", "pipe"],
  });
  const pid = child.pid!;
  running.add(pid);
  const [output, times] = [[child.stdout!, child.stderr!], [child.stdio[3]!]].map((streams) => {
    const chunks: Buffer[] = [];
    for (const stream of streams) stream.on("data", (chunk: Buffer) => chunks.push(chunk));
    return () => Buffer.concat(chunks).toString();
  });
  let timedOut = false;
  const timer = setTimeout(() => {
    timedOut = true;
    killGroup(pid);
  }, file.limitMs);
  const code = await new Promise<number | null>((resolve) => child.on("close", resolve));
  clearTimeout(timer);
  running.delete(pid);
  const ending: Ending = {
    output: output!(),
    exit: timedOut ? `not done after ${file.limitMs} ms` : exitInWords(code),
    seconds: (performance.now() - started) / 1000,
    cpuSeconds: cpuSecondsOf(times!()),
  };
  return judge(file, ending);
}

function exitInWords(code: number | null): string {
  if (code === null) return "ended by a signal";
  return code > SIGNALLED ? `ended by signal ${code - SIGNALLED}` : `exit ${code}`;
}

/** Of times(1p): a line for the shell, and one for the commands that it ran, such as `1m2.34s 0m0.56s`. */
function cpuSecondsOf(times: string): number | undefined {
  const parts = [...times.matchAll(/(\d+)m([\d.]+)s/g)].map(
    ([, minutes, rest]) => 60 * Number(minutes) + Number(rest),
  );
  return parts.length === 4 ? parts[2]! + parts[3]! : undefined;
}
