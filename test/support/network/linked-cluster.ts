import { join } from "node:path";
import { certificates, type KvClient, type KvClientOptions } from "../../../src/kv/index.ts";
import { Authority, CERTIFICATE_TOOLS_MISSING, certificateFolder } from "../certificates.ts";
import { enterNamespaces } from "../namespaces.ts";
import { lackOf } from "../needs.ts";
import { RealCluster } from "../real-cluster.ts";
import type { RealServer } from "../real-server.ts";
import { scratchDirectory } from "../scratch-directory.ts";
import { lackOfRouter } from "./router.ts";
import type { VirtualHost } from "./virtual-network.ts";

const PORT = 9001;

/** Calls `enterNamespaces`. Returns why this machine cannot run clusters on a virtual network, if it cannot. */
export function enterNetworkNamespaces(): string | undefined {
  return enterNamespaces() ?? lackOfRouter() ?? lackOf(CERTIFICATE_TOOLS_MISSING);
}

/** Directories in the layout that `--certs` expects. */
export interface CertificateFolders {
  readonly server: string;
  readonly client: string;
}

export function certificatesFor(hosts: readonly VirtualHost[]): CertificateFolders {
  const ca = new Authority();
  const altNames = hosts.map(({ address }) => `IP:${address}`).join();
  const server = ca.issue({ commonName: "server", altNames, keyUsages: "serverAuth,clientAuth" });
  const client = ca.issue({ commonName: "alice", keyUsages: "clientAuth" });
  return {
    server: certificateFolder("server", server, ca.cert),
    client: certificateFolder("client", client, ca.cert),
  };
}

/**
 * Runs `body` with a cluster that has one server on each host, with TLS and default settings.
 * @param executables  the `kv_server` programs of the first servers. Default: the program in this repository.
 */
export async function withLinkedCluster<T>(
  hosts: readonly VirtualHost[],
  body: (cluster: RealCluster) => Promise<T>,
  executables: readonly string[] = [],
): Promise<T> {
  const certs = certificatesFor(hosts);
  const directory = scratchDirectory();
  const seats = hosts.map(({ address, wrapper }) => ({
    host: address,
    port: PORT,
    dataDir: join(directory, address),
    wrapper,
    flags: [`--host=${address}`, `--certs=${certs.server}`, "--log-format=timed"],
  }));
  const cluster = await RealCluster.prepare({ seats, directory });
  try {
    for (const [index, server] of cluster.servers.entries()) {
      server.certs = certs.client;
      server.executable = executables[index] ?? server.executable;
      server.start();
    }
    await cluster.leader();
    return await body(cluster);
  } catch (error) {
    throw cluster.explained(error);
  } finally {
    await cluster.stop();
  }
}

/** Returns a TLS client of the whole cluster that starts with the server `first`. It is closed with the cluster. */
export function clientAt(
  cluster: RealCluster,
  first: RealServer,
  options: Partial<KvClientOptions> = {},
): KvClient {
  const servers = [first, ...cluster.others(first)].map(({ address }) => address);
  return cluster.client({ servers, transport: certificates(first.certs!), ...options });
}
