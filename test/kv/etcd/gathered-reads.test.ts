// test-mostly-waits
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EtcdClient } from "../../../src/kv/etcd/client.ts";
import { LEASE_GRANT, TXN } from "../../../src/kv/etcd/protocol.ts";
import { EtcdReader, partsFor } from "../../../src/kv/etcd/reader.ts";
import { realClock } from "../../../src/kv/front/real-ports.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import { B, T } from "../../system/behaviour/caller.ts";

const KEYS = Array.from({ length: 20 }, (_, at) => `key/${at}`);

function reading(urls: readonly string[], user?: { name: string; password: string }) {
  const etcd = new EtcdClient({ urls, tls: {}, user }, realClock, 60_000);
  const parts = partsFor(etcd);
  const put = (key: string, value: string, lease = "0") =>
    etcd.ask(etcd.newCall(), "once", TXN, { success: [{ put: { key: B(key), value: B(value), lease } }] });
  return { etcd, put, get: (key: string) => new EtcdReader(parts, etcd.newCall()).get(B(key)) };
}

testWithEtcd(
  "reads that wait together are one request, and none joins one that has left",
  {},
  async ({ urls }) => {
    const { etcd, put, get } = reading(urls);
    for (const key of KEYS) await put(key, key);
    const exchange = etcd.exchange.bind(etcd);
    let requests = 0;
    let late: ReturnType<typeof get> | undefined;
    etcd.exchange = async (...args) => {
      const answer = await exchange(...args);
      // The first answer is held back until a write and a read after it are done.
      if (++requests === 1) {
        await put(KEYS[0]!, "new");
        late = get(KEYS[0]!);
        await late;
      }
      return answer;
    };
    const pairs = await Promise.all(["none", ...KEYS].map(get)).finally(() => etcd.close());
    assert.equal(
      pairs.map((pair) => pair && T(pair.value)),
      [undefined, ...KEYS],
    );
    assert.is(T((await late)!.value), "new");
    assert.is(requests, 3);
  },
);

testWithEtcd(
  "a key that etcd denies, or its limit of operations, fails no other read",
  { flags: ["--max-txn-ops=8"] },
  async (real) => {
    for (const command of [
      "put key/0 yes",
      "user add root:x",
      "user grant-role root root",
      "user add ann:x",
      "role add some",
      "role grant-permission some read key/ --prefix",
      "role grant-permission some read __sundial/ --prefix",
      "user grant-role ann some",
      "auth enable",
    ])
      await real.ctl(...command.split(" "));
    const { etcd, get } = reading(real.urls, { name: "ann", password: "x" });
    const [allowed, denied] = await Promise.allSettled(["key/0", "secret"].map(get));
    const many = await Promise.all(KEYS.map(get)).finally(() => etcd.close());
    assert.equal([allowed!.status, denied!.status], ["fulfilled", "rejected"]);
    assert.is(T(many[0]!.value), "yes");
  },
);

testWithEtcd("a pair is read whole, with any id of a lease", {}, async ({ urls }) => {
  const { etcd, put, get } = reading(urls);
  const value = "v".repeat(20_000);
  for (const [at, id] of ["1", "9223372036854775807", "-2"].entries()) {
    await etcd.ask(etcd.newCall(), "repeatable", LEASE_GRANT, { id, ttl: 600 });
    await put("key", value, id);
    const pair = (await get("key"))!;
    assert.equal(
      { ...pair, key: T(pair.key), value: T(pair.value) },
      { key: "key", value, createRevision: 2, modRevision: 2 + at, keyVersion: 1 + at, lease: id },
    );
  }
  etcd.close();
});

test.run();
