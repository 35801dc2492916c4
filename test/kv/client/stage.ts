import { test } from "uvu";
import { KvClient, type KvClientOptions, type KvError } from "../../../src/kv/index.ts";
import { FEATURE_LEVEL } from "../../../src/kv/protocol/feature-level.ts";
import { failureOf } from "../../support/failure.ts";
import { SimulatedClientWorld } from "../../support/simulated/client-world.ts";
import { SimulatedCluster } from "../../support/simulated/cluster.ts";

interface Stage {
  readonly cluster: SimulatedCluster;
  readonly kv: KvClient;
  readonly other: KvClient;
  /** Creates a client on the simulated host with this name. */
  readonly connect: (host: string, options?: Partial<KvClientOptions>) => KvClient;
  /** The codes of the warnings that the clients have logged. */
  readonly warnings: readonly string[];
  readonly sleep: (ms: number) => Promise<void>;
  /** Separates `kv` from all servers, until the network is healed. */
  readonly cutOff: () => void;
}

/** Declares a test with three servers and two clients, in simulated time. */
export function simulated(title: string, body: (stage: Stage) => Promise<void>): void {
  test(title, async () => {
    const cluster = await SimulatedCluster.start({ seed: 1, level: FEATURE_LEVEL });
    await cluster.converge();
    const servers = cluster.servers.map(({ address }) => address);
    const warnings: string[] = [];
    const warn = (_message: string, code: string): void => void warnings.push(code);
    const connect: Stage["connect"] = (host, options) => {
      const world = Object.assign(new SimulatedClientWorld(cluster.network, host, cluster.random), { warn });
      return new KvClient({ servers, world, ...options });
    };
    const stage: Stage = {
      cluster,
      kv: connect("kv"),
      other: connect("other"),
      connect,
      warnings,
      sleep: (ms) => new Promise((resolve) => cluster.clock.after(ms, resolve)),
      cutOff: () => cluster.network.part(["kv"], servers),
    };
    await cluster.complete(body(stage), title, 200_000);
  });
}

export async function codeOf(call: Promise<unknown>): Promise<string> {
  return ((await failureOf(call)) as KvError).code;
}
