import { readFileSync } from "node:fs";

/**
 * Returns the process's limit on open files, including sockets, or `MAX_SAFE_INTEGER` if it is unknown. Node raises it
 * to the hard limit at startup.
 */
export function openFilesLimit(path: string = "/proc/self/limits"): number {
  try {
    const limit = /^Max open files +(\d+)/m.exec(readFileSync(path, "latin1"));
    return limit === null ? Number.MAX_SAFE_INTEGER : Number(limit[1]);
  } catch {
    // Assume that there is no limit if /proc/self/limits cannot be read, as on systems other than Linux.
    return Number.MAX_SAFE_INTEGER;
  }
}
