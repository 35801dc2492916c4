/** Memory limits that the kernel enforces, with cgroup v1 or v2. */
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmdirSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";

const V1_ROOT = "/sys/fs/cgroup/memory";
const V2_ROOT = "/sys/fs/cgroup";
/** Joins the group before the program starts, because V8 reads the limit only once. */
const JOIN_GROUP = 'echo $$ > "$0/cgroup.procs" && exec "$@"';
const REMOVAL_ATTEMPTS = 500;
const REMOVAL_PAUSE_MS = 20;

const groups = new Set<MemoryCgroup>();

// This listener runs first, so that the programs have ended before other listeners remove their directories.
process.prependListener("exit", () => {
  for (const group of groups) group.remove();
});

/** A new cgroup with a memory limit and no swap. It is removed when this process exits, at the latest. */
export class MemoryCgroup {
  /** The group with the limit. */
  private readonly limitedPath: string;
  /** The group with the processes. */
  private readonly path: string;
  private readonly isV1: boolean;

  /**
   * @param limitBytes  Infinity for no limit
   * @param isOnParent  whether the processes run in a child group, which has no limit of its own
   * @throws Error if the machine has no memory controller, or this user may not create groups
   */
  constructor(limitBytes: number, isOnParent = false) {
    const v1Parent = parentInV1();
    const parent = v1Parent ?? parentInV2();
    if (parent === undefined) throw new Error(`no cgroup under ${V2_ROOT} offers the memory controller`);
    this.isV1 = v1Parent !== undefined;
    // The process id alone is not unique for a test that has its own namespaces.
    this.limitedPath = mkdtempSync(join(parent, `sundial-test-${process.pid}-`));
    this.path = this.limitedPath;
    chmodSync(this.path, 0o755);
    groups.add(this);
    const limit = join(this.path, this.isV1 ? "memory.limit_in_bytes" : "memory.max");
    if (limitBytes !== Infinity) writeFileSync(limit, String(limitBytes));
    const swap = join(this.path, this.isV1 ? "memory.swappiness" : "memory.swap.max");
    if (existsSync(swap)) writeFileSync(swap, "0");
    if (isOnParent) {
      if (!this.isV1) writeFileSync(join(this.path, "cgroup.subtree_control"), "+memory");
      this.path = join(this.limitedPath, "child");
      mkdirSync(this.path);
    }
  }

  /** Returns a command that runs `command` in this group, with the same process id. */
  wrap(command: readonly string[]): string[] {
    return ["sh", "-c", JOIN_GROUP, this.path, ...command];
  }

  /** How many processes the kernel has killed for exceeding the limit. */
  kills(): number {
    const events = readFileSync(join(this.path, this.isV1 ? "memory.oom_control" : "memory.events"), "utf8");
    return Number(/^oom_kill (\d+)$/m.exec(events)?.[1] ?? 0);
  }

  /** The page cache that is charged to this group. */
  cacheBytes(): number {
    const statistics = readFileSync(join(this.path, "memory.stat"), "utf8");
    return Number((this.isV1 ? /^cache (\d+)$/m : /^file (\d+)$/m).exec(statistics)![1]);
  }

  /** Drops the page cache that is charged to this group, including mapped pages. It needs cgroup v1. */
  evictCache(): void {
    writeFileSync(join(this.path, "memory.force_empty"), "0");
  }

  /** Kills the group's processes, and removes it. It blocks, so that it also works while this process exits. */
  remove(): void {
    if (!groups.delete(this)) return;
    for (let attempt = 1; ; attempt++) {
      this.killProcesses();
      try {
        rmdirSync(this.path);
        break;
      } catch (error) {
        if (attempt === REMOVAL_ATTEMPTS) throw error;
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, REMOVAL_PAUSE_MS);
      }
    }
    if (this.path !== this.limitedPath) rmdirSync(this.limitedPath);
  }

  private killProcesses(): void {
    for (const pid of readFileSync(join(this.path, "cgroup.procs"), "utf8").match(/[1-9]\d*/g) ?? []) {
      try {
        process.kill(Number(pid), "SIGKILL");
      } catch {
        // The process has just ended.
      }
    }
  }
}

/** For `testThatNeeds`: the reason why no memory cgroup can be created, or undefined if one can. */
export function lackOfMemoryCgroup(): string | undefined {
  try {
    new MemoryCgroup(2 ** 30).remove();
    return undefined;
  } catch (error) {
    return `root and a memory cgroup are needed: ${(error as Error).message}`;
  }
}

function ownGroup(pattern: RegExp): string | undefined {
  return pattern.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1];
}

/** In a container, the mount may show only the container's own group, as the root. */
function parentInV1(): string | undefined {
  const own = ownGroup(/^\d+:memory:(.*)$/m);
  return own === undefined ? undefined : [join(V1_ROOT, own), V1_ROOT].find((path) => existsSync(path));
}

/** In v2, a group with processes cannot pass a controller to its children. This finds the nearest ancestor that does. */
function parentInV2(): string | undefined {
  const own = join(V2_ROOT, ownGroup(/^0::(.*)$/m) ?? "");
  for (let path = own; path.startsWith(V2_ROOT); path = dirname(path)) {
    const controllers = join(path, "cgroup.subtree_control");
    if (existsSync(controllers) && /\bmemory\b/.test(readFileSync(controllers, "utf8"))) return path;
  }
  return undefined;
}
