// test-budget-s: 30

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { etcdOptions } from "../../../src/cli/kv-server/etcd-options.ts";
import { buildServerProgram } from "../../../src/cli/kv-server/program.ts";
import { KvDeniedError } from "../../../src/kv/client/errors.ts";
import { KvClient } from "../../../src/kv/client/kv-client.ts";
import { EtcdClient } from "../../../src/kv/etcd/client.ts";
import { ACCESS_KEY } from "../../../src/kv/etcd/keys.ts";
import { TXN } from "../../../src/kv/etcd/protocol.ts";
import { EtcdReader, partsFor } from "../../../src/kv/etcd/reader.ts";
import { realClock } from "../../../src/kv/front/real-ports.ts";
import { KV_MAY_ADMINISTER, KV_MAY_READ, KV_MAY_WRITE, kvAccessOkCodec } from "../../../src/kv/gen/kv.ts";
import { certificates } from "../../../src/kv/platform/certs/transport.ts";
import { Access } from "../../../src/kv/protocol/model/access.ts";
import { encodeXdr } from "../../../src/xdr/index.ts";
import { Authority } from "../../support/certificates.ts";
import { KV_CLIENT, run } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { type RealEtcdOptions, testWithEtcd } from "../../support/real-etcd.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { assertStatus, B, Caller, granted, T } from "../../system/behaviour/caller.ts";

const PATIENT = "--request-timeout-ms=60000";

testWithEtcd(
  "etcd's own clients share the keys; the reserved ones stay hidden; what etcd cannot do is said",
  {},
  async (etcd) => {
    const [http] = await freePorts(1);
    const gateway = await etcd.gateway([PATIENT, `--http=${http}`]);
    const caller = new Caller(gateway.stub);
    assert.is((await gateway.kvClient("put", "A", "ours")).stdout, "OK (replicated to 1 node)\n");
    await etcd.ctl("put", "z", "theirs");
    assert.equal([await etcd.ctl("get", "A"), await caller.value("z")], ["A\nours\n", "theirs"]);
    const reserved = (await etcd.ctl("get", "--prefix", "--keys-only", "__sundial/")).trim();
    assert.equal(
      granted(await caller.range("")).pairs.map(({ key }) => T(key)),
      ["A", "z"],
    );
    assert.equal(granted(await caller.list("", "KV_LIST_LEVELS", { backwards: true })).keys.map(T), [
      "z",
      "A",
    ]);
    assert.equal(
      (await caller.events("", 1, 2)).map(({ pair }) => T(pair.key)),
      ["A", "z"],
    );
    assert.is(await caller.value(reserved), undefined);
    for (const result of [
      await caller.put(reserved, ""),
      await caller.delete(reserved),
      await caller.txn([{ ops: [{ kind: "KV_OP_GET", key: reserved }] }]),
      await caller.lock("__sundial"),
    ])
      assertStatus(result, "KV_INVALID", /reserved/);
    assert.is(
      granted(await caller.txn([{ ops: [{ kind: "KV_OP_DELETE_SPAN", end: "~" }] }])).results[0]!.number,
      2,
    );
    assert.is((await etcd.ctl("get", "--keys-only", reserved)).trim(), reserved);

    const puts = (count: number, value: string) =>
      caller.txn([
        { ops: Array.from({ length: count }, (_, i) => ({ kind: "KV_OP_PUT", key: `${i}`, value })) },
      ]);
    granted(await puts(127, ""));
    assertStatus(await puts(128, ""), "KV_TOO_LARGE", /--max-txn-ops/);
    assertStatus(await puts(2, "x".repeat(900_000)), "KV_TOO_LARGE", /--max-request-bytes/);
    await etcd.ctl("put", `long/${"k".repeat(5_000)}`, "v");
    assertStatus(await caller.range("long/"), "KV_TOO_LARGE", /a key of 5005 bytes/);
    const { place } = granted(await caller.lock("long/m"));
    await caller.fill("long/a", "long/n");
    for (const letter of "lz") await etcd.ctl("put", `long/${letter.repeat(5_000)}`, "v");
    assert.match((await gateway.kvClient("del", "--prefix", "long/")).stdout, "OK 5 keys");
    assert.is(
      (await etcd.ctl("get", "--prefix", "long/", "--keys-only")).trim(),
      Buffer.from(place).toString(),
    );
    await etcd.ctl("put", `long/${"k".repeat(5_000)}`, "v");
    assert.is((await gateway.kvClient("del", "--prefix", "long/", "--with-locks")).code, 0);
    assert.is((await etcd.ctl("get", "--prefix", "long/")).trim(), "");
    const filled = await caller.fill(...Array.from({ length: 1_001 }, (_, i) => `m/${i}`));
    const around = await caller.fill("l", "n");
    const { header: deletion } = JSON.parse(await etcd.ctl("del", "--prefix", "m/", "-wjson"));
    assertStatus(await caller.watch("m/", filled + 1), "KV_TOO_LARGE", /changes 1001 /);
    const undo = (revision: number) => gateway.kvClient("rollback", `--undo=${revision}`, "--batches");
    assert.match((await undo(around)).stdout, "2 deleted");
    assert.match((await undo(deletion.revision)).stdout, "1001 written");
    assert.match((await gateway.kvClient("member", "remove", "1")).stderr, /etcdctl member/);
    assert.match(
      (await gateway.kvClient("snapshot", "save", join(scratchDirectory(), "backup"))).stderr,
      /etcdctl snapshot save/,
    );

    const page = async (path: string) => (await fetch(`http://127.0.0.1:${http}/${path}`)).text();
    assert.match(await page("metrics"), /sundial_calls_total\{procedure="put",status="OK"\} 1\n/);
    assert.match(
      await page("metrics"),
      /sundial_etcd_requests_total\{method="Txn",result="REQUEST_TOO_LARGE"\} [1-9]/,
    );
    assert.match(await page("metrics"), /sundial_etcd_request_duration_seconds_count\{method="Txn"\} [1-9]/);
    assert.match(await page("readyz"), /^ok/);
    assert.is(JSON.parse(await page("cluster.json")).servers[0].role, "gateway");
  },
);

testWithEtcd(
  "a revision with 60,000 changes elsewhere holds up no watcher, be it current or behind",
  { flags: ["--max-txn-ops=1001"] },
  async (etcd) => {
    const client = new EtcdClient({ urls: etcd.urls, tls: {}, user: undefined }, realClock, 60_000);
    for (let round = 0; round < 60; round++) {
      const success = Array.from({ length: 1_000 }, (_, i) => ({
        put: { key: B(`big/a-long-name-of-a-service/${round}/${i}`) },
      }));
      await client.ask(client.newCall(), "once", TXN, { success });
    }
    client.close();
    const caller = new Caller((await etcd.gateway([PATIENT])).stub);
    const { next } = granted(await caller.watch("w", 0));
    await etcd.ctl("del", "--prefix", "big/");
    await caller.put("w", "");
    for (const events of await Promise.all(
      [next, 1, 1, 1, 30, 40, 50].map((from) => caller.events("w", from, 1)),
    ))
      assert.equal(
        events.map(({ pair }) => T(pair.key)),
        ["w"],
      );
  },
);

testWithEtcd(
  "a gateway takes on rights that are older than its copy, as after a restore of etcd",
  {},
  async ({ urls }) => {
    const etcd = new EtcdClient({ urls, tls: {}, user: undefined }, realClock, 60_000);
    const parts = partsFor(etcd);
    const { rights } = parts;
    const stored = [{ who: "user:alice", may: KV_MAY_ADMINISTER, denied: false, start: B(""), end: B("") }];
    await etcd.ask(etcd.newCall(), "once", TXN, {
      success: [{ put: { key: ACCESS_KEY, value: new Access(stored).save() } }],
    });
    rights.access.restore(encodeXdr(kvAccessOkCodec, { rightsVersion: 9, rights: [] }));
    await new EtcdReader(parts, etcd.newCall()).read().finally(() => etcd.close());
    assert.equal([rights.access.version, rights.access.all[0]?.who], [2, "user:alice"]);
  },
);

let authority: Authority;
let identity: string[];

function withTls(): RealEtcdOptions {
  authority = new Authority();
  const server = authority.issue({ altNames: "IP:127.0.0.1" });
  const client = authority.issue({ commonName: "root" });
  identity = [`cacert=${authority.certFile}`, `cert=${client.certFile}`, `key=${client.keyFile}`];
  return {
    flags: [
      `--cert-file=${server.certFile}`,
      `--key-file=${server.keyFile}`,
      `--trusted-ca-file=${authority.certFile}`,
      "--client-cert-auth",
    ],
    tlsFlags: identity.map((flag) => `--${flag}`),
  };
}

testWithEtcd("TLS and etcd's users, as etcdctl has them", withTls, async (etcd) => {
  const setUp = [
    "user add root:r",
    "user grant-role root root",
    "user add app:a:b",
    "role add app",
    "user grant-role app app",
    ...["app/", "__sundial/"].map((prefix) => `role grant-permission app --prefix readwrite ${prefix}`),
    "auth enable",
  ];
  for (const command of setUp) await etcd.ctl(...command.split(" "));
  const tls = identity.map((flag) => `--etcd-${flag}`);
  const gateway = await etcd.gateway([PATIENT, ...tls], { ETCDCTL_USER: "app:a:b" });
  const caller = new Caller(gateway.stub);
  granted(await caller.put("app/k", "1"));
  granted(await caller.lockWait(granted(await caller.lock("app/lock")).place));
  for (const result of [await caller.put("other", "1", 0), await caller.watch("app/", 1)])
    assertStatus(result, "KV_INVALID", /etcd denied/);
  assert.match((await gateway.kvClient("history", "app/k")).stdout, /put/i);
  // That ends the token.
  for (const command of ["auth disable", "auth enable"]) await etcd.ctl(...command.split(" "));
  assert.is(await caller.value("app/k"), "1");
  assert.match((await gateway.kvClient("status", "--check")).stdout, /^Healthy/);
  assert.not.match(gateway.program.stderr(), /Warning/);

  const wrong = await (await etcd.gateway([...tls, "--etcd-user=app:wrong"])).program.ended;
  assert.equal(
    [wrong.code, wrong.stderr],
    [2, "kv_server: etcd rejected the name and password of --etcd-user\n"],
  );
  const misnamed = await etcd.gateway([
    ...tls,
    `--etcd=localhost:${etcd.ports[0]}`,
    "--request-timeout-ms=1000",
  ]);
  await misnamed.says(/does not match certificate/);
  const caFile = new Authority("Other").certFile;
  const distrusting = await etcd.gateway([...tls, `--etcd-cacert=${caFile}`, "--request-timeout-ms=1000"]);
  await distrusting.says(/certificate.*--etcd-cacert/);
  writeFileSync(caFile, authority.cert);
  await distrusting.says(/serving/);
});

testWithEtcd(
  "rights that one gateway is given hold at another at once, and are audited there",
  {},
  async (etcd) => {
    const directory = scratchDirectory();
    for (const command of ["ca", "server localhost", "client alice", "client bob"])
      await run([process.execPath, KV_CLIENT, "cert", ...command.split(" ")], { cwd: directory });
    const certs = (name: string) => join(directory, "certs", name);
    const audit = join(directory, "audit");
    const clientOf = async (name: string) =>
      new KvClient({
        servers: [(await etcd.gateway([`--certs=${certs("localhost")}`, `--audit=${audit}`])).address],
        transport: certificates(certs(name)),
        timeoutMs: 60_000,
      });
    const [alice, bob] = [await clientOf("alice"), await clientOf("bob")];
    const right = (who: string, may: number) => ({ who, may, denied: false, start: B(""), end: B("") });
    const bobs = [right("user:bob", KV_MAY_READ | KV_MAY_WRITE)];
    try {
      await alice.access.change({ granted: [right("user:alice", KV_MAY_ADMINISTER)], revoked: [] });
      for (const act of [() => bob.put("k", "v"), () => bob.get("k"), () => bob.txn().get("k").commit()]) {
        await alice.access.change({ granted: bobs, revoked: [] });
        await act();
        await alice.access.change({ granted: [], revoked: bobs });
        assert.instance(await act().catch((error: unknown) => error), KvDeniedError);
      }
      assert.is((await alice.get("k"))?.keyVersion, 1);
      await eventually(
        "the put is audited",
        () => /"user":"bob".*KV_PUT.*"OK"/.exec(readFileSync(audit, "utf8")) ?? undefined,
      );
    } finally {
      alice.close();
      bob.close();
    }
  },
);

test("flags: addresses as etcdctl takes them, and none of the other engine", async () => {
  const urlsOf = (etcd: string) => etcdOptions({ engine: "etcd", etcd }, {}).urls;
  assert.equal(urlsOf("a, HTTP://b:1/,[::1],"), ["http://a:2379", "http://b:1", "http://[::1]:2379"]);
  assert.throws(() => urlsOf(""), /--engine=etcd needs .*--etcd=/);
  assert.throws(() => urlsOf("https://a,http://b"), /--etcd: http:\/\/b.* unencrypted/);
  assert.throws(() => urlsOf("http://me:secret@a"), /--etcd: each endpoint must be/);
  for (const [flags, message] of [
    [["--id=1", "--etcd=a"], /needs --engine=etcd/],
    [["--engine=etcd", "--data-dir=d"], /--data-dir .*--engine=etcd/],
  ] as const) {
    const parsing = buildServerProgram(async () => {}).parseAsync(["--port=1", ...flags], { from: "user" });
    assert.match(await parsing.then(String, String), message);
  }
});

test.run();
