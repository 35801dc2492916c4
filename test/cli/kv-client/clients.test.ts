import { test } from "uvu";
import * as assert from "uvu/assert";
import { listClients } from "../../../src/kv/front/diagnosis/client-list.ts";
import type { MemberView } from "../../../src/kv/front/diagnosis/cluster-view.ts";
import { type KvClientsRes, KvStatus, kvV1Service } from "../../../src/kv/gen/kv.ts";
import { memoryTransport, RpcServer } from "../../../src/oncrpc/index.ts";
import { FakeCluster } from "../../support/fake-kv-server.ts";
import { type CommandResult, runKvClient } from "../../support/run-kv-client.ts";

function answer(server: number, user: string): KvClientsRes {
  const client = {
    user,
    address: "10.0.0.7",
    tls: true,
    rpcConnections: 1,
    httpConnections: 2,
    watches: 3,
    lockWaiters: 4,
    callsPerSecond: 2.5,
    bytesPerSecond: 1024,
    refusals: 5,
    absentMs: 0,
    certificateEndMs: 86_400_000,
  };
  const header = { cluster: 1, server, term: 1, revision: 1 };
  return { header, result: { status: KvStatus.KV_OK, ok: { clients: [client], omitted: 0 } } };
}

/** Runs the command against three servers with one client each. A server without a user lacks KV_CLIENTS. */
async function run(users: readonly string[]): Promise<CommandResult> {
  const cluster = new FakeCluster();
  const servers = cluster.servers.map((server, at) => {
    const value = at < users.length ? () => answer(server.id, users[at]!) : undefined;
    return new RpcServer({ services: [kvV1Service(Object.create(server, { clients: { value } }))] });
  });
  const transport = ({ port }: { port: number }) =>
    memoryTransport((stream) => servers[port - 9001]!.serve(stream));
  const result = await runKvClient({ addresses: ["localhost:9001"], transport }, [
    "--timeout=60s",
    "clients",
  ]);
  await Promise.all(servers.map((server) => server.close()));
  return result;
}

test("the table sums all members, escapes names, and reports a server whose call fails as unknown", async () => {
  const { exitCode, stdout, stderr } = await run(["a\x1b\n", "a\x1b\n"]);
  assert.is(exitCode, 0, stderr);
  assert.equal(stdout.replace(/ +/g, " ").split("\n").slice(1), [
    "a\\x1b\\n 10.0.0.7 yes 2 4 6 8 5.0 2KiB 10 1970-01-02T00:00Z now",
    "",
  ]);
  assert.match(stderr, "the clients of localhost:9003 are unknown: the server is too old");
});

test("the command fails, and prints no empty table, if no server lists its clients", async () => {
  const { exitCode, stdout } = await run([]);
  assert.equal([exitCode, stdout], [3, ""]);
});

test("a load balancer does not substitute another server's clients", async () => {
  const view = {
    seat: { address: "db1:1" },
    report: { up: true, address: "balancer:1", header: { server: 1 } },
  };
  const { clients } = await listClients([view as MemberView], async (address) =>
    address === "db1:1" ? answer(1, "ann") : answer(2, "bob"),
  );
  assert.equal(
    clients.map(({ user }) => user),
    ["ann"],
  );
});

test.run();
