import { test } from "uvu";
import { CallQueue } from "../../../src/kv/client/calls/call-queue.ts";
import { KvClient, type KvClientOptions, type KvError } from "../../../src/kv/index.ts";
import { sleep } from "../../../src/kv/platform/sleep.ts";
import { RpcTimeoutError } from "../../../src/oncrpc/index.ts";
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
    const cluster = await SimulatedCluster.start({ seed: 1 });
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

/**
 * Makes a new client slow, so that a few calls overload it. Each request is delayed, which counts towards its timeout.
 * @returns a list that collects the procedure name of each request
 */
export function throttle(
  kv: KvClient,
  { callsInFlight, delayMs }: { callsInFlight: number; delayMs: number },
): string[] {
  const { world, connections } = kv.core;
  const sent: string[] = [];
  for (const servers of [connections.data, connections.control])
    Object.assign(servers, { queue: new CallQueue(world, callsInFlight) });
  const openLink = world.link.bind(world);
  world.link = (...parameters) => {
    const link = openLink(...parameters);
    const call = link.call.bind(link);
    link.call = async (procedure, args, options) => {
      const { timeoutMs = Number.POSITIVE_INFINITY } = options ?? {};
      sent.push(procedure.name);
      await sleep(world, Math.min(delayMs, timeoutMs));
      if (timeoutMs <= delayMs) throw new RpcTimeoutError("no reply", timeoutMs, true);
      return call(procedure, args, options);
    };
    return link;
  };
  return sent;
}

export async function codeOf(call: Promise<unknown>): Promise<string> {
  return ((await failureOf(call)) as KvError).code;
}
