import { DiskCgroup, lackOfDiskCgroup } from "../../test/support/disk-cgroup.ts";
import { lackOfMemoryCgroup } from "../../test/support/memory-cgroup.ts";
import type { Running } from "../harness/workspace.ts";
import { LimitedWorkspace } from "../size/limited-workspace.ts";

/** @throws Error if this machine cannot limit a server's memory and reads */
export function requireThrottling(): void {
  const lack = lackOfMemoryCgroup() ?? lackOfDiskCgroup();
  if (lack !== undefined) throw new Error(lack);
}

/** A workspace in which each server has its own limits on memory and on disk reads. It needs cgroup v1. */
export class ThrottledWorkspace extends LimitedWorkspace {
  private readonly diskGroups = new Map<string, DiskCgroup>();
  private isThrottled = false;

  override start(name: string, command: string, args: readonly string[]): Running {
    const group = this.diskGroups.get(name) ?? new DiskCgroup();
    this.diskGroups.set(name, group);
    if (this.isThrottled) group.limit("read", this.directory);
    const server = super.start(name, command, args);
    group.add(server.pid);
    return server;
  }

  /** Limits the reads of the running servers, and of all later servers. */
  throttle(): void {
    this.isThrottled = true;
    for (const group of this.diskGroups.values()) group.limit("read", this.directory);
  }

  /** The servers must have ended, as they have in `remove` and when this process exits. */
  override close(): void {
    super.close();
    for (const group of this.diskGroups.values()) group.remove();
    this.diskGroups.clear();
  }
}
