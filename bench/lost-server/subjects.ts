import { fileURLToPath } from "node:url";
import { goCommand } from "../../test/support/languages.ts";
import { loaderFlags } from "../../test/support/loader-flags.ts";
import { clientAt, withLinkedCluster } from "../../test/support/network/linked-cluster.ts";
import type { VirtualHost } from "../../test/support/network/virtual-network.ts";
import { Driver } from "../../test/system/clients/driver.ts";
import { pythonDriver } from "../../test/system/clients/python-driver.ts";
import { sleep } from "../harness/poll.ts";
import { leaderIndexOf, withEtcdMembers } from "../links/etcd-store.ts";
import { CALL_TIMEOUT_MS } from "../links/linked-store.ts";

const DRIVERS = new URL("../../test/system/clients/drivers/", import.meta.url);
const VALUE = Buffer.alloc(256);
const ETCD_RETRY_MS = 20;

export const CLIENTS = ["TypeScript", "Python", "Go", "at another server", "etcd"] as const;
export type ClientName = (typeof CLIENTS)[number];

export interface Writer {
  readonly name: ClientName;
  write(): Promise<unknown>;
}

/** A running cluster. Its servers are identified by the indexes of their hosts. */
export interface Subject {
  /** Waits until all servers agree on a leader. */
  leader(): Promise<number>;
  signal(server: number, signal: NodeJS.Signals): void;
  /** Writes through one server, without failover. */
  put(server: number): Promise<unknown>;
  /** Prepares the clients whose outage is measured when `victim` is lost. */
  writersFor(victim: number): Promise<Writer[]>;
}

export type WithSubject = (
  hosts: readonly VirtualHost[],
  body: (subject: Subject) => Promise<void>,
) => Promise<void>;

/** Builds the drivers of the three clients. */
export async function prepareSundial(): Promise<WithSubject> {
  const script = new URL("driver.ts", DRIVERS);
  const commands: [ClientName, string[]][] = [
    ["TypeScript", [process.execPath, ...loaderFlags(script), fileURLToPath(script)]],
    ["Python", await pythonDriver("blocking")],
    ["Go", await goCommand(fileURLToPath(new URL("driver.go", DRIVERS)))],
  ];
  return (hosts, body) =>
    withLinkedCluster(hosts, async (cluster) => {
      const { servers, addresses } = cluster;
      const options = { timeoutMs: CALL_TIMEOUT_MS, certs: servers[0]!.certs! };
      const drivers = commands.map(([name, command]) => ({
        name,
        driver: new Driver(command, addresses, options),
      }));
      const clients = servers.map((server) => clientAt(cluster, server, { servers: [server.address] }));
      const put: Subject["put"] = (server) => clients[server]!.put("key", VALUE);
      try {
        await body({
          leader: async () => servers.indexOf(await cluster.leader()),
          signal: (server, signal) => servers[server]!.signal(signal),
          put,
          async writersFor(victim) {
            const victimFirst = [...addresses.slice(victim), ...addresses.slice(0, victim)];
            for (const { driver } of drivers) await driver.says(`servers ${victimFirst.join()} → -`);
            return [
              ...drivers.map(({ name, driver }) => ({ name, write: () => driver.says("put key value → #") })),
              { name: "at another server", write: () => put((victim + 1) % servers.length) },
            ];
          },
        });
      } finally {
        for (const { driver } of drivers) driver.signal("SIGKILL");
      }
    });
}

export const withEtcd: WithSubject = (hosts, body) =>
  withEtcdMembers(hosts, (members) => {
    const put: Subject["put"] = (server) => members[server]!.put("key", VALUE);
    return body({
      leader: () => leaderIndexOf(members),
      signal: (server, signal) => members[server]!.server.signal(signal),
      put,
      async writersFor(victim) {
        const survivors = [...members.keys()].filter((server) => server !== victim);
        return [{ name: "etcd", write: () => untilFirstSuccess(() => Promise.any(survivors.map(put))) }];
      },
    });
  });

/** Starts new attempts without waiting for earlier attempts, because etcd does not forward a write a second time. */
async function untilFirstSuccess(attempt: () => Promise<unknown>): Promise<void> {
  const attempts: Promise<boolean>[] = [];
  while (attempts.length * ETCD_RETRY_MS < CALL_TIMEOUT_MS) {
    attempts.push(attempt().then(() => true));
    if (await Promise.any([...attempts, sleep(ETCD_RETRY_MS)])) return;
  }
  throw new Error(`etcd accepted no write for ${CALL_TIMEOUT_MS} ms`);
}
