/** Options as programs in plain JavaScript give them. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { failureOfClass } from "../../../support/failure.ts";
import { clusterWithClient } from "../../../support/kv-cluster-client.ts";

type Untyped = Record<string, (...args: unknown[]) => Untyped>;

function connect() {
  const { cluster, kv } = clusterWithClient(1);
  return { server: cluster.servers[0]!, kv, any: kv as unknown as Untyped };
}

const MISTAKES: [call: (kv: Untyped) => unknown, said: RegExp][] = [
  [(kv) => kv["put"]!("k", "v", { ifrevision: 1 }), /^ifrevision: .*did you mean ifRevision/],
  [(kv) => kv["put"]!("k", "v", { ifRevison: 1 }), /^ifRevison: .*ifRevision/],
  [(kv) => kv["put"]!("k", "v", { if_absent: true }), /^if_absent: .*ifAbsent/],
  [(kv) => kv["put"]!("k", "v", { NX: true }), /^NX: .*ifAbsent/],
  [(kv) => kv["put"]!("k", "v", { ttl: 5 }), /^ttl: .*ttlMs/],
  [(kv) => kv["put"]!("k", "v", { ifAbsent: "false" }), /^ifAbsent: .*true or false/],
  [(kv) => kv["put"]!("k", "v", 5), /^options .*got a number/],
  [(kv) => kv["put"]!("k", "v", { ifNotExist: true }), /^ifNotExist: unknown condition/],
  [(kv) => kv["put"]!("k", "v", new Map([["ifRevision", 1]])), /^options\b/],
  [(kv) => kv["delete"]!("k", { revision: 1 }), /^revision: .*ifRevision/],
  [(kv) => kv["txn"]!()["delete"]!("k", { ifRevision: 1 }), /^ifRevision: .*txn\(\)/],
  [(kv) => kv["txn"]!()["deleteRange"]!({ prefix: "k" }, { ifRevision: 1 }), /^ifRevision: .*txn\(\)/],
  [(kv) => kv["txn"]!()["get"]!("k")["commit"]!({ ifRevision: 1 }), /^ifRevision/],
  [(kv) => kv["deleteRange"]!({ start: "a", edn: "c" }), /^edn: .*end/],
  [(kv) => kv["range"]!({ from: "a", to: "c" }), /^from: .*start/],
  [(kv) => kv["watch"]!({ keys: ["k"] }), /^keys: .*key/],
  [(kv) => kv["delete"]!("k", { ifrevision: 1 }), /^ifrevision/],
  [(kv) => kv["delete"]!("k", { ifAbsent: true }), /^ifAbsent/],
  [(kv) => kv["add"]!("k", 1, { ifRevision: 1 }), /^ifRevision: .*txn\(\)/],
  [(kv) => kv["deleteRange"]!({ prefix: "k", limit: 1 }), /^limit/],
  [(kv) => kv["txn"]!()["put"]!("k", "v", { ttlMs: 5_000 }), /^ttlMs/],
  [(kv) => kv["get"]!("k", { rev: 1 }), /^rev: .*revision/],
  [(kv) => kv["scan"]!("user/")["next"]!(), /^options .*got a string/],
  [(kv) => kv["list"]!(Buffer.from("user/"))["next"]!(), /^options\b/],
  [(kv) => kv["range"]!({ prefx: "user/" }), /^prefx: .*prefix/],
  [(kv) => kv["count"]!({ key: "k" }), /^key: .*prefix/],
  [(kv) => kv["watch"]!("config"), /^options .*got a string/],
  [(kv) => kv["watch"]!({ key: "k", revision: 1 }), /^revision: .*from/],
  [(kv) => kv["lock"]!("jobs", { wait: 0 }), /^wait: .*waitMs/],
  [(kv) => kv["get"]!("k", { signal: new AbortController() }), /^signal /],
  [(kv) => kv["txn"]!()["add"]!("k", 1, { ttlMs: 5_000 }), /^ttlMs/],
  [(kv) => kv["txn"]!()["get"]!("k", { revision: 1 }), /^revision/],
  [(kv) => kv["txn"]!()["range"]!({ prefix: "k", reverse: true }), /^reverse/],
];

test("a mistake is a TypeError that names it, and nothing is sent", async () => {
  const { server, kv, any } = connect();
  for (const [call, said] of MISTAKES)
    assert.match((await failureOfClass(TypeError, (async () => call(any))())).message, said);
  assert.equal(server.calls, []);
  kv.close();
});

test("fields of the caller's own are ignored, and one object serves several methods", async () => {
  const { kv } = connect();
  const own = {
    timeoutMs: 5_000,
    timeout: 5,
    user: "Ann",
    limits: [],
    traceId: 7,
    prefix: "k",
    rev: undefined,
  };
  await kv.put("k", "v", own);
  assert.is((await kv.get("k", own))?.value.toString(), "v");
  assert.is((await kv.range(own)).pairs.length, 1);
  assert.is((await Promise.all(["k"].map(kv.get.bind(kv) as never))).length, 1);
  assert.ok(await kv.delete("k", own));
  kv.close();
});

test("durations can be numeric strings, and options can be undefined", async () => {
  const { cluster, kv } = clusterWithClient(2, { timeoutMs: "30000" as never, tryTimeoutMs: undefined });
  cluster.servers[0]!.isDown = true;
  await kv.put("k", "v", { ttlMs: undefined, lease: undefined, ifRevision: undefined, signal: undefined });
  assert.ok(await kv.get("k", { signal: null as never }));
  assert.match(
    (await failureOfClass(RangeError, kv.lock("k", { waitMs: "3s" as never }))).message,
    /^waitMs/,
  );
  kv.close();
});

test.run();
