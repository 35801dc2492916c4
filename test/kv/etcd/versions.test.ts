// test-mostly-waits
import { test } from "uvu";
import * as assert from "uvu/assert";
import { pairsIn } from "../../../src/kv/etcd/pair.ts";
import { safeVersionFor, traitsOf } from "../../../src/kv/etcd/versions.ts";
import { KV_CLIENT, KV_SERVER, run, start } from "../../support/child-programs.ts";
import { EtcdRelay } from "../../support/etcd-relay.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { type Gateway, type RealEtcd, testWithEtcd } from "../../support/real-etcd.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";
import { B, T } from "../../system/behaviour/caller.ts";
import { inProcess } from "./support.ts";

test("reads use transactions only from 3.4.20 and 3.5.7 on", () => {
  for (const version of ["3.3.27", "3.4.3", "3.4.19", "3.5.0-rc.1", "3.5.0", "3.5.6"])
    assert.not(traitsOf(version).readsInTransactions, version);
  for (const version of ["3.4.20", "3.5.7", "3.5.10", "3.6.0", "3.7.5", "3.10.0"])
    assert.ok(traitsOf(version).readsInTransactions, version);
});

testWithEtcd(
  "a member that restarts as 3.5.4 gets no read-only transaction, and reads stay atomic",
  {},
  async (real) => {
    const relay = await EtcdRelay.listen(real.ports[0]!);
    const relayPort = Number(new URL(relay.url).port);
    const proxy = await TcpProxy.listen(relayPort);
    await inProcess([`http://127.0.0.1:${proxy.port}`], async ({ reader, fill }) => {
      relay.version = "3.5.7";
      await fill(["first", "second"], "old");
      const methods: string[] = [];
      relay.onRequest = async (method, request) => {
        if (!request.includes("second")) return;
        methods.push(method);
        if (method === "Range") await real.ctl("put", "second", "new");
      };
      for (const version of ["3.5.7", "3.5.4"]) {
        relay.version = version;
        proxy.redirect(relayPort);
        const responses = await reader().read([{ key: B("first") }, { key: B("second") }]);
        assert.equal(
          responses.flatMap(pairsIn).map(({ value }) => T(value)),
          ["old", "old"],
        );
      }
      assert.equal(methods, ["Txn", "Range"]);
    }).finally(() => {
      relay.close();
      return proxy.close();
    });
  },
);

testWithEtcd("an upgrade to an untested version is logged, and shown by status", {}, async (etcd) => {
  const relay = await EtcdRelay.listen(etcd.ports[0]!);
  try {
    relay.version = "3.7.0";
    const gateway = await etcd.gateway([`--etcd=${relay.url}`]);
    await gateway.says(/serving from etcd 3\.7\.0/);
    assert.not.match(gateway.program.stderr(), "tested");
    relay.version = "3.8.0-alpha.0";
    await gateway.says(/etcd 3\.8\.0-alpha\.0 has not been tested/);
    await eventually(
      "status shows it",
      async () => (await gateway.stub.status()).status.software.endsWith("(untested)") || undefined,
    );
  } finally {
    relay.close();
  }
});

test("an unsafe version is given the first safe release of its branch", () => {
  for (const [safe, versions] of [
    ["3.4.42", ["3.3.27", "3.4.5", "3.4.41"]],
    ["3.5.28", ["3.5.0-rc.1", "3.5.4", "3.5.27"]],
    ["3.6.9", ["3.6.0-alpha.0", "3.6.8"]],
    [undefined, ["", "3.4.42", "3.4.100", "3.5.28", "3.6.9", "3.6.10", "3.7.0", "3.10.0", "4.0.0"]],
  ] as const)
    for (const version of versions) assert.is(safeVersionFor(version), safe, version);
});

const GRPC_UNAVAILABLE = 14;

interface DefaultGateway extends Pick<Gateway, "program" | "kvClient" | "says"> {
  readonly relay: EtcdRelay;
}

/** Runs `body` with a gateway that does not accept unsafe versions. It reaches etcd through a relay. */
async function withDefaultGateway(
  etcd: RealEtcd,
  prepare: (relay: EtcdRelay) => void,
  body: (gateway: DefaultGateway) => Promise<void>,
): Promise<void> {
  const relay = await EtcdRelay.listen(etcd.ports[0]!);
  prepare(relay);
  const [port] = await freePorts(1);
  const program = start([
    process.execPath,
    KV_SERVER,
    "--engine=etcd",
    `--etcd=${relay.url}`,
    `--port=${port}`,
  ]);
  try {
    await body({
      relay,
      program,
      kvClient: (...args) =>
        run([process.execPath, KV_CLIENT, `--server=localhost:${port}`, "--timeout=60s", ...args]),
      says: (pattern) =>
        eventually(`the gateway logs ${pattern}`, () => pattern.exec(program.stderr()) ?? undefined),
    });
  } finally {
    program.process.kill("SIGKILL");
    relay.close();
  }
}

testWithEtcd("a gateway names an unsafe member and exits, without listening", {}, (etcd) =>
  withDefaultGateway(
    etcd,
    (relay) => (relay.version = "3.6.8"),
    async ({ program }) => {
      const { code, stderr } = await program.ended;
      assert.is(code, 2);
      assert.match(stderr, `etcd member m0 at ${etcd.urls[0]} runs version 3.6.8`);
      assert.match(stderr, /upgrade etcd to 3\.6\.9 .*--etcd-accept-unsafe-version/);
      assert.not.match(stderr, "listening");
    },
  ),
);

testWithEtcd("a gateway that starts before an unsafe etcd sends it no transaction, and exits", {}, (etcd) =>
  withDefaultGateway(
    etcd,
    (relay) => (relay.failure = Object.assign(new Error("down"), { code: GRPC_UNAVAILABLE })),
    async ({ relay, program, says }) => {
      await says(/listening/);
      const methods = new Set<string>();
      relay.onRequest = (method) => methods.add(method);
      relay.version = "3.5.27";
      relay.failure = undefined;
      const { code, stderr } = await program.ended;
      assert.is(code, 2);
      assert.match(stderr, /version 3\.5\.27.*upgrade etcd to 3\.5\.28/);
      assert.equal([...methods].sort(), ["MemberList", "Status"]);
    },
  ),
);

testWithEtcd(
  "a running gateway keeps serving while an upgrade passes through an unsafe version",
  {},
  (etcd) =>
    withDefaultGateway(
      etcd,
      (relay) => (relay.version = "3.5.28"),
      async ({ relay, says, kvClient }) => {
        await says(/serving from etcd 3\.5\.28/);
        await etcd.ctl("put", "key", "value");
        relay.version = "3.6.0";
        await says(/version 3\.6\.0.*keeps serving/);
        assert.is((await kvClient("get", "key")).stdout, "value\n");
        assert.match((await kvClient("status")).stdout, "3.6.0 (unsafe)");
      },
    ),
);

testWithEtcd("a member that --etcd does not list is checked too", { size: 2 }, async (etcd) => {
  const unlisted = await EtcdRelay.listen(etcd.ports[1]!);
  unlisted.version = "3.5.4";
  await etcd.kill(1);
  etcd.startMember(1, [`--advertise-client-urls=${unlisted.url}`]);
  await eventually("the relay is advertised", async () =>
    (await etcd.ctl("member", "list")).includes(unlisted.url) ? etcd.ctl("endpoint", "health") : undefined,
  );
  await withDefaultGateway(
    etcd,
    (relay) => (relay.version = "3.5.28"),
    async ({ program }) => {
      assert.match((await program.ended).stderr, `etcd member m1 at ${unlisted.url} runs version 3.5.4`);
    },
  ).finally(() => unlisted.close());
});

testWithEtcd("status shows that an unsafe version was accepted", {}, async (etcd) => {
  const relay = await EtcdRelay.listen(etcd.ports[0]!);
  try {
    relay.version = "3.4.23";
    const gateway = await etcd.gateway([`--etcd=${relay.url}`, "--etcd-accept-unsafe-version"]);
    await gateway.says(/serving from etcd 3\.4\.23/);
    assert.match((await gateway.kvClient("status")).stdout, "3.4.23 (unsafe, accepted)");
  } finally {
    relay.close();
  }
});

test.run();
