import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import {
  enterJobObject,
  loadJobObjects,
  membersOfJobObject,
  releaseJobObject,
  sealJobObject,
} from "./job-object.ts";
import { IS_WINDOWS } from "./platform.ts";

/** The variable that identifies a job's processes. It lists the random ids (marks) of the job and enclosing jobs. */
export const MARK_VARIABLE = "SUNDIAL_JOB";

/** Programs that run a command as another user and forward SIGTERM to it. */
const SIGNAL_FORWARDERS = ["sudo", "su"];

/** Identifies the processes of one run of a command. It is sent to the guardian as JSON. */
export interface JobIdentity {
  /** The job's random id, which its processes inherit in their environment. */
  readonly mark: string;
  /** An inherited file descriptor whose file name contains the mark. Unlike the environment, it survives `su -`. */
  readonly markDescriptor?: number | undefined;
  /** No process of the job started before this time, in clock ticks since boot. */
  readonly sinceTicks: number;
  /** The command's process ID, negated if it leads a process group. Undefined until the command has started. */
  target?: number;
  /** The start time of each known process, by process ID. The time guards against reused IDs. */
  members: Record<number, number>;
  /** The sessions that the job's processes created. */
  sessions: number[];
  /** The Windows job object that contains the job's processes, and the process that created it and is also a member. */
  jobObject?: { readonly name: string; readonly creator: number };
}

interface ProcessEntry {
  readonly pid: number;
  readonly name: string;
  readonly parent: number;
  readonly session: number;
  readonly isInForeground: boolean;
  readonly startTicks: number;
}

/**
 * Finds and signals the processes of a job.
 *
 * On Linux, a process belongs to the job if it has the job's mark, is in one of the job's sessions, or is the child of
 * a member. It then stays a member until it exits. On Windows, a confined job consists of the members of a job object.
 * Otherwise, the job is the command or its process group.
 */
export class JobProcesses {
  readonly identity: JobIdentity;
  /** The parent of the command sets this, because the command's process ID can then be reused. */
  hasCommandExited = false;
  /** The IDs of all processes on the machine at the last scan. */
  private scanned = new Set<number>();

  static marked(mark: string, markDescriptor?: number): JobProcesses {
    const sinceTicks = entryOf(process.pid)?.startTicks ?? 0;
    return new JobProcesses({ mark, markDescriptor, sinceTicks, members: {}, sessions: [] });
  }

  constructor(identity: JobIdentity) {
    this.identity = identity;
  }

  /** The environment variable that identifies this job's processes. It also lists the ids of enclosing jobs. */
  get variables(): NodeJS.ProcessEnv {
    return { [MARK_VARIABLE]: `${process.env[MARK_VARIABLE] ?? ""} ${this.identity.mark}`.trim() };
  }

  /**
   * Ensures that the command's descendants can be found and killed. Call it before starting the command, and at most once
   * per process: on Windows, every process that this process starts afterwards belongs to the job.
   */
  confine(): void {
    if (!IS_WINDOWS) return;
    const name = `sundial-job-${this.identity.mark}`;
    enterJobObject(name);
    this.identity.jobObject = { name, creator: process.pid };
  }

  /** Lets the remaining processes of a confined job outlive this process. */
  release(): void {
    if (this.identity.jobObject !== undefined) releaseJobObject(this.identity.jobObject.name);
  }

  addCommand(pid: number, leadsSession: boolean): void {
    this.identity.target = leadsSession ? -pid : pid;
    if (leadsSession) this.identity.sessions.push(pid);
    const entry = entryOf(pid);
    if (entry !== undefined) this.identity.members[pid] = entry.startTicks;
  }

  /**
   * Records the job's new processes while their parents still exist, and returns all its process IDs. This is cheap,
   * because it skips unrelated processes seen before.
   */
  track(): number[] {
    return this.scan(this.scanned);
  }

  /** Returns the IDs of the job's running processes. A negative ID is a process group. */
  list(): number[] {
    return this.scan(new Set());
  }

  /** Sends a signal to the command alone, or once that has exited, to the processes that it has left. */
  signalCommand(name: NodeJS.Signals): void {
    if (this.identity.target === undefined) return;
    if (this.hasCommandExited) for (const pid of this.list()) signal(pid, name);
    else signal(Math.abs(this.identity.target), name);
  }

  /** Asks the processes to exit. Windows has no such request, so they are killed there. */
  terminate(): void {
    if (IS_WINDOWS) this.kill();
    else for (const pid of this.list()) signal(pid, "SIGTERM");
  }

  kill(): void {
    if (IS_WINDOWS) this.sealAndKill();
    else this.stopAndKill();
  }

  private sealAndKill(): void {
    if (this.identity.jobObject !== undefined) sealJobObject(this.identity.jobObject.name);
    for (const pid of this.list()) signal(pid, "SIGKILL");
  }

  /** Stops all processes before killing them, so that none can start another in between. */
  private stopAndKill(): void {
    const stopped = new Set<number>();
    for (let count = -1; count < stopped.size;) {
      count = stopped.size;
      for (const pid of this.list()) if (signal(pid, "SIGSTOP")) stopped.add(pid);
    }
    const needsForwarder = this.list().some(isProtected);
    for (const pid of stopped) {
      if (needsForwarder && SIGNAL_FORWARDERS.includes(entryOf(pid)?.name ?? "")) {
        // Send sudo and su SIGTERM, which they forward. Killing them would leave no way to signal the other user's
        // command.
        signal(pid, "SIGTERM");
        signal(pid, "SIGCONT");
      } else signal(pid, "SIGKILL");
    }
  }

  private scan(skipped: ReadonlySet<number>): number[] {
    const { identity } = this;
    const { jobObject } = identity;
    if (jobObject !== undefined)
      return membersOfJobObject(jobObject.name).filter((pid) => pid !== jobObject.creator);
    if (process.platform !== "linux")
      return identity.target !== undefined && signal(identity.target, 0) ? [identity.target] : [];
    const entries = this.readEntries(skipped);
    const found = new Set(entries.filter((entry) => this.isMember(entry)));
    // Add all descendants of the job's processes. The loop also visits the entries that it adds to the set.
    for (const { pid } of found)
      for (const entry of entries) if (entry.parent === pid || entry.session === pid) found.add(entry);
    const members = [...found];
    const inOwnSession = members.filter(
      ({ pid, session }) => pid === session || identity.sessions.includes(session),
    );
    identity.sessions = [...new Set(inOwnSession.map(({ session }) => session))];
    identity.members = Object.fromEntries(members.map(({ pid, startTicks }) => [pid, startTicks]));
    return members.map(({ pid }) => pid);
  }

  private readEntries(skipped: ReadonlySet<number>): ProcessEntry[] {
    const { members, sinceTicks } = this.identity;
    const entries: ProcessEntry[] = [];
    this.scanned = new Set();
    // List /proc twice, to find the child of a process that forks and exits during the first pass.
    for (let listing = 0; listing < 2; listing++) {
      for (const pid of readdirSync("/proc").map(Number).filter(Number.isInteger)) {
        if (this.scanned.has(pid)) continue;
        this.scanned.add(pid);
        const entry = pid in members || !skipped.has(pid) ? entryOf(pid) : undefined;
        if (entry !== undefined && entry.startTicks >= sinceTicks) entries.push(entry);
      }
    }
    return entries;
  }

  private isMember({ pid, session, startTicks }: ProcessEntry): boolean {
    const { members, sessions } = this.identity;
    if (members[pid] === startTicks || sessions.includes(session) || this.hasMark(pid)) return true;
    // If the main thread has exited, look for the job's id through the other threads. An exiting main thread loses its
    // environment before its descriptors, and before it is shown as a zombie, so this check must come last.
    const mayHaveExited = readProcessFile(pid, "environ") === "";
    return mayHaveExited && threadsOf(pid).some((thread) => this.hasMark(thread));
  }

  private hasMark(thread: number): boolean {
    const { mark, markDescriptor } = this.identity;
    return (
      readProcessFile(thread, "environ").includes(mark) ||
      (markDescriptor !== undefined && descriptorTarget(thread, markDescriptor).includes(mark))
    );
  }
}

/** @throws Error with the reason, if `JobProcesses.confine` cannot work on this machine */
export function requireConfinement(): void {
  if (IS_WINDOWS) loadJobObjects();
}

function threadsOf(pid: number): number[] {
  try {
    return readdirSync(`/proc/${pid}/task`).map(Number);
  } catch {
    return [];
  }
}

/** Whether Ctrl-C on the terminal reaches this process and its children. Assumed to be true outside Linux. */
export function isInForeground(): boolean {
  return entryOf(process.pid)?.isInForeground ?? true;
}

/** Whether a process is running and this user is not permitted to signal it. */
export function isProtected(pid: number): boolean {
  return !signal(pid, 0) && entryOf(pid) !== undefined;
}

/** Sends a signal. Returns false if the process does not exist or belongs to another user. */
function signal(pid: number, name: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, name);
  } catch {
    return false;
  }
}

/** Reads a process's details from /proc/PID/stat (proc_pid_stat(5)). Returns undefined if the process has exited. */
function entryOf(pid: number): ProcessEntry | undefined {
  const stat = readProcessFile(pid, "stat");
  const nameEnd = stat.lastIndexOf(")");
  const [state, parent, group, session, , foregroundGroup, ...rest] = stat.slice(nameEnd + 2).split(" ");
  // Read the thread count, because a process whose main thread has exited is shown as a zombie while others still run.
  const threads = Number(rest[11]);
  if (stat === "" || (state === "Z" && threads <= 1) || state === "X") return undefined;
  return {
    pid,
    name: stat.slice(stat.indexOf("(") + 1, nameEnd),
    parent: Number(parent),
    session: Number(session),
    isInForeground: group === foregroundGroup,
    startTicks: Number(rest[13]),
  };
}

/** Returns a file below /proc/PID, or an empty string if it cannot be read. */
export function readProcessFile(pid: number | "self", file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "latin1");
  } catch {
    return "";
  }
}

/** Returns the name of the file that a descriptor refers to, or an empty string if it cannot be read. */
export function descriptorTarget(pid: number | "self", descriptor: number): string {
  try {
    return readlinkSync(`/proc/${pid}/fd/${descriptor}`);
  } catch {
    return "";
  }
}
