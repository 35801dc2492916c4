import { clientAt, withLinkedCluster } from "../../test/support/network/linked-cluster.ts";
import { VirtualNetwork } from "../../test/support/network/virtual-network.ts";
import type { RealCluster } from "../../test/support/real-cluster.ts";
import type { RealServer } from "../../test/support/real-server.ts";
import { sleep } from "../harness/poll.ts";
import { WARM_UP_MS } from "../harness/warm-up.ts";
import { CALL_TIMEOUT_MS, LOCK_TTL_MS } from "../links/linked-store.ts";
import { Background } from "./background.ts";
import { printTable } from "./report.ts";

/** The load is light, so that most gaps between the leader's messages last a whole heartbeat interval. */
const CALL_PAUSE_MS = 500;

interface Disturbance {
  readonly name: string;
  readonly lossPercent?: number;
  readonly start?: (cluster: RealCluster, faults: Background) => void;
}

const DISTURBANCES: readonly Disturbance[] = [
  { name: "1% packet loss", lossPercent: 1 },
  {
    name: "the leader pauses for 200 ms every 3 s",
    start: (cluster, faults) => faults.repeat(2_800, async () => freeze(await cluster.leader(), 200)),
  },
  {
    name: "each server runs for 20 ms in every 100 ms",
    start(cluster, faults) {
      // The small differences make the servers' periods drift against each other.
      for (const [index, server] of cluster.servers.entries())
        faults.repeat(20, () => freeze(server, 79 + index));
    },
  },
];

/** Sets the exit code to 1 after more than one election, a failed call or a lost lock in any cluster. */
export async function measureFalseElections({ seconds }: { seconds: number }): Promise<void> {
  const network = new VirtualNetwork();
  const rows = await Promise.all(DISTURBANCES.map((disturbance) => endure(network, disturbance, seconds)));
  printTable([`for ${seconds} s`, "elections", "completed calls", "failed calls", "lock"], rows);
}

function endure(
  network: VirtualNetwork,
  disturbance: Disturbance,
  seconds: number,
): Promise<(string | number)[]> {
  const { name, lossPercent = 0, start } = disturbance;
  const hosts = network.addHosts(3);
  return withLinkedCluster(hosts, async (cluster) => {
    const term = async (): Promise<number> => (await (await cluster.leader()).status()).header.term;
    const lock = await clientAt(cluster, await cluster.leader()).lock("lock", { ttlMs: LOCK_TTL_MS });
    const calls = new Background();
    for (const server of cluster.servers) {
      const kv = clientAt(cluster, server, { timeoutMs: CALL_TIMEOUT_MS });
      calls.repeat(CALL_PAUSE_MS, () => kv.put("key", "value"));
      calls.repeat(CALL_PAUSE_MS, () => kv.get("key"));
    }
    await sleep(WARM_UP_MS);
    const firstTerm = await term();
    const faults = new Background();
    network.shapeLinks([network.clients, ...hosts], { rttMs: 0, lossPercent });
    start?.(cluster, faults);
    await sleep(1_000 * seconds);
    await Promise.all([faults.stop(), calls.stop()]);
    await requireAllRunning(cluster);
    const elections = (await term()) - firstTerm;
    if (elections > 1 || calls.failed > 0 || faults.failed > 0 || !lock.isHeld) process.exitCode = 1;
    return [name, elections, calls.completed, calls.failed, lock.isHeld ? "held" : "lost"];
  });
}

async function requireAllRunning({ servers }: RealCluster): Promise<void> {
  const exited = servers.filter(({ isRunning }) => !isRunning);
  for (const server of exited) console.error(`server ${server.id} has exited:`, await server.ended());
  if (exited.length > 0) throw new Error("a server has exited during the run");
}

async function freeze(server: RealServer, durationMs: number): Promise<void> {
  server.signal("SIGSTOP");
  await sleep(durationMs);
  server.signal("SIGCONT");
}
