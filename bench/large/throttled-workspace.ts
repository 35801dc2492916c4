import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, realpathSync, rmdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { lackOfMemoryCgroup } from "../../test/support/memory-cgroup.ts";
import type { Running } from "../harness/workspace.ts";
import { LimitedWorkspace } from "../size/limited-workspace.ts";

const BLKIO_ROOT = "/sys/fs/cgroup/blkio";
/** The speed of a cloud's standard volume. */
const READ_BYTES_PER_SECOND = 125_000_000;
const READS_PER_SECOND = 3_000;

/** @throws Error if this machine cannot limit a server's memory and reads */
export function requireThrottling(): void {
  const lack = lackOfMemoryCgroup();
  if (lack !== undefined) throw new Error(lack);
  if (!existsSync(BLKIO_ROOT)) throw new Error(`limiting reads needs cgroup v1; ${BLKIO_ROOT} is missing`);
}

/** A workspace in which each server has its own limits on memory and on disk reads. It needs cgroup v1. */
export class ThrottledWorkspace extends LimitedWorkspace {
  private readonly diskGroups = new Set<string>();
  private isThrottled = false;

  override start(name: string, command: string, args: readonly string[]): Running {
    const group = join(BLKIO_ROOT, `sundial-bench-${process.pid}-${name}`);
    mkdirSync(group, { recursive: true });
    this.diskGroups.add(group);
    if (this.isThrottled) this.limitReads(group);
    const server = super.start(name, command, args);
    writeFileSync(join(group, "cgroup.procs"), String(server.pid));
    return server;
  }

  /** Limits the reads of the running servers, and of all later servers. */
  throttle(): void {
    this.isThrottled = true;
    for (const group of this.diskGroups) this.limitReads(group);
  }

  /** The servers must have ended, as they have in `remove` and when this process exits. */
  override close(): void {
    super.close();
    for (const group of this.diskGroups) rmdirSync(group);
    this.diskGroups.clear();
  }

  private limitReads(group: string): void {
    const disk = diskOf(this.directory);
    writeFileSync(join(group, "blkio.throttle.read_bps_device"), `${disk} ${READ_BYTES_PER_SECOND}`);
    writeFileSync(join(group, "blkio.throttle.read_iops_device"), `${disk} ${READS_PER_SECOND}`);
  }
}

/** Returns MAJOR:MINOR of the whole disk that holds a directory, because a partition cannot be throttled. */
function diskOf(directory: string): string {
  const number = execFileSync("stat", ["--format=%Hd:%Ld", directory], { encoding: "utf8" }).trim();
  const device = realpathSync(`/sys/dev/block/${number}`);
  const disk = existsSync(join(device, "partition")) ? dirname(device) : device;
  return readFileSync(join(disk, "dev"), "utf8").trim();
}
