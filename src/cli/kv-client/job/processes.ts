import { readdirSync, readFileSync } from "node:fs";

/** Every process of a job inherits this variable, with the job's mark among its words. */
export const MARK_VARIABLE = "SUNDIAL_JOB";

/** What tells the processes of one run of a command from all others. */
export interface JobId {
  readonly mark: string;
  /** Of the command; 0: it is being started. */
  readonly pid: number;
  /** The command leads a session of its own. */
  readonly isSession: boolean;
}

interface Entry {
  readonly pid: number;
  readonly parent: number;
  readonly session: number;
  readonly startTicks: number;
}

/**
 * The command and all that it has started, as far as they run. On Linux these are its session, all that have its mark, and
 * their descendants; elsewhere, its process group (a negative number) or the command alone.
 * @param sinceTicks  no process of the job is older, see `startTicks`
 */
export function processesOf({ mark, pid, isSession }: JobId, sinceTicks: number): number[] {
  if (process.platform !== "linux") {
    const target = isSession ? -pid : pid;
    return pid !== 0 && signal(target, 0) ? [target] : [];
  }
  const all = readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .flatMap((name) => entryOf(Number(name)) ?? [])
    .filter(({ startTicks }) => startTicks >= sinceTicks);
  const isOfCommand = (one: Entry): boolean => pid !== 0 && (isSession ? one.session : one.pid) === pid;
  const found = new Set(
    all.filter((one) => isOfCommand(one) || read(one.pid, "environ").includes(mark)).map((one) => one.pid),
  );
  // A set's iterator also visits what is added meanwhile.
  for (const parent of found) for (const one of all) if (one.parent === parent) found.add(one.pid);
  return [...found];
}

/** When this process began, in the system's ticks. */
export function startTicks(): number {
  return entryOf(process.pid)?.startTicks ?? 0;
}

/** Returns false when there is no such process, or it is another user's. */
export function signal(pid: number, name: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, name);
  } catch {
    return false;
  }
}

/** Stops them first, so that none starts another, or leaves its children without the parent by which they are found. */
export function killAll(job: JobId, sinceTicks: number): void {
  const stopped = new Set<number>();
  for (let count = -1; count < stopped.size; ) {
    count = stopped.size;
    for (const pid of processesOf(job, sinceTicks)) if (signal(pid, "SIGSTOP")) stopped.add(pid);
  }
  for (const pid of stopped) signal(pid, "SIGKILL");
}

/** undefined: it has ended. See proc_pid_stat(5). */
function entryOf(pid: number): Entry | undefined {
  const stat = read(pid, "stat");
  const [state, parent, , session, ...rest] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  if (stat === "" || state === "Z" || state === "X") return undefined;
  return { pid, parent: Number(parent), session: Number(session), startTicks: Number(rest[15]) };
}

function read(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "latin1");
  } catch {
    return "";
  }
}
