import { rmSync } from "node:fs";
import { HopelessError } from "../../test/support/eventually.ts";
import type { RestartableServer } from "../../test/support/restartable-server.ts";
import type { EndSignal } from "./kv-cluster.ts";
import { poll } from "./poll.ts";
import { STOP_TIMEOUT_MS } from "./workspace.ts";

const LEADER_TIMEOUT_MS = 30_000;

type Member = RestartableServer & { readonly dataDir: string };

/** The part of `KvCluster` that is the same for Sundial and etcd. */
export abstract class ServerGroup<Server extends Member> {
  protected readonly servers: readonly Server[];
  /** The servers that `end` has stopped, until they are restarted. */
  private readonly stopped = new Set<number>();

  constructor(servers: readonly Server[]) {
    this.servers = servers;
  }

  /** Asks the servers once, and returns the leader if they agree on one of themselves. */
  protected abstract leaderAmong(servers: readonly Server[]): Promise<Server | undefined>;

  get pids(): number[] {
    return this.servers.map(({ program }) => program.pid);
  }

  get dataDirs(): string[] {
    return this.servers.map(({ dataDir }) => dataDir);
  }

  async leader(timeoutMs: number = LEADER_TIMEOUT_MS): Promise<number> {
    const names = this.servers.map(({ name }) => name).join(", ");
    const leader = await poll(`a leader among ${names}`, timeoutMs, () => {
      const expected = this.servers.filter((_, server) => !this.stopped.has(server));
      const ended = expected.find(({ isRunning }) => !isRunning);
      if (ended !== undefined) throw new HopelessError(`${ended.name} has ended:\n${ended.stderr}`);
      return this.leaderAmong(expected);
    });
    return this.servers.indexOf(leader);
  }

  async end(server: number, signal: EndSignal): Promise<void> {
    this.stopped.add(server);
    await this.servers[server]!.killWithin(STOP_TIMEOUT_MS, signal);
  }

  restart(server: number): void {
    this.stopped.delete(server);
    this.servers[server]!.start();
  }

  async stop(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.kill("SIGKILL")));
    for (const dataDir of this.dataDirs) rmSync(dataDir, { recursive: true, force: true });
  }
}
