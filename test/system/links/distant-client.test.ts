// test-mostly-waits
// test-priority
// test-limit-ms: 300000
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_NULL } from "../../../src/kv/gen/kv.ts";
import { certificates } from "../../../src/kv/index.ts";
import { RpcClient, RpcTransportError, tcpTransport } from "../../../src/oncrpc/index.ts";
import { KV_CLIENT, run, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { clientAt, enterNetworkNamespaces, withLinkedCluster } from "../../support/network/linked-cluster.ts";
import { VirtualNetwork } from "../../support/network/virtual-network.ts";
import type { RealCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const LARGE_VALUE = randomBytes(500_000).toString("hex");
const RELAY = { host: "127.0.0.1", port: 9100 };

const lack = enterNetworkNamespaces();
let network: VirtualNetwork;

/** Runs a test with one server, which is 700 ms away and has the key `large`. */
function testAtDistance(
  title: string,
  body: (server: RealServer, cluster: RealCluster) => Promise<void>,
): void {
  testThatNeeds(lack, `at 700 ms, ${title}`, () => {
    network ??= new VirtualNetwork();
    const hosts = network.addHosts(1);
    return withLinkedCluster(hosts, async (cluster) => {
      const server = cluster.server(1);
      await clientAt(cluster, server).put("large", LARGE_VALUE);
      network.shapeLinks([network.clients, ...hosts], { rttMs: 700, mbit: 100 });
      await body(server, cluster);
    });
  });
}

function kvClient({ address, certs }: RealServer, ...args: readonly string[]): string[] {
  return [process.execPath, KV_CLIENT, `--server=${address}`, `--certs=${certs}`, ...args];
}

async function outputOf(command: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await run(command);
  assert.is(code, 0, `${command.join(" ")}: ${stderr}${stdout.slice(0, 1000)}`);
  return stdout;
}

testAtDistance("kv_client and the library work with their default timeouts", async (server, cluster) => {
  const kv = clientAt(cluster, server, { timeoutMs: undefined });
  const lock = await kv.lock("lock");
  const [put, get, status, change] = await Promise.all([
    outputOf(kvClient(server, "put", "key", "value")),
    outputOf(kvClient(server, "get", "large")),
    outputOf(kvClient(server, "status")),
    kv.watch({ key: "key", from: 1 }).next(),
    outputOf(kvClient(server, "snapshot", "save", join(scratchDirectory(), "backup"))),
    kv.put("copy", LARGE_VALUE),
  ]);
  assert.is(put, "OK (replicated to 1 node)\n");
  assert.ok(get.includes(LARGE_VALUE));
  assert.match(status, "leader");
  assert.is(change.value?.value.toString(), "value");
  assert.not(lock.signal.aborted);

  let roundTrips = 1;
  const transport = certificates(server.certs!)({ host: server.host, port: server.port });
  const stream = await transport.connect(new AbortController().signal, undefined, () => roundTrips++);
  stream.destroy();
  assert.is(roundTrips, 3, "the round trips of opening a connection");
});

testAtDistance(
  "the relay forwards calls, and closes connections that were silently dropped",
  async (server) => {
    const relay = start(kvClient(server, "relay", `--listen=${RELAY.host}:${RELAY.port}`));
    // Like a program with stock stubs, this client cannot detect a dead connection.
    const rpc = new RpcClient(tcpTransport(RELAY), { timeoutMs: 90_000 });
    try {
      await eventually("the relay listens", () => relay.stdout() || undefined);
      await rpc.call(KV_NULL, undefined);
      network.dropConnections([network.clients, ...network.hosts]);
      const error = await failureOfClass(RpcTransportError, rpc.call(KV_NULL, undefined));
      assert.match(error.message, "closed by the server");
      await rpc.call(KV_NULL, undefined);
    } finally {
      rpc.close();
      relay.process.kill("SIGKILL");
    }
  },
);

test.run();
