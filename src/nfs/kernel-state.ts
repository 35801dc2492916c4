/** Reads the mounts and settings of the Linux kernel. Other platforms appear to have none. */
import { readFileSync } from "node:fs";

/** Returns the lines of the mount table whose mount points start with `path`. */
export function mountsStartingWith(path: string): string[] {
  const prefix = escapeMountPoint(path);
  return readOrEmpty("/proc/self/mounts")
    .split("\n")
    .filter((line) => line.split(" ")[1]?.startsWith(prefix));
}

/** A line of the mount table. See proc_pid_mountinfo(5). */
export interface MountedDevice {
  readonly id: string;
  readonly parentId: string;
  readonly device: string;
  /** The directory of the file system that appears at `path`, as the table spells it. */
  readonly subtree: string;
  readonly path: Buffer;
  readonly type: string;
}

/** Returns the mounts in the order of the mount table. */
export function mountedDevices(): MountedDevice[] {
  const lines = readOrEmpty("/proc/self/mountinfo", "latin1").split("\n").filter(Boolean);
  return lines.map((line) => {
    const [id = "", parentId = "", device = "", subtree = "", escaped = ""] = line.split(" ", 5);
    const path = escaped.replace(/\\([0-7]{3})/g, (_, octal) =>
      String.fromCharCode(Number.parseInt(octal, 8)),
    );
    const [type = ""] = line.slice(line.indexOf(" - ") + " - ".length).split(" ", 1);
    return { id, parentId, device, subtree, path: Buffer.from(path, "latin1"), type };
  });
}

export function escapeMountPoint(path: string): string {
  return path.replace(/[ \t\n\\]/g, (blank) => `\\${blank.charCodeAt(0).toString(8).padStart(3, "0")}`);
}

export function protectsHardLinks(): boolean {
  return readOrEmpty("/proc/sys/fs/protected_hardlinks").trim() === "1";
}

function readOrEmpty(path: string, encoding: BufferEncoding = "utf8"): string {
  try {
    return readFileSync(path, encoding);
  } catch {
    return "";
  }
}
