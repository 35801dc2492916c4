// test-mostly-waits
import { test } from "uvu";
import * as assert from "uvu/assert";
import { pairsIn } from "../../../src/kv/etcd/pair.ts";
import { traitsOf } from "../../../src/kv/etcd/versions.ts";
import { EtcdRelay } from "../../support/etcd-relay.ts";
import { eventually } from "../../support/eventually.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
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

test.run();
