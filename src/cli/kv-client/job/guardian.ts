/**
 * A program of its own, in a session of its own, which kills a job when `kv_client` cannot: since it has ended, or is
 * stopped until its lock runs out. It reads a `Ward` from each line of its input, which ends with `kv_client`.
 */
import { createInterface } from "node:readline";
import { type JobId, killAll } from "./processes.ts";

export interface Ward {
  /** undefined: none runs. */
  readonly job?: JobId;
  readonly sinceTicks: number;
  /** By `process.hrtime`, which all processes share. Default: never. */
  readonly deadlineMs?: number;
}

const LOOK_MS = 20;

let ward: Ward | undefined;

function kill(): void {
  if (ward?.job !== undefined) killAll(ward.job, ward.sinceTicks);
}

// What ends all processes of a terminal or a service must not end this one first.
for (const name of ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2"])
  process.on(name, () => {});

let timer: NodeJS.Timeout | undefined;
for await (const line of createInterface({ input: process.stdin })) {
  ward = JSON.parse(line) as Ward;
  clearTimeout(timer);
  if (ward.deadlineMs !== undefined)
    timer = setTimeout(
      kill,
      Math.min(2 ** 31 - 1, Math.max(LOOK_MS, ward.deadlineMs - Number(process.hrtime.bigint()) / 1e6)),
    );
}
clearTimeout(timer);
kill();
// A command that was just being started has its mark only a moment later.
if (ward?.job?.pid === 0) setTimeout(kill, LOOK_MS);
