/** A member that starts without its data directory and without `--peers` does not become a second cluster. */
import { existsSync } from "node:fs";
import { join, relative } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EmbeddedServerError, startServer } from "../../../src/embedded/index.ts";
import { type RaftHelloArgs, RaftV1Client } from "../../../src/kv/gen/raft.ts";
import { foundingCluster } from "../../../src/kv/native/members/cluster.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { freePorts } from "../../support/free-ports.ts";
import { type RealCluster, withCluster, withServers } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const EXIT_DISAGREEMENT = 4;

/** Starts a member's stand-in without `--peers` and with a new directory, and checks that it refuses and leaves nothing. */
async function assertRefuses(cluster: RealCluster, member: RealServer, flags: string[] = []): Promise<void> {
  const parent = join(cluster.directory, "elsewhere");
  const dataDir = join(parent, "data");
  const stray = cluster.variant(member, { dataDir: relative(".", dataDir), flags });
  stray.start();
  const { code, stderr } = await stray.ended();
  assert.is(code, EXIT_DISAGREEMENT, stderr);
  assert.match(stderr, `: ${dataDir} has no cluster's data`);
  assert.match(stderr, `calls ${member.address} as a member`);
  assert.not.ok(existsSync(parent));
}

/** Returns a hello from the first of `addresses`, which are the members of the cluster `id`. */
function helloTo(called: string, id: number, addresses: readonly string[]): RaftHelloArgs {
  const members = addresses.map((address, i) => ({ server: i + 2, incarnation: i + 1, address }));
  return { self: members[0]!, cluster: foundingCluster(id, members), called };
}

test("a member with another directory exits, and then starts with its own", () =>
  withCluster({}, async (cluster) => {
    const member = await cluster.leader();
    assert.match(member.stderr, `data directory: ${member.dataDir} (new store)`);
    await member.kill("SIGTERM");
    await assertRefuses(cluster, member);

    const backup = join(cluster.directory, "backup");
    assert.is((await cluster.kvClient("--timeout=60s", "snapshot", "save", backup)).code, 0);
    await assertRefuses(cluster, member, [`--restore=${backup}`]);

    const embedded = startServer({ port: member.port, dataDir: join(cluster.directory, "embedded") });
    assert.match(
      (await failureOfClass(EmbeddedServerError, embedded)).message,
      `calls ${member.address} as a member`,
    );

    member.start();
    await cluster.settled();
    assert.match(member.stderr, `data directory: ${member.dataDir} (existing store)`);
  }));

/** Creates a CA, with the certificates `localhost` and `admin` in subdirectories, and returns its directory. */
async function newCertificates(cluster: RealCluster): Promise<string> {
  const home = scratchDirectory();
  for (const args of [["ca"], ["server", "localhost", "127.0.0.1"], ["client", "admin"]])
    await runKvClient(cluster, ["cert", ...args, `--certs=${home}`]);
  return home;
}

test("with TLS, one follower without a quorum is enough to stop it, even if it lacks its certificates", () =>
  withServers({ size: 2 }, async (cluster) => {
    const home = await newCertificates(cluster);
    const certs = `--certs=${join(home, "localhost")}`;
    for (const server of cluster.servers) {
      server.certs = join(home, "admin");
      server.start([certs]);
    }
    const member = await cluster.leader();
    await member.kill("SIGKILL");
    await assertRefuses(cluster, member, [certs]);
    await assertRefuses(cluster, member);
  }));

test("the members of a cluster without TLS stop a server that has certificates", () =>
  withCluster({ size: 2 }, async (cluster) => {
    const home = await newCertificates(cluster);
    const member = await cluster.leader();
    await member.kill("SIGKILL");
    await assertRefuses(cluster, member, [`--certs=${join(home, "localhost")}`]);
  }));

test("a new server starts although a client calls it with the other TLS setting", async () => {
  for (const hasTls of [false, true])
    await withServers({ size: 1 }, async (cluster) => {
      const home = await newCertificates(cluster);
      const server = cluster.variant(cluster.server(1), {
        flags: hasTls ? [`--certs=${join(home, "localhost")}`] : [],
      });
      const flags = hasTls ? [] : [`--certs=${join(home, "admin")}`];
      server.start();
      await eventually("the server forms its cluster", async () => {
        await runKvClient({ addresses: [server.address] }, [...flags, "--timeout=200ms", "get", "a"]);
        return /cluster formed/.exec(server.stderr) ?? undefined;
      });
    });
});

test("a server that was added exits without --join, and then joins with the same directory", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const [port] = (await freePorts(1)) as [number];
    const { stdout } = await cluster.kvClient("member", "add", `localhost:${port}`);
    const added = cluster.newcomer(stdout, { port, dataDir: join(cluster.directory, "elsewhere", "data") });
    await assertRefuses(cluster, added);
    cluster.servers.push(added);
    added.start();
    await cluster.voting(...cluster.servers);
  }));

test("a new server starts despite the calls of non-members, and warns of a member's later call", () =>
  withServers({ size: 1 }, async (cluster) => {
    const server = cluster.variant(cluster.server(1), {});
    const { address } = server;
    const rpc = server.connect();
    const raft = new RaftV1Client(rpc);
    server.start();
    try {
      await eventually("the server leads its own cluster", async () => {
        await raft.null();
        await raft.hello(helloTo(address, 0, ["localhost:1", address]));
        await raft.hello(helloTo(address, 7, ["localhost:1"]));
        return (await server.status()).status.leader === server.id || undefined;
      });
      assert.not.match(server.stderr, "as a member");
      await raft.hello(helloTo(address, 7, ["localhost:1", address]));
      await server.line(/server 2 at localhost:1 calls \S+ as a member of another cluster/);
    } finally {
      rpc.close();
    }
  }));

test.run();
