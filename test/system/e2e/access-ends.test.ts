// test-budget-s: 30
// test-limit-ms: 300000

/** Access ends when a certificate does: by expiry, with its authority, or by revocation. */
import { readFileSync, writeFileSync } from "node:fs";
import { Agent, get } from "node:https";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_NULL } from "../../../src/kv/gen/kv.ts";
import { certificates, KvClient, KvDeniedError } from "../../../src/kv/index.ts";
import { parseAddress, RpcClient } from "../../../src/oncrpc/index.ts";
import {
  Authority,
  CERTIFICATE_TOOLS_MISSING,
  certificateFolder,
  type Wish,
} from "../../support/certificates.ts";
import { KV_CLIENT, run } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { freePorts } from "../../support/free-ports.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { RealCluster } from "../../support/real-cluster.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";

const LACK = lackOf(CERTIFICATE_TOOLS_MISSING);
const SERVER: Wish = { altNames: "DNS:localhost,IP:127.0.0.1", keyUsages: "serverAuth,clientAuth" };

/** Its bundle has the intermediate, and all trust `ca`. */
function made(role: "server" | "client", issuer: Authority, ca: string, wish: Wish, path?: string): string {
  const own = issuer.issue(wish);
  return certificateFolder(role, { ...own, cert: own.cert + issuer.cert }, ca, path);
}

const kvClient = (address: string, certs: string, ...args: string[]) =>
  run([process.execPath, KV_CLIENT, `--server=${address}`, `--certs=${certs}`, ...args]);

/** A connection that is open, and says when it is not any more. */
async function connected(address: string, certs: string): Promise<{ isOpen: boolean }> {
  const state = { isOpen: true };
  const rpc = new RpcClient(certificates(certs)(parseAddress(address)), {
    onDisconnect() {
      state.isOpen = false;
      rpc.close();
    },
  });
  await rpc.call(KV_NULL, undefined);
  return state;
}

const isClosed = (what: string, connection: { isOpen: boolean }) =>
  eventually(what, () => !connection.isOpen || undefined);

async function withSecureCluster(
  use: (
    cluster: RealCluster,
    home: { team: Authority; ca: string; own: string[]; ann: string; http: number; other: Authority },
  ) => Promise<void>,
): Promise<void> {
  const [root, other] = [new Authority("Root"), new Authority("Other")];
  const team = root.delegate("Team");
  const ca = root.cert + other.cert;
  const cluster = await RealCluster.prepare();
  const own = cluster.servers.map(() => made("server", team, ca, SERVER));
  const ann = made("client", team, ca, { commonName: "ann" });
  const http = (await freePorts(1))[0]!;
  for (const [at, server] of cluster.servers.entries()) {
    server.flags = [...server.flags, `--certs=${own[at]}`, ...(at === 0 ? [`--http=${http}`] : [])];
    server.certs = ann;
    server.start();
  }
  try {
    await cluster.leader();
    await use(cluster, { team, ca, own, ann, http, other });
  } catch (error) {
    throw cluster.explained(error);
  } finally {
    await cluster.stop();
  }
}

testThatNeeds(
  LACK,
  "connections are closed when their certificate expires or its authority goes, and others are not",
  () =>
    withSecureCluster(async (cluster, { team, ca, own, ann, http, other }) => {
      const [server] = cluster.servers;
      const stranger = made("client", other, ca, { commonName: "bob" });
      const [good, ofOther] = [
        await connected(server!.address, ann),
        await connected(server!.address, stranger),
      ];
      const file = (name: string): Buffer => readFileSync(join(stranger, name));
      const agent = new Agent({ keepAlive: true, ca, cert: file("client.crt"), key: file("client.key") });
      const metrics = (): Promise<unknown> =>
        new Promise((resolve, reject) =>
          get(`https://localhost:${http}/metrics`, { agent, family: 4 }, (answer) =>
            answer.resume().on("end", () => resolve(answer.statusCode)),
          ).on("error", reject),
        );
      assert.equal([await metrics(), await metrics()], [200, 200]);
      writeFileSync(join(own[0]!, "ca.crt"), ca.replace(other.cert, ""));
      await isClosed("the connection of the other authority is closed", ofOther);
      assert.is(await metrics(), 403);
      agent.destroy();
      // On a busy machine a certificate may be over before its first use.
      const brief = await eventually("a connection with a brief certificate", () =>
        connected(server!.address, made("client", team, ca, { valid: [0, Date.now() + 3_000] })),
      );
      await isClosed("the connection of the expired certificate is closed", brief);
      assert.match(server!.stderr, /closed a connection with .*authority was removed.*has expired/s);
      assert.ok(good.isOpen);
      await server!.kill("SIGTERM");
    }),
);

testThatNeeds(LACK, "one command revokes a user's or a server's certificate at all servers, for good", () =>
  withSecureCluster(async (cluster, { team, ca, own, ann }) => {
    const leader = await cluster.leader();
    const bob = made("client", team, ca, { commonName: "bob" });
    const open = await Promise.all(cluster.addresses.map((address) => connected(address, bob)));
    const revoke = (...args: string[]) => kvClient(leader.address, ann, "cert", "revoke", ...args);
    assert.match((await revoke(ann)).stderr, /lock out the caller/);
    assert.match((await revoke(own[leader.id - 1]!)).stderr, /lock out this server/);
    assert.match((await revoke(bob)).stdout, /^OK .* is revoked/);
    for (const connection of open) await isClosed("bob's connection is closed", connection);
    const kv = cluster.client({ transport: certificates(bob) });
    assert.match((await failureOfClass(KvDeniedError, kv.get("key"))).message, "revoked");
    // It is no first right.
    assert.is((await kvClient(leader.address, ann, "put", "key", "1")).code, 0);

    const follower = cluster.others(leader)[0]!;
    await follower.kill("SIGTERM");
    follower.start();
    await cluster.leader();
    await eventually(
      "it knows again",
      async () => /revoked/.exec((await kvClient(follower.address, bob, "get", "key")).stderr) ?? undefined,
    );

    const followers = join(own[follower.id - 1]!, "server.crt");
    assert.match((await revoke(followers)).stderr, `lock out the server at ${follower.address}`);
    follower.signal("SIGSTOP");
    assert.is((await revoke(followers)).code, 0);
    await follower.kill("SIGKILL");
    follower.start();
    await eventually(
      "the leader loses it",
      () => /cannot connect to the server .*revoked/.exec(leader.stderr) ?? undefined,
    );
    await kvClient(leader.address, ann, "put", "key", "2");
    assert.not.match((await kvClient(follower.address, ann, "get", "key", "--serializable")).stdout, "2");
    made("server", team, ca, SERVER, own[follower.id - 1]);
    await eventually(
      "it is back",
      async () => (await kvClient(follower.address, ann, "get", "key")).stdout === "2\n" || undefined,
    );

    assert.is((await revoke(bob, "--undo")).code, 0);
    await eventually("bob is let in", () => kv.get("key"));

    assert.match((await revoke(team.certFile)).stderr, /lock out the caller/);
    const guests = team.delegate("Guests");
    const issued = guests.issue({ commonName: "cy" });
    const cy = certificateFolder("client", { ...issued, cert: issued.cert + guests.cert + team.cert }, ca);
    assert.is((await kvClient(leader.address, cy, "get", "key")).code, 0);
    assert.is((await revoke(guests.certFile)).code, 0);
    assert.match((await kvClient(leader.address, cy, "get", "key")).stderr, /was revoked/);
    await eventually(
      "the log names the user",
      () => leader.stderr.includes('"cy" has presented a revoked') || undefined,
    );
  }),
);

testWithEtcd("a revocation holds at all gateways", {}, async (etcd) => {
  const root = new Authority();
  const [ann, bob] = ["ann", "bob"].map((commonName) => made("client", root, root.cert, { commonName }));
  const flags = [`--certs=${made("server", root, root.cert, SERVER)}`];
  const [one, two] = [await etcd.gateway(flags), await etcd.gateway(flags)];
  const open = await connected(two.address, bob!);
  assert.is((await kvClient(one.address, ann!, "cert", "revoke", bob!)).code, 0);
  const kv = new KvClient({ servers: [two.address], transport: certificates(bob!), timeoutMs: 60_000 });
  await failureOfClass(KvDeniedError, kv.get("key")).finally(() => kv.close());
  await isClosed("bob's connection is closed", open);
  assert.is((await kvClient(two.address, ann!, "put", "key", "1")).code, 0);
});

test.run();
