import { MemoryCgroup } from "../../test/support/memory-cgroup.ts";
import { type Running, Workspace } from "../harness/workspace.ts";

/** A workspace in which each server has a memory limit of its own. It needs the permission to create cgroups. */
export class LimitedWorkspace extends Workspace {
  private readonly limitBytes: number;
  private readonly groups = new Map<string, MemoryCgroup>();
  private readonly servers: Running[] = [];

  constructor(limitBytes: number, parent?: string) {
    super(parent);
    this.limitBytes = limitBytes;
  }

  override start(name: string, command: string, args: readonly string[]): Running {
    const group = this.groups.get(name) ?? new MemoryCgroup(this.limitBytes);
    this.groups.set(name, group);
    const [shell, ...shellArgs] = group.wrap([command, ...args]);
    const server = super.start(name, shell!, shellArgs);
    this.servers.push(server);
    return server;
  }

  /** What all servers have printed. */
  output(): string {
    return this.servers.map((server) => server.output()).join("");
  }

  /** The page cache that is charged to a server's group. */
  cacheBytes(name: string): number {
    return this.groups.get(name)!.cacheBytes();
  }

  /** How many processes the kernel has killed for exceeding their limit. */
  kills(): number {
    return [...this.groups.values()].reduce((sum, group) => sum + group.kills(), 0);
  }

  /** Like `close`, but also removes the groups. */
  async remove(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.stop("SIGKILL")));
    this.close();
    for (const group of this.groups.values()) group.remove();
    this.groups.clear();
  }
}
