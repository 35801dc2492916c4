import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Running, Workspace } from "../harness/workspace.ts";

const CONTROLLER = "/sys/fs/cgroup/memory";
/** Joins the group before the program starts, because V8 reads the limit only once. */
const JOIN_GROUP = 'echo $$ > "$0/cgroup.procs" && exec "$@"';

/** A workspace in which each server has a memory limit of its own. It needs cgroup v1, and the permission to create groups. */
export class LimitedWorkspace extends Workspace {
  private readonly limitBytes: number;
  private readonly groups = new Set<string>();
  private readonly servers: Running[] = [];

  constructor(limitBytes: number) {
    super();
    this.limitBytes = limitBytes;
  }

  override start(name: string, command: string, args: readonly string[]): Running {
    const group = join(ownGroup(), `sundial-bench-${process.pid}-${name}`);
    if (!this.groups.has(group)) {
      mkdirSync(group);
      this.groups.add(group);
      writeFileSync(join(group, "memory.limit_in_bytes"), String(this.limitBytes));
      writeFileSync(join(group, "memory.swappiness"), "0");
    }
    const server = super.start(name, "sh", ["-c", JOIN_GROUP, group, command, ...args]);
    this.servers.push(server);
    return server;
  }

  /** What all servers have printed. */
  output(): string {
    return this.servers.map((server) => server.output()).join("");
  }

  /** How many processes the kernel has killed for exceeding their limit. */
  kills(): number {
    const counts = [...this.groups].map((group) => {
      const state = readFileSync(join(group, "memory.oom_control"), "utf8");
      return Number(/^oom_kill (\d+)$/m.exec(state)?.[1]);
    });
    return counts.reduce((sum, count) => sum + count, 0);
  }

  /** Like `close`, but also removes the groups, which must be empty first. */
  async remove(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.stop("SIGKILL")));
    this.close();
    for (const group of this.groups) rmdirSync(group);
    this.groups.clear();
  }
}

function ownGroup(): string {
  const path = /^\d+:memory:(.*)$/m.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1];
  if (path === undefined || !existsSync(join(CONTROLLER, path)))
    throw new Error(`this benchmark needs the memory controller of cgroup v1 at ${CONTROLLER}`);
  return join(CONTROLLER, path);
}
