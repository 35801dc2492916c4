import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvCancelledError, KvClient, KvConflictError } from "../../../../src/kv/index.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { FakeCluster } from "../../../support/fake-kv-server.ts";
import { clusterWithClient } from "../../../support/kv-cluster-client.ts";
import { until } from "../../../support/until.ts";

const SILENCE = { kind: "silence", isApplied: false } as const;

test("a write that fails or is cancelled passes the turn on, and a waiting write keeps its bytes", async () => {
  const { kv } = clusterWithClient(1);
  const controller = new AbortController();
  const value = Buffer.from("last");
  const conflict = failureOfClass(KvConflictError, kv.put("k", "first", { ifRevision: 7 }));
  const aborted = failureOfClass(KvCancelledError, kv.put("k", "second", { signal: controller.signal }));
  const last = kv.put("k", value);
  value.fill(0);
  controller.abort();
  await conflict;
  assert.is((await aborted).uncertain, false);
  assert.is((await last).revision, 1);
  assert.is(String((await kv.get("k"))?.value), "last");
  kv.close();
});

test("a shutdown completes the waiting writes", async () => {
  const { kv } = clusterWithClient(1);
  const puts = Promise.all(["a", "b", "c"].map((value) => kv.put("k", value)));
  await kv.shutdown();
  assert.equal(
    (await puts).map(({ revision }) => revision),
    [1, 2, 3],
  );
});

test("closing the client fails the waiting writes, which are not uncertain", async () => {
  const { cluster, kv } = clusterWithClient(1);
  cluster.servers[0]!.faultOf.set("KV_PUT", SILENCE);
  const puts = ["a", "b", "c"].map((value) => failureOfClass(KvCancelledError, kv.put("k", value)));
  await until(() => cluster.servers[0]!.writes.length === 1, "the first put has arrived");
  kv.close();
  assert.equal(
    (await Promise.all(puts)).map(({ uncertain }) => uncertain),
    [true, false, false],
  );
});

test("the callers of a front end do not wait for each other", async () => {
  const { servers, addresses, transport } = new FakeCluster(1);
  const kv = new KvClient({ servers: addresses, transport, callPolicy: { isInProcess: true } });
  servers[0]!.faultOf.set("KV_PUT", SILENCE);
  const puts = Promise.allSettled([kv.put("k", "a"), kv.put("k", "b")]);
  await until(() => servers[0]!.writes.length === 2, "both puts have arrived");
  kv.close();
  assert.equal(
    (await puts).map(({ status }) => status),
    ["rejected", "rejected"],
  );
});

test.run();
