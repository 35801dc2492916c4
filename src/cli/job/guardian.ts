/**
 * A separate process, in its own session, that kills a job if `kv_client` exits or stays stopped until its lock
 * expires. Each line of standard input is a `GuardedJob`. The input ends when `kv_client` exits. `kv_server --dev`
 * has a guardian too.
 */
import { once } from "node:events";
import { rmSync } from "node:fs";
import { type JobIdentity, JobProcesses } from "../../base/os/job-processes.ts";
import { readLines } from "../../base/read-lines.ts";
import { TIMER_MAX_MS } from "../../base/timer-delay.ts";

export interface GuardedJob {
  /** The job to guard, or undefined while no job is running. */
  readonly job?: JobIdentity;
  /** When to kill the job, on the clock of `process.hrtime`, which all processes share. Defaults to never. */
  readonly deadlineMs?: number;
  /** A temporary directory to delete when the input ends. */
  readonly directory?: string | undefined;
}

const POLL_MS = 20;

let guarded: GuardedJob | undefined;

function kill(): void {
  if (guarded?.job !== undefined) new JobProcesses(guarded.job).kill();
}

// Ignore the signals that a terminal or service manager sends to all processes: the guardian must outlive the job.
for (const name of ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2"])
  process.on(name, () => {});

let timer: NodeJS.Timeout | undefined;
readLines(process.stdin, (line) => {
  try {
    guarded = JSON.parse(line) as GuardedJob;
  } catch {
    // An incomplete line means that kv_client was killed while writing it. The end of the input follows.
    return;
  }
  clearTimeout(timer);
  if (guarded.deadlineMs !== undefined)
    timer = setTimeout(
      kill,
      Math.min(TIMER_MAX_MS, Math.max(POLL_MS, guarded.deadlineMs - Number(process.hrtime.bigint()) / 1e6)),
    );
});
await once(process.stdin, "end");
clearTimeout(timer);
kill();
// If the command's pid is still unknown, repeat the kill shortly. A process that is being spawned does not yet have the
// environment that identifies it.
if (guarded?.job !== undefined && guarded.job.target === undefined) setTimeout(kill, POLL_MS);
if (guarded?.directory !== undefined) rmSync(guarded.directory, { recursive: true, force: true });
