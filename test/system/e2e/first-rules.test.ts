// test-limit-ms: 300000
// test-budget-s: 35
/** A new cluster with TLS serves only its administrators, and a stored one keeps its permissions (ADR 65). */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { certificates, KvDeniedError, KvUncertainError } from "../../../src/kv/index.ts";
import { KV_SERVER } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { type RealCluster, withServers } from "../../support/real-cluster.ts";
import { type RealEtcd, testWithEtcd } from "../../support/real-etcd.ts";
import type { RealServer } from "../../support/real-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { certsOf } from "../released/certified.ts";

type User = "admin" | "guest";

/** Runs `kv_client`, checks its exit code, and returns all its output. */
async function as(user: User, addresses: readonly string[], line: string, code = 0): Promise<string> {
  const args = [`--certs=${await certsOf(user)}`, "--timeout=60s", ...line.split(" ")];
  const { exitCode, stdout, stderr } = await runKvClient({ addresses }, args);
  assert.is(exitCode, code, `${user}: ${line}: ${stderr}`);
  return stdout + stderr;
}

async function holders(addresses: readonly string[], user: User = "admin"): Promise<string[]> {
  const rights: { who: string }[] = JSON.parse(
    (await as(user, addresses, "access list -o json")).split("\n")[0]!,
  );
  return rights.map(({ who }) => who);
}

async function withTls(size: number, test: (cluster: RealCluster) => Promise<void>): Promise<void> {
  const flags = [`--certs=${await certsOf("localhost")}`];
  await withServers({ size, flags }, async (cluster) => {
    for (const server of cluster.servers) {
      server.hasDefaultAdmins = true;
      server.certs = await certsOf("admin");
    }
    await test(cluster);
  });
}

/** Resolves when each server has denied a write and a serializable read. The clients retry until a server is ready. */
async function guestIsDenied(cluster: RealCluster): Promise<void> {
  const transport = certificates(await certsOf("guest"));
  const calls = cluster.addresses.flatMap((address) => {
    const kv = cluster.client({ servers: [address], transport, timeoutMs: 120_000 });
    // A put that a killed server had received is uncertain, even if its retry is denied.
    const put = kv.put("a", "guest").catch((error: unknown) => {
      if (error instanceof KvUncertainError) return kv.put("a", "guest");
      throw error;
    });
    return [put, kv.get("a", { serializable: true })];
  });
  await Promise.all(calls.map((call) => failureOfClass(KvDeniedError, call)));
}

/** Gives a stopped server the identity that it has after founding a cluster with TLS. */
function markAsFounder({ dataDir }: RealServer): void {
  const file = join(dataDir, "identity.json");
  const { checksum: _, ...identity } = JSON.parse(readFileSync(file, "utf8"));
  const content = { ...identity, firstAdmins: ["user:admin"] };
  writeFileSync(file, JSON.stringify({ ...content, checksum: crc32(JSON.stringify(content)) }));
}

test("no server of a new cluster serves a stranger, even if all are killed while it forms", () =>
  withTls(3, async (cluster) => {
    const { addresses, servers } = cluster;
    const crashOnce = async (): Promise<void> => {
      for (const server of servers) server.start();
      await servers[0]!.line(/cluster formed/);
      await Promise.all(servers.map((server) => server.kill("SIGKILL")));
      for (const server of servers) server.start();
    };
    await Promise.all([guestIsDenied(cluster), crashOnce()]);
    assert.equal(await holders(addresses), ["user:admin", "group:admin"]);
    const admin = cluster.client({ transport: certificates(await certsOf("admin")) });
    assert.is((await admin.access.list()).rightsVersion, 1);
    assert.is(await admin.get("a"), undefined);
    assert.not.match(await as("admin", addresses, "status"), "no permissions");
  }));

test("a denial prints the grant that allows the call, and a restart does not bring back a first rule", () =>
  withTls(1, async ({ addresses, servers: [server] }) => {
    server!.start();
    await server!.line(/only to its administrators: user:admin, group:admin/);
    const { firstAdmins } = JSON.parse(readFileSync(join(server!.dataDir, "identity.json"), "utf8"));
    assert.equal(firstAdmins, ["user:admin", "group:admin"]);
    await as("guest", addresses, "status --check");
    for (const [line, grant] of [
      ["lease grant 1m", "user:guest write PREFIX"],
      ["put app/a 1", "user:guest write app/a"],
      ["ls app/", "user:guest read app/"],
      ["incr n", "user:guest read,write n"],
      ["put a* 1", "--hex user:guest write 612a"],
      ["access list", "user:guest admin"],
    ] as const) {
      const denial = await as("guest", addresses, line, 4);
      assert.is(
        /can allow this with: kv_client (?:--server=\S+ )?access grant (.*)/.exec(denial)?.[1],
        grant,
        denial,
      );
      await as("admin", addresses, `access grant ${grant}`);
      await as("guest", addresses, line);
    }
    await as("admin", addresses, "access deny user:guest write secret/");
    assert.not.match(await as("guest", addresses, "put secret/a 1", 4), "can allow this");

    await as("admin", addresses, "access revoke group:admin");
    await server!.kill("SIGKILL");
    server!.start();
    assert.not((await holders(addresses)).includes("group:admin"));
  }));

test("an administrator leaves the cluster to a group only with --force", () =>
  withTls(1, async ({ addresses, servers: [server] }) => {
    server!.start();
    for (const line of ["access revoke user:admin", "access deny user:admin admin"])
      assert.match(await as("admin", addresses, line, 2), "or add --force");
    await as("admin", addresses, "access grant user:guest admin");
    await as("admin", addresses, "access revoke user:admin");
    await as("guest", addresses, "access revoke user:guest", 2);
    await as("guest", addresses, "access revoke user:guest --force");
    await as("guest", addresses, "access list", 4);
  }));

test("messages name a wider grant that stays, and do not count a grant of admin that is denied", () =>
  withTls(1, async ({ addresses, servers: [server] }) => {
    server!.start();
    await as("admin", addresses, "access grant user:guest admin group:b read b/");
    const revoked = await as("admin", addresses, "access revoke group:b read b/private/", 1);
    assert.match(revoked, 'this wider grant stays: group:b may read "b/"');
    assert.not.match(await as("admin", addresses, "access revoke group:b read c/", 1), "wider");
    await as("admin", addresses, "access deny user:guest admin");
    assert.match(await as("guest", addresses, "put x 1", 4), "you may not write any key");
  }));

test("a founder that stopped before the first rules were stored adds them, unless the cluster is in use", async () => {
  for (const isUsed of [false, true])
    await withTls(1, async (cluster) => {
      const server = cluster.server(1);
      server.start(["--admin=anyone"]);
      await as("guest", cluster.addresses, isUsed ? "put a 1" : "count");
      await server.kill("SIGKILL");
      markAsFounder(server);
      server.start();
      await as("guest", cluster.addresses, "put a 2", isUsed ? 0 : 4);
    });
});

test("an open cluster and its backup stay open, and status prints the command that closes them", () =>
  withTls(1, async (cluster) => {
    const { addresses, directory } = cluster;
    const server = cluster.server(1);
    const backup = join(directory, "backup.sundial");
    server.start(["--insecure"]);
    await as("guest", addresses, `snapshot save ${backup}`);
    await server.kill("SIGTERM");
    server.start();
    await as("guest", addresses, "count");
    await server.kill("SIGTERM");
    server.start([`--data-dir=${join(directory, "restored")}`, `--restore=${backup}`, "--admin=user:admin"]);
    await as("guest", addresses, "put a 1");
    await server.line(/--admin applies only to a new store.*kv_client access grant user:admin admin,/);
    for (const line of ["status", "status --check"])
      assert.match(
        await as("guest", addresses, line),
        /close it with kv_client (?:--\S+ )*access grant user:guest admin/,
      );
    await as("guest", addresses, "access grant user:guest admin");
    assert.not.match(await as("guest", addresses, "status --check"), "close it");
  }));

test("--admin names the administrators, and is rejected if it cannot be applied", () =>
  withTls(1, async (cluster) => {
    const server = cluster.server(1);
    for (const [flag, message] of [
      ["--admin=guest", 'expected user:NAME, group:NAME or anyone; got "guest"'],
      ["--admin=user:*", "not a wildcard"],
      [`--admin=user:${"a".repeat(80)}`, "is longer than"],
    ] as const) {
      server.start([flag]);
      assert.is((await server.ended()).code, 2, flag);
      assert.match(server.stderr, message);
    }
    const plain = cluster.variant(server, { flags: ["--admin=user:guest"] });
    plain.start();
    assert.match((await plain.ended()).stderr, "--admin needs --certs");

    server.start(["--admin=user:guest,user:spiffe://example.org/ops"]);
    const expected = ["user:guest", "user:spiffe://example.org/ops", "setting:uri-users"];
    assert.equal(await holders(cluster.addresses, "guest"), expected);
    await as("admin", cluster.addresses, "count", 4);
    assert.not.match(server.stderr, "applies only to a new store");
  }));

async function tlsGateway(etcd: RealEtcd, ...flags: readonly string[]) {
  return etcd.gateway([`--certs=${await certsOf("localhost")}`, ...flags], {}, KV_SERVER, true);
}

testWithEtcd(
  "gateways close an unused etcd, and do not open it when its rules are deleted",
  {},
  async (etcd) => {
    const gateways = await Promise.all([tlsGateway(etcd), tlsGateway(etcd)]);
    for (const { address } of gateways) {
      await as("guest", [address], "put a 1", 4);
      assert.equal(await holders([address]), ["user:admin", "group:admin"]);
    }
    await as("admin", [gateways[0].address], "put a 1");
    await etcd.ctl("del", "__sundial/access");
    for (const { program } of gateways) assert.is((await program.ended).code, 2);
    const restarted = await tlsGateway(etcd);
    assert.is(restarted.program.process.exitCode, 2);
  },
);

testWithEtcd("a gateway does not guess whether a used etcd is new to Sundial", {}, async (etcd) => {
  await etcd.ctl("put", "secret", "1");
  const { code, stderr } = await (await tlsGateway(etcd)).program.ended;
  assert.is(code, 2);
  assert.match(stderr, /--admin=user:admin.*--admin=anyone/);
  await as("guest", [(await tlsGateway(etcd, "--admin=anyone")).address], "get secret");
  assert.is((await etcd.ctl("get", "--prefix", "__sundial/")).trim(), "");

  const { address } = await tlsGateway(etcd, "--admin=user:admin");
  await as("guest", [address], "get secret", 4);
  await as("admin", [address], "get secret");
});

testWithEtcd("a gateway warns if --admin finds a record without rules", {}, async (etcd) => {
  await as("admin", [(await tlsGateway(etcd, "--admin=anyone")).address], "cert revoke --serial ABC");
  const { program } = await tlsGateway(etcd, "--admin=user:admin");
  await eventually("the gateway warns", () => /--admin applies only/.exec(program.stderr()) ?? undefined);
});

testWithEtcd("the records of a gateway without TLS do not keep an etcd open", {}, async (etcd) => {
  await (await etcd.gateway()).kv.put("a", "1");
  assert.match(await etcd.ctl("get", "--prefix", "--keys-only", "__sundial/"), "__sundial/session/");
  assert.is((await tlsGateway(etcd)).program.process.exitCode, 2);

  const open = await tlsGateway(etcd, "--admin=anyone");
  await as("guest", [open.address], "put a 2");
  await eventually(
    "status warns",
    async () => /close it with/.exec(await as("guest", [open.address], "status")) ?? undefined,
  );

  await as("guest", [(await tlsGateway(etcd, "--admin=user:admin")).address], "get a", 4);
  const { address } = await tlsGateway(etcd);
  assert.equal(await holders([address]), ["user:admin"]);
});

test.run();
