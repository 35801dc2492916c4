import { spawn } from "node:child_process";
import { join } from "node:path";
import { ROOT } from "../child-programs.ts";
import type { Job } from "./jobs.ts";
import { BETWEEN_FILES } from "./one-process.ts";
import { judge, type Outcome } from "./outcome.ts";
import { raisePriority } from "./priority.ts";
import type { TestFile } from "./test-file.ts";

/** Runs a command, and has the shell write what that took of the processor to a descriptor that the command does not get. */
const WITH_TIMES = 'exec 2>&1; "$@" 3>&-; code=$?; times >&3; exit $code';
/** What a shell adds to the number of the signal that has ended a command. */
const SIGNALLED = 128;

/** The default on macOS is behind a symbolic link, and leaves too little of the 103 bytes of a socket's path. */
const TEMPORARY_DIRECTORY = process.platform === "darwin" ? { TMPDIR: "/private/tmp" } : {};

const PRELOAD = join(ROOT, "test/support/runner/preload.mjs");

/** What uvu prints for each test that has passed. */
const PASSED_MARK = "•";

const running = new Set<number>();

function killGroup(pid: number): void {
  try {
    process.kill(-pid, "SIGKILL");
  } catch {
    // It has just ended.
  }
}

process.on("exit", () => running.forEach(killGroup));

/** Runs all files of a job. When one of them ends the process, or has to be ended, the rest get another. */
export async function runJob(job: Job, onOutcome: (outcome: Outcome) => void): Promise<void> {
  for (let done = 0; done < job.files.length;)
    await runProcess(job.files.slice(done), job.command(done), (outcome) => {
      done += 1;
      onOutcome(outcome);
    });
}

/**
 * The process has a group of its own, so that a time-out also ends what a test started.
 * @param command  Node's arguments
 */
async function runProcess(
  files: readonly TestFile[],
  command: readonly string[],
  onOutcome: (outcome: Outcome) => void,
): Promise<void> {
  const child = spawn("sh", ["-c", WITH_TIMES, "sh", process.execPath, `--require=${PRELOAD}`, ...command], {
    detached: true,
    // No test calls the outside world, and with extra authorities each start of Node takes three times as long.
    env: {
      ...process.env,
      ...TEMPORARY_DIRECTORY,
      NODE_EXTRA_CA_CERTS: undefined,
      NO_COLOR: "1",
      FORCE_COLOR: "0",
    },
    stdio: ["ignore", "pipe", "ignore", "pipe"],
  });
  const pid = child.pid!;
  running.add(pid);
  if (files.some((file) => file.needsPriority)) raisePriority(pid);
  let [at, said, times, spentSeconds, timedOut] = [0, "", "", 0, false];
  let beganMs = performance.now();
  const watch = (): NodeJS.Timeout =>
    setTimeout(() => {
      timedOut = true;
      killGroup(pid);
    }, files[at]!.limitMs);
  let timer = watch();
  const end = (output: string, exit: string, allSeconds: number | undefined): void => {
    clearTimeout(timer);
    const cpuSeconds = allSeconds === undefined ? undefined : Math.max(0, allSeconds - spentSeconds);
    onOutcome(
      judge(files[at++]!, { output, exit, seconds: (performance.now() - beganMs) / 1000, cpuSeconds }),
    );
    [beganMs, spentSeconds] = [performance.now(), allSeconds ?? 0];
  };
  child.stdout!.setEncoding("utf8").on("data", (text: string) => {
    said += text;
    // The limit detects a hang. A file that keeps passing tests on a slow machine has none.
    if (text.includes(PASSED_MARK)) timer.refresh();
    for (let next = BETWEEN_FILES.exec(said); next !== null && !timedOut; next = BETWEEN_FILES.exec(said)) {
      end(said.slice(0, next.index), exitInWords(Number(next[1])), Number(next[2]));
      said = said.slice(next.index + next[0].length);
      timer = watch();
    }
  });
  child.stdio[3]!.on("data", (chunk: Buffer) => (times += chunk));
  const code = await new Promise<number | null>((resolve) => child.on("close", resolve));
  running.delete(pid);
  end(said, timedOut ? `no progress for ${files[at]!.limitMs} ms` : exitInWords(code), cpuSecondsOf(times));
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
