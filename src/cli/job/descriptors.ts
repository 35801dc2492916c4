/** The file descriptors that a job receives in addition to the standard streams. They are only passed on Linux. */
import { constants, openSync, readdirSync, unlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { descriptorTarget, readProcessFile } from "../../base/os/job-processes.ts";

const FIRST_EXTRA = 3;
/**
 * The lowest descriptor for the file that marks a job's processes. It is well above the numbers that shells assign, and
 * below 200, which scripts often use with flock.
 */
const FIRST_MARK_DESCRIPTOR = 150;
const OPEN_FILES_NEEDED = 256;

export interface MarkFile {
  /** The file's descriptor number in this process. The caller must close it. */
  readonly own: number;
  /** The descriptor number under which the job's processes inherit the file. */
  readonly inJob: number;
}

interface Descriptor {
  readonly number: number;
  readonly target: string;
  readonly flags: number;
}

/**
 * Opens an empty, deleted file whose name contains `mark`, the job's random id. The job's processes inherit it, and can
 * be recognised by it. Returns undefined if the file cannot be opened.
 */
export function openMarkFile(mark: string): MarkFile | undefined {
  const limit = Number(/^Max open files\s+(\d+)/m.exec(readProcessFile("self", "limits"))?.[1] ?? 0);
  if (limit < OPEN_FILES_NEEDED) return undefined;
  for (const directory of ["/dev/shm", tmpdir()]) {
    const path = join(directory, `sundial-job-${mark}`);
    try {
      const own = openSync(path, constants.O_RDONLY | constants.O_CREAT | constants.O_EXCL, 0o400);
      unlinkSync(path);
      let inJob = FIRST_MARK_DESCRIPTOR;
      while (descriptorTarget("self", inJob) !== "") inJob += 1;
      return { own, inJob };
    } catch {
      // Try the next directory. If none works, the job's processes are still found by environment, session and parent.
    }
  }
  return undefined;
}

/** Returns the entries of `spawn`'s `stdio` option from descriptor 3 on. */
export function extraStdio(
  inherited: readonly number[],
  markFile: MarkFile | undefined,
): (number | "ignore")[] {
  const stdio: number[] = [];
  for (const number of inherited) stdio[number] = number;
  if (markFile !== undefined) stdio[markFile.inJob] = markFile.own;
  return Array.from(stdio, (number) => number ?? "ignore").slice(FIRST_EXTRA);
}

/**
 * Returns the descriptors from 3 on that this process inherited. Node sets close-on-exec on inherited descriptors, so
 * that flag does not distinguish them from its own. Call this while the program has no file open.
 */
export function inheritedDescriptors(): number[] {
  if (process.platform !== "linux") return [];
  const open = readdirSync("/proc/self/fd")
    .map(Number)
    .filter((number) => number >= FIRST_EXTRA)
    .map(describe)
    .filter(({ target }) => target !== "");
  return open.filter((descriptor) => !belongsToNode(descriptor, open)).map(({ number }) => number);
}

function describe(number: number): Descriptor {
  const octalFlags = /^flags:\s*(\d+)/m.exec(readProcessFile("self", `fdinfo/${number}`))?.[1] ?? "0";
  return { number, target: descriptorTarget("self", number), flags: Number.parseInt(octalFlags, 8) };
}

/**
 * Node's own descriptors are event queues, non-blocking sockets, and pipes of which it holds both ends. An inherited
 * descriptor can look the same, like the jobserver pipe of make, but then the parent process has it too.
 */
function belongsToNode({ number, target, flags }: Descriptor, open: readonly Descriptor[]): boolean {
  if (target.startsWith("anon_inode:")) return true;
  if (descriptorTarget(process.ppid, number) === target) return false;
  if (target.startsWith("socket:")) return (flags & constants.O_NONBLOCK) !== 0;
  if (target.startsWith("pipe:"))
    return open.some(
      (other) =>
        other.target === target && (other.flags & constants.O_WRONLY) !== (flags & constants.O_WRONLY),
    );
  return false;
}
