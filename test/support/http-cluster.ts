import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { KV_CLIENT, run } from "./child-programs.ts";
import { freePorts } from "./free-ports.ts";
import { HttpCaller } from "./http-api.ts";
import { RealCluster } from "./real-cluster.ts";
import type { RealEtcd } from "./real-etcd.ts";
import { scratchDirectory } from "./scratch-directory.ts";

/** These callers do not try again, so a busy machine must cause neither time-outs nor elections. */
export const PATIENT: readonly string[] = ["--request-timeout-ms=60000", "--election-timeout-ms=3000"];

export interface HttpCluster {
  readonly cluster: RealCluster;
  readonly ports: readonly number[];
}

/** Real servers with `--http-data`. @param certs  of a client, where `flags` ask for one */
export async function startHttpCluster(
  size: number,
  flags: readonly string[] = PATIENT,
  certs?: string,
  executable?: string,
): Promise<HttpCluster> {
  const all = await freePorts(2 * size);
  const [directory, ports] = [scratchDirectory(), all.slice(size)];
  const seats = ports.map((http, at) => ({
    port: all[at]!,
    dataDir: join(directory, String(at)),
    flags: [`--http=${http}`, "--http-data"],
  }));
  const cluster = await RealCluster.prepare({ seats, flags });
  for (const server of cluster.servers) {
    if (certs !== undefined) server.certs = certs;
    if (executable !== undefined) server.executable = executable;
    server.start();
  }
  await cluster.leader();
  if (certs === undefined) for (const port of ports) await new HttpCaller(port).ready();
  return { cluster, ports };
}

export interface SecureUsers extends Readonly<Record<"root" | "ann" | "nobody", HttpCaller>> {
  readonly home: string;
  readonly port: number;
  readonly ofAnn: { pfx: Buffer; passphrase: string };
  administer(...args: string[]): Promise<string>;
}

export interface SecureHttp extends SecureUsers {
  readonly cluster: RealCluster;
}

/** One server with certificates. `root` administers, and `ann` may read under `app/`. */
export function startSecureHttp(flags: readonly string[] = []): Promise<SecureHttp> {
  return withUsers(async (serverCerts, rootCerts) => {
    const { cluster, ports } = await startHttpCluster(
      1,
      [...PATIENT, `--certs=${serverCerts}`, ...flags],
      rootCerts,
    );
    return { cluster, address: cluster.addresses[0]!, port: ports[0]! };
  });
}

/** Like `startSecureHttp`, with a gateway. */
export function startSecureGateway(etcd: RealEtcd): Promise<SecureUsers> {
  return withUsers(async (serverCerts) => {
    const port = (await freePorts(1))[0]!;
    const { address } = await etcd.gateway([
      PATIENT[0]!,
      `--certs=${serverCerts}`,
      `--http=${port}`,
      "--http-data",
    ]);
    return { address, port };
  });
}

async function withUsers<Server extends { address: string; port: number }>(
  start: (serverCerts: string, rootCerts: string) => Promise<Server>,
): Promise<SecureUsers & Server> {
  const home = scratchDirectory();
  const kvClient = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await run([process.execPath, KV_CLIENT, "--timeout=60s", ...args]);
    assert.is(code, 0, stderr);
    return stdout;
  };
  for (const args of [["ca"], ["server", "localhost", "127.0.0.1"], ["client", "root"]])
    await kvClient(`--certs=${home}`, "cert", ...args);
  const { password } = JSON.parse(
    await kvClient(`--certs=${home}`, "cert", "client", "ann", "--p12", "-o", "json"),
  );
  const file = (user: string, name: string): Buffer => readFileSync(join(home, user, name));
  const server = await start(join(home, "localhost"), join(home, "root"));
  const administer = (...args: string[]) =>
    kvClient(`--server=${server.address}`, `--certs=${join(home, "root")}`, ...args);
  await administer("access", "grant", "user:root", "admin");
  await administer("access", "grant", "user:ann", "read", "app/");
  const [port, ca] = [server.port, file("root", "ca.crt")];
  const ofAnn = { pfx: file("ann", "client.p12"), passphrase: password as string };
  const root = await new HttpCaller(port, {
    ca,
    cert: file("root", "client.crt"),
    key: file("root", "client.key"),
  }).ready();
  return {
    ...server,
    home,
    administer,
    root,
    ofAnn,
    ann: new HttpCaller(port, { ca, ...ofAnn }),
    nobody: new HttpCaller(port, { ca }),
  };
}
