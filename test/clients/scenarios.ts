/** How every client behaves, whatever its language. A language brings a driver, see `driver.ts`. */
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_MAY_ADMINISTER, KV_MAY_READ, KV_MAY_WRITE, KvStatus } from "../../src/kv/gen/kv.ts";
import { certificates, type KvClient } from "../../src/kv/index.ts";
import { RpcServer } from "../../src/oncrpc/index.ts";
import { Authority, CERTIFICATE_TOOLS_MISSING, certificateFolder } from "../support/certificates.ts";
import { eventually } from "../support/eventually.ts";
import { answering, FakeKvServer, type Fault } from "../support/fake-kv-server.ts";
import { lackOf, testThatNeeds } from "../support/needs.ts";
import { RealCluster, withCluster, withServers } from "../support/real-cluster.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";
import { Driver, type DriverOptions } from "./driver.ts";

interface Stage {
  /** Starts a driver. By default its one server is `proxy`. */
  readonly drive: (options?: DriverOptions, servers?: readonly string[]) => Driver;
  /** It leads to a server that the scenarios share. */
  readonly proxy: TcpProxy;
  readonly port: number;
  /** Calls that server directly. */
  readonly kv: KvClient;
}

const LONG = 600_000;

const gone = (kv: KvClient, key: string): Promise<true> =>
  eventually(`${key} is gone`, async () => (await kv.get(key)) === undefined || undefined);

/** The next batch of a watch, without positions. */
const next = async (driver: Driver): Promise<string> => (await driver.ask("next")).replace(/@\S+/g, "");

const positionsIn = (batch: string): string[] => batch.split(" ").map((word) => word.replace(/.*@/, ""));

const SCENARIOS: Readonly<Record<string, (stage: Stage) => Promise<void>>> = {
  async "puts, gets and deletes, with and without conditions"({ drive }) {
    const client = drive();
    await client.says("get a → -", "put a 1 7 → error CONFLICT");
    const first = await client.ask("put a 1 0");
    await client.says("put a 2 0 → error CONFLICT", `put a zwölf ${first} → #`, "get a → zwölf");
    await client.says(
      `get a ${first} → 1`,
      "get a 999999999 → error FUTURE_REVISION",
      "add a → error INVALID",
    );
    await client.says(`delete a ${first} → error CONFLICT`, "delete a → true", "delete a → false");
    await client.says(
      "reserve seat Ann → reserved",
      "reserve seat Bob → Ann",
      "close → -",
      "get a → error CLOSED",
    );
  },

  async "scans, counts and deletes more keys than one answer has"({ drive, kv }) {
    const keys = Array.from({ length: 2_100 }, (_, at) => `s/${at % 2}/${at}`).sort();
    await Promise.all([...keys, "s0"].map((key) => kv.put(key, "v")));
    const pairs = keys.map((key) => `${key}=v`);
    await drive().says(
      `scan s/ 9999 → ${pairs.join(" ")}`,
      `scan s/ 1001 reverse → ${pairs.reverse().slice(0, 1001).join(" ")}`,
      "levels s/ → s/0/ s/1/",
      "count s/ → 2100",
      "clear s/ → 2100",
      "count s/ → 0",
      "get s0 → v",
    );
  },

  async "writes that are made at the same time each get their own answer"({ drive }) {
    await drive().says("race raced 300 → 300", "get raced → 300");
  },

  async "a write whose reply is lost is applied once"({ drive, proxy }) {
    const client = drive();
    await client.says("add lost → 1");
    proxy.loseNextReply();
    await client.says("add lost → 2");
    proxy.loseNextReply();
    await client.says("reserve once Ann → reserved", "get lost → 2");
  },

  async "a write that fails says whether it may have been applied"({ drive }) {
    const server = new FakeKvServer();
    const address = await server.listen();
    const client = drive({}, [address]);
    const crash: Fault = { kind: "throw", isApplied: true };
    const deny: Fault = { kind: "deny", isApplied: false };
    const cases: readonly (readonly [answer: string, ...Fault[]])[] = [
      ["#", answering(KvStatus.KV_BUSY), answering(KvStatus.KV_UNAVAILABLE)],
      ["#", answering(KvStatus.KV_SESSION_EXPIRED)],
      ["error NO_SPACE", answering(KvStatus.KV_NO_SPACE)],
      ["#", crash, answering(KvStatus.KV_NO_SPACE)],
      ["error UNCERTAIN", crash, deny],
    ];
    try {
      for (const [answer, ...faults] of cases) {
        server.faults.push(...faults);
        await client.says(`put k v → ${answer}`);
      }
      assert.is(server.store.revision, 4);
    } finally {
      await server.close();
    }
  },

  async "without any server a call ends with its time, and so does a first watch"({ drive, proxy }) {
    proxy.redirect(undefined);
    await drive({ timeoutMs: 300 }).says(
      "get k → error UNAVAILABLE",
      "watch k → -",
      "next → error UNAVAILABLE",
    );
  },

  "calls and watches go on when a server is killed, and when one hangs": ({ drive }) =>
    withCluster({}, async (cluster) => {
      for (const [round, signal] of (["SIGKILL", "SIGSTOP"] as const).entries()) {
        const victim = await cluster.leader();
        const servers = [victim, ...cluster.others(victim)].map(({ address }) => address);
        const client = drive({ tryTimeoutMs: 500 }, servers);
        await client.says(`watch ${round} → -`);
        assert.is(await next(client), "ready");
        await client.says(`add ${round} → 1`);
        victim.signal(signal);
        await client.says(`add ${round} → 2`, `get ${round} → 2`);
        for (const sum of [1, 2]) assert.is(await next(client), `changes put,${round},${sum}`);
        if (signal === "SIGKILL") await victim.ended().then(() => victim.start());
      }
    }),

  async "calls get past more servers that hang than one call has time for"({ drive, port }) {
    const hung = [1, 2].map(() =>
      createServer((socket) => socket.on("error", () => {}).resume()).listen(0, "127.0.0.1"),
    );
    await Promise.all(hung.map((server) => once(server, "listening")));
    try {
      const ports = [...hung.map((server) => (server.address() as AddressInfo).port), port];
      const client = drive(
        { timeoutMs: 500 },
        ports.map((one) => `127.0.0.1:${one}`),
      );
      await eventually("it is answered", async () => (await client.ask("get k")) === "-" || undefined);
    } finally {
      for (const server of hung) server.close();
    }
  },

  "another cluster at the address is neither read nor written": ({ drive, proxy }) =>
    withCluster({ size: 1 }, async (other) => {
      const client = drive();
      await client.says("watch other/ → -");
      const [position] = positionsIn(await client.ask("next"));
      proxy.redirect(other.server(1).port);
      for (const call of ["get other/k", "put other/k v", "next"])
        await client.says(`${call} → error OTHER_CLUSTER`);
      await drive().says("count other/ → 0", `watch other/ ${position} → -`, "next → error OTHER_CLUSTER");
    }),

  async "a watch resumes after any position, also within the state and within a transaction"({ drive, kv }) {
    const client = drive();
    await kv.txn().put("w/a", "1").put("w/b", "1").commit();
    await client.says("watch w/ → -");
    const inState = positionsIn(await client.ask("next"))[1];
    assert.is(await next(client), "ready");
    await kv.txn().delete("w/a").put("w/b", "2").put("w/c", "2").commit();
    const [whole, within] = positionsIn(await client.ask("next"));
    await kv.put("w/d", "3");
    const rest = "put,w/b,2 put,w/c,2";
    for (const [position, ...batches] of [
      [inState, "state state,w/b,1", "ready", `changes delete,w/a, ${rest}`],
      [within, "ready", `changes ${rest}`],
      [whole, "ready"],
    ]) {
      await client.says(`watch w/ ${position} → -`);
      for (const batch of [...batches, "changes put,w/d,3"]) assert.is(await next(client), batch);
    }
    // Positions mean the same in all languages, and one that is not used up is kept.
    await client.says(`watch w/ ${within} → -`, `next → ready@${within}`);
    assert.is((await kv.watch({ prefix: "w/", after: within }).next()).value?.key.toString(), "w/b");
  },

  async "a watch outlasts an outage that is longer than its time-out"({ drive, proxy, port, kv }) {
    const client = drive({ timeoutMs: 500 });
    await eventually("it is answered", async () => (await client.ask("get k")) === "-" || undefined);
    await client.says("watch outage/ → -");
    assert.is(await next(client), "ready");
    proxy.redirect(undefined);
    const batch = next(client);
    // On a machine that stands still, the lease may end before the put.
    await eventually("it is put", () => kv.put("outage/k", "v", { ttlMs: 3_000 }));
    await gone(kv, "outage/k");
    proxy.redirect(port);
    assert.equal([await batch, await next(client)], ["changes put,outage/k,v", "changes delete,outage/k,"]);
  },

  async "compaction ends a watch that would miss changes, and no observer of a lock"({ drive, kv }) {
    const client = drive();
    const before = await client.ask("put c/k 0");
    await client.says("watch c/ → -", "observe compacted → -", "holder → -");
    assert.equal([await next(client), await next(client)], ["state state,c/k,0", "ready"]);
    const lock = await kv.lock("compacted", { value: "Ann", ttlMs: LONG });
    await kv.put("c/k", "1");
    await kv.compact((await kv.put("c/k", "2")).revision);
    await client.says("next → error COMPACTED", `get c/k ${before} → error COMPACTED`, "holder → Ann");
    await lock.release();
  },

  async "keys go away with their lease"({ drive }) {
    await drive().says(
      `lease ${LONG} → -`,
      "leased l/1 → #",
      "leased l/2 0 → #",
      "leased l/2 0 → error CONFLICT",
      "count l/ → 2",
      "end → -",
      "count l/ → 0",
      "leased l/1 → error GONE",
    );
  },

  async "a write that requires an existing key does not bring an expired key back"({ drive, kv }) {
    const client = drive();
    const lease = await kv.leases.grant(LONG);
    await kv.put("session", "1", { lease });
    await client.says("add-existing session → 2");
    await lease.end();
    await client.says("add-existing session → error CONFLICT", "update session 5 → error CONFLICT");
    await client.says("get session → -", "put session 1 → #", "update session 5 → #", "get session → 5");
  },

  async "a put with a time that is refused leaves no lease"({ drive, kv }) {
    const ttlMs = LONG + 1_000;
    await drive().says(`expiring refused ${ttlMs} 7 → error CONFLICT`);
    await eventually("the lease is gone", async () => {
      for await (const lease of kv.leases.list()) if (lease.ttlMs === ttlMs) return undefined;
      return true;
    });
  },

  async "locks and leases are renewed beyond their time, and a key with a time is not"({ drive, kv }) {
    const client = drive();
    // A machine that stands still for a second may cost them. A client that does not renew them never succeeds.
    await eventually("they last", async () => {
      await client.says("lock renewed 2000 me → #", "lease 2000 → -");
      await client.ask("leased renewed-key");
      // It must not fail here: the next round would wait for the lock of this one.
      const isPut = /^\d+$/.test(await client.ask("expiring clock 2500"));
      await gone(kv, "clock");
      const state = [await client.ask("held"), await client.ask("count renewed")];
      await client.says("release → -", "end → -");
      return (isPut && state.join() === "true,2") || undefined;
    });
  },

  async "a lock goes from one to the next, and an observer sees each leader"({ drive }) {
    const [ann, bob] = [drive(), drive()];
    await ann.says("observe vote → -", "holder → -");
    const first = await ann.ask(`lock vote ${LONG} Ann`);
    await bob.says(`lock vote ${LONG} Bob now → error CONFLICT`);
    const second = bob.ask(`lock vote ${LONG} Bob`);
    await eventually("Bob waits", async () => (await ann.ask("count vote/")) === "2" || undefined);
    await ann.says(
      "holder → Ann",
      "held → true",
      "fenced f → #",
      "release → -",
      "held → false",
      "holder → Bob",
    );
    assert.ok(Number(await second) > Number(first));
    await bob.says("close → -", "lost → -", "held → false");
  },

  async "a job in a queue is not taken for the holder of a lock"({ drive }) {
    await drive().says("put queue/0000000000000001 job → #", "observe queue → -", "holder → error INVALID");
  },

  async "the holder of a lock with a longer name is not reported, not even as a successor"({ drive, kv }) {
    const leader = await kv.lock("shard", { value: "Ann" });
    const worker = await kv.lock("shard/001");
    const observer = drive();
    await observer.says("observe shard → -", "holder → Ann");
    await leader.release();
    await observer.says("holder → error INVALID", "observe shard → -", "holder → error INVALID");
    await worker.release();
  },

  async "a holder that was paused knows at once that the lock is lost, and cannot write"({ drive, kv }) {
    const client = drive();
    await client.says("lock paused 2000 me → #");
    client.signal("SIGSTOP");
    const lock = await kv.lock("paused");
    const held = client.ask("held");
    client.signal("SIGCONT");
    assert.is(await held, "false");
    await client.says("lost → -", "fenced late → error CONFLICT", "release → -");
    await lock.release();
  },

  async "a holder that is cut off has lost the lock before another one has it"({ drive, proxy, kv }) {
    const client = drive();
    await client.says("lock cut 2000 me → #");
    proxy.redirect(undefined);
    const lock = await kv.lock("cut");
    await client.says("held → false", "lost → -");
    await lock.release();
  },
};

function deniedCalls({ drive }: Stage): Promise<void> {
  const [authority, stranger] = [new Authority("cluster"), new Authority("stranger")];
  const folder = (commonName: string, issuer: Authority = authority): string =>
    certificateFolder("client", issuer.issue({ commonName, keyUsages: "clientAuth" }), issuer.cert);
  const own = authority.issue({ altNames: "DNS:localhost,IP:127.0.0.1", keyUsages: "serverAuth,clientAuth" });
  const flags = [`--certs=${certificateFolder("server", own, authority.cert)}`];
  return withServers({ size: 1, flags }, async (cluster) => {
    const admin = folder("admin");
    cluster.server(1).certs = admin;
    cluster.server(1).start();
    await cluster.leader();
    const all = { denied: false, start: new Uint8Array(0), end: new Uint8Array(0) };
    await cluster.client({ transport: certificates(admin) }).access.change({
      granted: [
        { ...all, who: "user:admin", may: KV_MAY_ADMINISTER },
        { ...all, who: "user:bob", may: KV_MAY_READ },
        { ...all, who: "user:web", may: KV_MAY_WRITE },
      ],
    });
    const as = (certs: string): Driver => drive({ certs }, cluster.addresses);
    await as(admin).says("put k secret → #");
    await as(folder("bob")).says("put k v → error DENIED", "lock l 2000 me → error DENIED", "get k → secret");
    const writeOnly = as(folder("web"));
    await writeOnly.says(
      `expiring w/1 ${LONG} → #`,
      `lease ${LONG} → -`,
      "leased w/2 → #",
      "leased w/3 0 → #",
    );
    await writeOnly.says("leased k 0 → error CONFLICT", "update w/1 v → #", "update w/9 v → error CONFLICT");
    await writeOnly.says(`lock w ${LONG} me → #`, "release → -", "clear w/ → 3", "end → -");
    await writeOnly.says("get k → error DENIED", "add n → error DENIED", "reserve k v → error DENIED");
    await as(folder("eve")).says("watch k → -", "next → error DENIED");
    await as(folder("admin", stranger)).says("put k v → error UNAVAILABLE");
    assert.match(await as("").ask("put k v"), /^error (DENIED|UNAVAILABLE)$/);
    await as(admin).says("get k → secret");
  });
}

async function commonNameOnly({ drive }: Stage): Promise<void> {
  const authority = new Authority("cluster");
  const { cert, key } = authority.issue({ commonName: "localhost" });
  let calls = 0;
  const server = new RpcServer({
    services: [],
    tls: { cert, key, ca: authority.cert },
    authenticate({ credential }) {
      calls += 1;
      return { credential };
    },
  });
  const { port } = await server.listen({ port: 0 });
  const certs = certificateFolder("client", authority.issue(), authority.cert);
  await drive({ certs }, [`localhost:${port}`])
    .says("get k → error UNAVAILABLE")
    .finally(() => server.close());
  assert.is(calls, 0);
}

/** @param build  makes the command that starts the driver */
export function testScenarios(
  language: string,
  lack: string | undefined,
  build: () => Promise<string[]>,
): void {
  let shared: Promise<[string[], RealCluster]> | undefined;
  const play = (scenario: (stage: Stage) => Promise<void>) => async (): Promise<void> => {
    shared ??= build().then(async (command) => [command, await RealCluster.start({ size: 1 })]);
    const [command, cluster] = await shared;
    const { port } = cluster.server(1);
    const proxy = await TcpProxy.listen(port);
    const kv = cluster.client();
    const drivers: Driver[] = [];
    const drive: Stage["drive"] = (options = {}, servers = [`${proxy.host}:${proxy.port}`]) => {
      drivers.push(new Driver(command, servers, options));
      return drivers.at(-1)!;
    };
    try {
      await scenario({ drive, proxy, port, kv });
    } finally {
      for (const driver of drivers) driver.signal("SIGKILL");
      kv.close();
      await proxy.close();
    }
  };
  for (const [name, scenario] of Object.entries(SCENARIOS))
    testThatNeeds(lack, `${language}: ${name}`, play(scenario));
  testThatNeeds(
    lack ?? lackOf(CERTIFICATE_TOOLS_MISSING),
    `${language}: over TLS, a call without the right is denied, and a server that is not trusted is not called`,
    play(deniedCalls),
  );
  testThatNeeds(
    lack ?? lackOf(CERTIFICATE_TOOLS_MISSING),
    `${language}: a user who is called as a server is not taken for it`,
    play(commonNameOnly),
  );
  test.after(async () => void (await (await shared)?.[1].stop()));
}
