import { canServe } from "../../../kv/client/calls/can-serve.ts";
import { KV_STATUS } from "../../../kv/gen/kv.ts";
import { DeadConnectionError } from "../../../kv/platform/liveness/watched-link.ts";
import { backgroundClock } from "../../../kv/platform/process-clock.ts";
import { sleep } from "../../../kv/platform/sleep.ts";
import { RpcError } from "../../../oncrpc/errors.ts";
import type { RpcCaller } from "../../../oncrpc/procedure.ts";
import { RELAY_BAD_POLLS, RELAY_POLL_MS } from "../../policy.ts";

/** Receives the results of the relay's health checks. Servers are identified by their index in `--server`. */
export interface HealthListener {
  /** Called with the servers that cannot serve requests, provided that at least one other server can. */
  avoid(servers: ReadonlySet<number>): void;
  /** Called when the network has silently dropped a connection to this server, and probably the relayed ones too. */
  disconnect(server: number): void;
}

interface PolledServer {
  readonly link: RpcCaller;
  /** The cluster id from the server's last poll, or undefined if the server could not serve requests. */
  cluster?: number | undefined;
  /** The number of consecutive bad polls, or undefined until the first poll has ended. */
  badPolls?: number;
}

/** Polls each server's status. The connections themselves detect hung servers and dropped links, at any latency. */
export class ServerHealth {
  private readonly servers: readonly PolledServer[];
  private readonly listener: HealthListener;
  /** The cluster to which connections are relayed. */
  private cluster: number | undefined;

  constructor(links: readonly RpcCaller[], listener: HealthListener) {
    this.servers = links.map((link) => ({ link }));
    this.listener = listener;
  }

  /** Polls until `signal` is aborted. After the first round, a slow server does not delay the polls of the others. */
  async follow(signal: AbortSignal): Promise<void> {
    const indexes = [...this.servers.keys()];
    // Record the first polls in list order, so that the expected cluster id comes from the first working server.
    const firstPolls = await Promise.all(indexes.map((index) => this.poll(index)));
    await Promise.all(
      indexes.map(async (index) => {
        for (let cluster = firstPolls[index]; !signal.aborted; cluster = await this.poll(index)) {
          this.record(this.servers[index]!, cluster);
          await sleep(backgroundClock, RELAY_POLL_MS);
        }
      }),
    );
  }

  /** Queries a server's status. Returns its cluster id, or undefined if it cannot serve requests. */
  private async poll(index: number): Promise<number | undefined> {
    try {
      const report = await this.servers[index]!.link.call(KV_STATUS, undefined);
      return canServe(report) ? report.header.cluster : undefined;
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      if (error.cause instanceof DeadConnectionError) this.listener.disconnect(index);
      return undefined;
    }
  }

  private record(server: PolledServer, cluster: number | undefined): void {
    const { servers } = this;
    server.cluster = cluster;
    // Switch to another cluster id once all servers report it, as they do after a restore.
    if (this.cluster === undefined || servers.every((other) => other.cluster === cluster))
      this.cluster = cluster ?? this.cluster;
    server.badPolls = this.isGood(server) ? 0 : (server.badPolls ?? RELAY_BAD_POLLS) + 1;
    const bad = servers.flatMap((other, index) =>
      !this.isGood(other) && (other.badPolls ?? 0) >= RELAY_BAD_POLLS ? [index] : [],
    );
    this.listener.avoid(new Set(servers.some((other) => this.isGood(other)) ? bad : []));
  }

  private isGood({ cluster }: PolledServer): boolean {
    return cluster !== undefined && cluster === this.cluster;
  }
}
