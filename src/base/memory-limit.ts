import { readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import { findMemoryGroup, limitsOf, type MemoryGroup, type ReadText, socketBytesOf } from "./os/cgroup.ts";

/** The memory that the kernel lets this process use. */
export interface MemoryLimit {
  readonly bytes: number;
  /** Where the limit is set, for the log. */
  readonly source: string;
  /** The limit that would apply without those of the group's ancestors. It is at least `bytes`. */
  readonly ownBytes: number;
}

/** Reads a process's memory limit. If a reading fails, as it does without a free file descriptor, the last one stays. */
export class MemoryLimitReader {
  private readonly readText: ReadText;
  private readonly machineBytes: () => number;
  private last: MemoryLimit | undefined;
  /** The process's group, if any limit applies to it. */
  private limitedGroup: MemoryGroup | undefined;
  private lastSocketBytes = 0;

  constructor(readText: ReadText = readIfThere, machineBytes: () => number = totalmem) {
    this.readText = readText;
    this.machineBytes = machineBytes;
  }

  /** The result of the last `read`. The first use reads the limit. */
  get latest(): MemoryLimit {
    return this.last ?? this.read();
  }

  /** Returns the lowest limit of the process's cgroup and its ancestors, or the machine's memory if that is less. */
  read(): MemoryLimit {
    try {
      const group = findMemoryGroup(this.readText);
      this.last = group === undefined ? this.limitFromNode() : this.limitOf(group);
    } catch {
      this.last ??= this.limitFromNode();
    }
    return this.last;
  }

  /** Returns the memory of the socket buffers that count towards the limit of the last `read`. */
  socketBytes(): number {
    try {
      this.lastSocketBytes =
        this.limitedGroup === undefined ? 0 : socketBytesOf(this.limitedGroup, this.readText);
    } catch {
      // The last reading stays.
    }
    return this.lastSocketBytes;
  }

  private limitOf(group: MemoryGroup): MemoryLimit {
    const machine = this.machineLimit();
    let lowest = machine;
    for (const { bytes, source, isInherited } of limitsOf(group, this.readText))
      if (bytes < lowest.bytes) lowest = { bytes, source, ownBytes: isInherited ? lowest.ownBytes : bytes };
    this.limitedGroup = lowest === machine ? undefined : group;
    return lowest;
  }

  /** Node.js may know a limit whose files this program cannot read, as under its permission model. */
  private limitFromNode(): MemoryLimit {
    const machine = this.machineLimit();
    const bytes = process.constrainedMemory() || machine.bytes;
    return bytes < machine.bytes ? { bytes, source: "reported by Node.js", ownBytes: bytes } : machine;
  }

  private machineLimit(): MemoryLimit {
    const bytes = this.machineBytes();
    return { bytes, source: "the machine's memory", ownBytes: bytes };
  }
}

/** The limit of this process. */
export const memoryLimit: MemoryLimitReader = new MemoryLimitReader();

/** Returns the limit of V8's heap. V8 gives it half of a small container, but does not see the limit of a parent group. */
export function heapLimitBytes(): number {
  const { bytes, ownBytes } = memoryLimit.latest;
  const heapBytes = getHeapStatistics().heap_size_limit;
  return bytes < ownBytes ? Math.min(heapBytes, bytes / 2) : heapBytes;
}

function readIfThere(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}
