/** Reads the memory controller of Linux's control groups, in versions 1 and 2. See cgroups(7) and cgroup_namespaces(7). */
import { posix } from "node:path";

/** Returns a file's text, or undefined if it does not exist. It throws if that is unknown. */
export type ReadText = (path: string) => string | undefined;

/** The group that this process's memory is charged to. */
export interface MemoryGroup {
  readonly version: 1 | 2;
  /** The group's directory, followed by those of the ancestors that the mount shows. */
  readonly directories: readonly string[];
}

export interface GroupLimit {
  readonly bytes: number;
  /** The file that has the limit. */
  readonly source: string;
  /** Whether an ancestor of the process's group sets the limit. */
  readonly isInherited: boolean;
}

/** A line of /proc/self/cgroup has a number, the hierarchy's controllers and the group's path. */
const V1_GROUP = /^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(.*)$/m;
const V2_GROUP = /^0::(.*)$/m;
/** Finds the root, mount point, type and options in a line of /proc/self/mountinfo. */
const CGROUP_MOUNT = /^\S+ \S+ \S+ (\S+) (\S+) .* - (cgroup2?) \S* (\S+)$/gm;

/** Returns undefined if the system has no cgroups, or no mount shows this process's group. */
export function findMemoryGroup(read: ReadText): MemoryGroup | undefined {
  const groups = read("/proc/self/cgroup") ?? "";
  // A controller belongs to one hierarchy. If version 1 has it, the groups of version 2 do not limit memory.
  const version = V1_GROUP.test(groups) ? 1 : 2;
  const group = (version === 1 ? V1_GROUP : V2_GROUP).exec(groups)?.[1];
  if (group === undefined) return undefined;
  /** Maps each mount point to the group that it shows. A later mount hides an earlier one. */
  const roots = new Map<string, string>();
  for (const [, root, mountPoint, type, options] of (read("/proc/self/mountinfo") ?? "").matchAll(
    CGROUP_MOUNT,
  )) {
    const hasMemory = version === 2 ? type === "cgroup2" : options!.split(",").includes("memory");
    if (hasMemory) roots.set(unescaped(mountPoint!), unescaped(root!));
  }
  let directories: string[] = [];
  for (const [mountPoint, root] of roots) {
    const shown = directoriesOf(group, root, mountPoint);
    if (shown.length > directories.length) directories = shown;
  }
  return directories.length === 0 ? undefined : { version, directories };
}

/** Lists the limits that the kernel enforces on a group, its own first. Reservations and soft limits are not among them. */
export function limitsOf({ version, directories }: MemoryGroup, read: ReadText): GroupLimit[] {
  const limitIn = (directory: string, file: string): GroupLimit => {
    const source = posix.join(directory, file);
    return {
      bytes: Number.parseInt(read(source) ?? "", 10),
      source,
      isInherited: directory !== directories[0],
    };
  };
  const limits: GroupLimit[] = [];
  if (version === 2) {
    for (const directory of directories)
      limits.push(limitIn(directory, "memory.max"), limitIn(directory, "memory.high"));
  } else {
    // This statistic also covers the ancestors that a container cannot see.
    const path = posix.join(directories[0]!, "memory.stat");
    const bytes = Number(/^hierarchical_memory_limit (\d+)$/m.exec(read(path) ?? "")?.[1]);
    const inherited = { bytes, source: `hierarchical_memory_limit in ${path}`, isInherited: true };
    limits.push(limitIn(directories[0]!, "memory.limit_in_bytes"), inherited);
  }
  // A file is missing if its group has no memory controller, and contains "max" if there is no limit.
  return limits.filter(({ bytes }) => bytes > 0);
}

/** Returns the memory of the group's socket buffers that counts towards its limits. In version 1, none does. */
export function socketBytesOf({ version, directories }: MemoryGroup, read: ReadText): number {
  if (version === 1) return 0;
  // A group without a memory controller is charged to its nearest ancestor that has one.
  for (const directory of directories) {
    const statistics = read(posix.join(directory, "memory.stat"));
    if (statistics !== undefined) return Number(/^sock (\d+)$/m.exec(statistics)?.[1] ?? 0);
  }
  return 0;
}

/** Returns the directories of a group and its ancestors in a mount of the group `root`, or none if it is outside. */
function directoriesOf(group: string, root: string, mountPoint: string): string[] {
  const rootNames = root.split("/").filter(Boolean);
  const names = group.split("/").filter(Boolean);
  const below = names.slice(rootNames.length);
  if (rootNames.some((name, at) => name !== names[at]) || below.includes("..")) return [];
  const directories = [mountPoint];
  for (const name of below) directories.unshift(posix.join(directories[0]!, name));
  return directories;
}

/** The kernel writes spaces and backslashes in the paths of mounts as octal escapes. */
function unescaped(path: string): string {
  return path.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}
