import { KV_CLIENT } from "../../test/support/child-programs.ts";
import { clientAt } from "../../test/support/network/linked-cluster.ts";
import type { VirtualHost } from "../../test/support/network/virtual-network.ts";
import type { RealCluster } from "../../test/support/real-cluster.ts";
import { byRole, CALL_TIMEOUT_MS, type LinkedStore, LOCK_TTL_MS } from "./linked-store.ts";

/** Each client knows only its own server, as with etcd, so that failover cannot hide a failure. */
export async function sundialStore(
  cluster: RealCluster,
  hosts: readonly VirtualHost[],
): Promise<LinkedStore> {
  const leaderIndex = cluster.servers.indexOf(await cluster.leader());
  const { leader, laggard } = byRole(cluster.servers, leaderIndex);
  const allClients = cluster.servers.map((server) =>
    clientAt(cluster, server, { servers: [server.address], timeoutMs: CALL_TIMEOUT_MS }),
  );
  const clients = byRole(allClients, leaderIndex);
  return {
    hosts: byRole(hosts, leaderIndex),
    put: (at, key, value) => clients[at].put(key, value),
    get: async (at, key) => (await clients[at].get(key))?.value,
    async *watch(prefix, signal) {
      for await (const { key } of clients.follower.watch({ prefix, from: 1, signal })) yield key.toString();
    },
    async lock() {
      const lock = await clients.follower.lock("lock", { ttlMs: LOCK_TTL_MS });
      return async () => !lock.signal.aborted && (await clients.leader.get(lock.place)) !== undefined;
    },
    backupCommand(file) {
      const flags = [`--server=${leader.address}`, `--certs=${leader.certs}`];
      return [process.execPath, KV_CLIENT, ...flags, "snapshot", "save", file];
    },
    async term() {
      const [report] = await clients.leader.status();
      if (!report?.up) throw new Error(`${leader.address} does not report its status`);
      return report.header.term;
    },
    killLaggard: () => laggard.kill("SIGKILL"),
    startLaggard: () => laggard.start(),
    laggardHas: async (key) => (await clients.laggard.get(key, { serializable: true })) !== undefined,
  };
}
