import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { certificates } from "../../../../src/kv/index.ts";
import { Authority, certificateFolder } from "../../../support/certificates.ts";
import { type RunningProgram, start } from "../../../support/child-programs.ts";
import { freePorts } from "../../../support/free-ports.ts";
import { type RealCluster, withServers } from "../../../support/real-cluster.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { verifyLockLog, Workload } from "./workload.ts";

/** An HTTP service that reads PORT, SUNDIAL_SERVERS and SUNDIAL_CERTS from its environment, and exits on SIGTERM. */
export interface Program {
  readonly name: string;
  /** Why the program cannot run on this machine, if it cannot. */
  readonly lack: string | undefined;
  readonly command: (port: number) => Promise<string[]>;
}

interface Service {
  readonly title: string;
  readonly running: RunningProgram;
  readonly workload: Workload;
}

/** The services start with a certificate from an old CA, which the servers reject after the renewal. */
class Renewal {
  readonly serverDirectory: string;
  readonly clientDirectory: string;
  readonly renewedDirectory: string;
  private readonly authority = new Authority("new");

  constructor() {
    const { authority } = this;
    const old = new Authority("old");
    const both = authority.cert + old.cert;
    const server = authority.issue({
      altNames: "DNS:localhost,IP:127.0.0.1",
      keyUsages: "serverAuth,clientAuth",
    });
    this.serverDirectory = certificateFolder("server", server, both);
    this.clientDirectory = certificateFolder("client", old.issue({ keyUsages: "clientAuth" }), both);
    this.renewedDirectory = certificateFolder("client", authority.issue({ keyUsages: "clientAuth" }), both);
  }

  replace(file: string): void {
    writeFileSync(join(this.clientDirectory, file), readFileSync(join(this.renewedDirectory, file)));
  }

  removeOldAuthority(): void {
    writeFileSync(join(this.serverDirectory, "ca.crt"), this.authority.cert);
  }
}

/** Runs all programs against one cluster through a series of faults. They compete for the same lock. */
export function runThroughFaults(programs: readonly Program[]): Promise<void> {
  const renewal = new Renewal();
  const log = join(scratchDirectory(), "lock.log");
  return withServers({ flags: [`--certs=${renewal.serverDirectory}`] }, async (cluster) => {
    for (const server of cluster.servers) {
      server.certs = renewal.renewedDirectory;
      server.start();
    }
    await cluster.leader();
    const services: Service[] = [];
    try {
      for (const program of programs) services.push(await startService(program, cluster, renewal));
      await Promise.all(services.map(({ workload }) => workload.start(log)));
      await injectFaults(cluster, renewal, services);
      await Promise.all(services.map(({ workload }) => workload.stop()));
      const kv = cluster.client({ transport: certificates(renewal.renewedDirectory) });
      for (const { title, running, workload } of services) {
        running.process.kill("SIGTERM");
        const { code, signal } = await running.ended;
        assert.ok(code === 0 || signal === "SIGTERM", `${title} exited with ${code ?? signal}`);
        await workload.verify(kv);
      }
      verifyLockLog(readFileSync(log, "utf8"));
    } catch (error) {
      for (const { title, running, workload } of services) {
        console.error(`${title}:\n${running.stderr().slice(-2_000)}`);
        void workload.stop();
        running.process.kill("SIGTERM");
      }
      throw error;
    }
  });
}

async function startService(
  { name, command }: Program,
  cluster: RealCluster,
  renewal: Renewal,
): Promise<Service> {
  const [port] = (await freePorts(1)) as [number];
  const env = {
    PORT: String(port),
    SUNDIAL_SERVERS: cluster.addresses.join(),
    SUNDIAL_CERTS: renewal.clientDirectory,
  };
  return {
    title: `${name} on port ${port}`,
    running: start(await command(port), { env }),
    workload: new Workload(port),
  };
}

/** Clients move through the servers in order, so each fault hits the server that they are using. */
async function injectFaults(
  cluster: RealCluster,
  renewal: Renewal,
  services: readonly Service[],
): Promise<void> {
  const progress = (phase: string): Promise<unknown> =>
    Promise.all(services.map(({ workload }) => workload.progress(phase)));
  await progress("at the start");

  renewal.replace("client.key");
  cluster.server(1).signal("SIGKILL");
  await cluster.server(1).ended();
  await progress("after a server was killed halfway through the renewal");

  renewal.replace("client.crt");
  renewal.removeOldAuthority();
  cluster.server(1).start();
  for (const server of cluster.others(cluster.server(1))) {
    await cluster.leader();
    server.signal("SIGSTOP");
    await progress(`while server ${server.id} hangs`);
    server.signal("SIGCONT");
  }
  await progress("at the end");
}
