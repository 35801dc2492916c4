import { readdirSync, readFileSync } from "node:fs";
import { availableParallelism, cpus, release, totalmem } from "node:os";

/** What the figures were taken on, a line each. */
export function describeMachine(): string[] {
  const memoryGib = Math.round(totalmem() / 2 ** 30);
  return [
    `${availableParallelism()} cores of ${cpus()[0]?.model ?? "an unknown processor"}, ${memoryGib} GiB`,
    `Linux ${release()}, Node ${process.version}`,
  ];
}

/** The most memory that a process has ever held, in bytes (VmHWM of proc(5)). */
export function peakMemoryBytes(pid: number): number {
  const found = /^VmHWM:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"));
  if (found === null) throw new Error(`process ${pid}: no VmHWM`);
  return Number(found[1]) * 1024;
}

/** What a process has in memory now, without the pages of files, which the system takes back when it needs them. */
export function ownMemoryBytes(pid: number): number {
  const found = /^RssAnon:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"));
  if (found === null) throw new Error(`process ${pid}: no RssAnon`);
  return Number(found[1]) * 1024;
}

/** The unit of times in /proc, sysconf(_SC_CLK_TCK): 100 on all Linux that Node runs on. */
const TICKS_PER_SECOND = 100;
/** Of utime, stime, cutime and cstime behind the name of the program, see proc(5). */
const TIMES_AT = 11;

/** Processor time of a process with all its threads, and of its children that have ended, in seconds. */
export function cpuSeconds(pid: number | "self"): { readonly own: number; readonly children: number } {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const [user, system, childUser, childSystem] = fields.slice(TIMES_AT, TIMES_AT + 4).map(Number);
  return {
    own: (user! + system!) / TICKS_PER_SECOND,
    children: (childUser! + childSystem!) / TICKS_PER_SECOND,
  };
}

/** The total CPU time that these processes have used. */
export function cpuMicroseconds(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + cpuSeconds(pid).own * 1e6, 0);
}

/** The CPU time of a process's running threads, from the scheduler's counters. They are not rounded to ticks. */
export function exactCpuMs(pid: number): number {
  const nanosecondsOf = (thread: string): number =>
    Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "utf8"), 10);
  return readdirSync(`/proc/${pid}/task`).reduce((sum, thread) => sum + nanosecondsOf(thread), 0) / 1e6;
}

/** The position of majflt after the name of the program, see proc(5). */
const MAJOR_FAULTS_AT = 9;

export interface DiskReads {
  readonly bytes: number;
  /** The major page faults of all threads. */
  readonly faults: number;
  readonly mainThreadFaults: number;
}

/** What a process has read from disks since its start. Reads from the page cache do not count. */
export function diskReads(pid: number): DiskReads {
  const faultsIn = (directory: string): number => {
    const stat = readFileSync(`${directory}/stat`, "utf8");
    return Number(stat.slice(stat.lastIndexOf(")") + 2).split(" ")[MAJOR_FAULTS_AT]);
  };
  return {
    bytes: Number(/^read_bytes: (\d+)$/m.exec(readFileSync(`/proc/${pid}/io`, "utf8"))![1]),
    mainThreadFaults: faultsIn(`/proc/${pid}/task/${pid}`),
    faults: faultsIn(`/proc/${pid}`),
  };
}
