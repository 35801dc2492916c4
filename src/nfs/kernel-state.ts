/** Reads the mounts and settings of the Linux kernel. Other platforms appear to have none. */
import { readFileSync } from "node:fs";

/** Returns the lines of the mount table whose mount points start with `path`. */
export function mountsStartingWith(path: string): string[] {
  const prefix = escapeMountPoint(path);
  return readOrEmpty("/proc/self/mounts")
    .split("\n")
    .filter((line) => line.split(" ")[1]?.startsWith(prefix));
}

export function escapeMountPoint(path: string): string {
  return path.replace(/[ \t\n\\]/g, (blank) => `\\${blank.charCodeAt(0).toString(8).padStart(3, "0")}`);
}

export function protectsHardLinks(): boolean {
  return readOrEmpty("/proc/sys/fs/protected_hardlinks").trim() === "1";
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
