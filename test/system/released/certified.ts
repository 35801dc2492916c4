/** Rights hold for users with certificates. These are made anew each time, so none of them expires. */
import { join } from "node:path";
import { certificates, type KvClient } from "../../../src/kv/index.ts";
import { KV_CLIENT, run } from "../../support/child-programs.ts";
import type { RealCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

let made: Promise<string> | undefined;

async function makeAll(): Promise<string> {
  const home = scratchDirectory();
  const make = async (...args: readonly string[]): Promise<void> => {
    const { code, stderr } = await run([process.execPath, KV_CLIENT, "cert", ...args, `--certs=${home}`]);
    if (code !== 0) throw new Error(stderr);
  };
  await make("ca");
  await Promise.all([
    make("server", "localhost", "127.0.0.1"),
    make("client", "admin"),
    make("client", "guest"),
  ]);
  return home;
}

/** The directory with the certificates of the servers, or of a user. */
export async function certsOf(name: "localhost" | "admin" | "guest"): Promise<string> {
  made ??= makeAll();
  return join(await made, name);
}

/** From its next start on a server wants certificates, and is called by the user `admin`. */
export async function certify(server: RealServer): Promise<void> {
  server.flags = [...server.flags, `--certs=${await certsOf("localhost")}`];
  server.certs = await certsOf("admin");
}

/** A client of one server, with the certificates that this one is called with. */
export function clientOf(
  cluster: RealCluster,
  { address, certs }: RealServer = cluster.servers[0]!,
): KvClient {
  return cluster.client({
    servers: [address],
    ...(certs !== undefined && { transport: certificates(certs) }),
  });
}
