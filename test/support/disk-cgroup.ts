/** Limits on the speed of a disk, which the kernel enforces with cgroup v1. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, realpathSync, rmdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

const ROOT = "/sys/fs/cgroup/blkio";
const JOIN_GROUP = 'echo $$ > "$0/cgroup.procs" && exec "$@"';
/** The speed of a cloud's standard volume. */
const BYTES_PER_SECOND = 125_000_000;
const OPERATIONS_PER_SECOND = 3_000;

export function lackOfDiskCgroup(): string | undefined {
  return existsSync(ROOT) ? undefined : `limiting a disk needs cgroup v1; ${ROOT} is missing`;
}

/** A new cgroup, whose processes can be limited to the speed of a standard volume. */
export class DiskCgroup {
  private readonly path = mkdtempSync(join(ROOT, `sundial-test-${process.pid}-`));
  private readonly removeAtExit = (): void => {
    // After an interruption, a process may not have ended yet. The group then stays.
    try {
      rmdirSync(this.path);
    } catch {}
  };

  constructor() {
    process.on("exit", this.removeAtExit);
  }

  /** Limits the reads or the writes on the disk that holds `directory`. */
  limit(direction: "read" | "write", directory: string, bytesPerSecond: number = BYTES_PER_SECOND): void {
    const disk = diskOf(directory);
    const set = (unit: string, rate: number): void =>
      writeFileSync(join(this.path, `blkio.throttle.${direction}_${unit}_device`), `${disk} ${rate}`);
    set("bps", bytesPerSecond);
    set("iops", OPERATIONS_PER_SECOND);
  }

  add(pid: number): void {
    writeFileSync(join(this.path, "cgroup.procs"), String(pid));
  }

  /** Returns a command that runs `command` in this group, with the same process id. */
  wrap(command: readonly string[]): string[] {
    return ["sh", "-c", JOIN_GROUP, this.path, ...command];
  }

  /** The group's processes must have ended. */
  remove(): void {
    process.off("exit", this.removeAtExit);
    rmdirSync(this.path);
  }
}

/** Returns MAJOR:MINOR of the whole disk that holds a directory, because a partition cannot be throttled. */
function diskOf(directory: string): string {
  const number = execFileSync("stat", ["--format=%Hd:%Ld", directory], { encoding: "utf8" }).trim();
  const device = realpathSync(`/sys/dev/block/${number}`);
  const disk = existsSync(join(device, "partition")) ? dirname(device) : device;
  return readFileSync(join(disk, "dev"), "utf8").trim();
}
