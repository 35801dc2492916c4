import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_MAY_ADMINISTER, KvAccess, KvCluster } from "../../../../src/kv/index.ts";
import { clusterWithClient } from "../../../support/kv-cluster-client.ts";
import { simulated } from "../stage.ts";

test("KvAccess works when it is constructed with one argument", async () => {
  const { kv } = clusterWithClient();
  const allKeys = { start: new Uint8Array(0), end: new Uint8Array(0) };
  try {
    await new KvAccess(kv.delivery.bind(kv)).change({
      granted: [{ who: "user:root", may: KV_MAY_ADMINISTER, denied: false, ...allKeys }],
    });
    assert.is((await kv.access.list()).rights[0]?.who, "user:root");
  } finally {
    kv.close();
  }
});

simulated("KvCluster works when it is constructed with one argument", async ({ kv, sleep }) => {
  const preferred = ((await kv.cluster.members()).leader % 3) + 1;
  await new KvCluster(kv.delivery.bind(kv)).preferLeaders([preferred]);
  while ((await kv.cluster.members()).leader !== preferred) await sleep(1_000);
});

test.run();
