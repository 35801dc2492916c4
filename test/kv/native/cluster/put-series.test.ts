// test-computes
/** KV_PUT_SERIES, as a program with stock stubs calls it, and a client's fallback below feature level 17. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  KV_VALUE_MAX,
  type KvPutResult,
  type KvPutSeriesArgs,
  KvV1Client,
} from "../../../../src/kv/gen/kv.ts";
import { KvClient } from "../../../../src/kv/index.ts";
import { holdFor } from "../../../../src/kv/protocol/releases.ts";
import { SimulatedClientWorld } from "../../../support/simulated/client-world.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import { assertStatus, B, firstTurn, granted } from "../../../system/behaviour/caller.ts";
import { simulated, throttle } from "../../client/stage.ts";

function series(more: Partial<KvPutSeriesArgs> = {}): KvPutSeriesArgs {
  return { ...firstTurn(), key: B("k"), lease: new Uint8Array(8), values: ["a", "b", "c"].map(B), ...more };
}

function sendersIn({
  servers,
  network,
}: SimulatedCluster): ((args: KvPutSeriesArgs) => Promise<KvPutResult>)[] {
  const host = network.host("stubs");
  return servers.map(({ address }) => {
    const stub = new KvV1Client(host.link(address));
    return async (args) => (await stub.putSeries(args)).result;
  });
}

simulated("a series is applied once, and a watcher sees each of its puts", async ({ cluster, kv }) => {
  const { revision } = await kv.put("k", "old");
  const args = series();
  for (const send of sendersIn(cluster))
    assert.equal(granted(await send(args)), {
      revision: revision + 1,
      prevRevision: revision,
      keyVersion: 2,
    });
  await kv.put("k", "end");
  const seen: string[] = [];
  for await (const change of kv.watch({ key: "k", from: revision + 1 }))
    if (seen.push(`${change.modRevision - revision} ${change.value}`) === 4) break;
  assert.equal(seen, ["1 a", "2 b", "3 c", "4 end"]);
});

simulated("a series that is refused changes nothing", async ({ cluster, kv }) => {
  const send = sendersIn(cluster)[0]!;
  const half = new Uint8Array(KV_VALUE_MAX / 2 - 1);
  assertStatus(await send(series({ values: [] })), "KV_INVALID");
  assertStatus(await send(series({ key: B("") })), "KV_INVALID");
  assertStatus(await send(series({ values: [half, half, B("")] })), "KV_TOO_LARGE");
  assertStatus(await send(series({ lease: B("no lease") })), "KV_GONE");
  assert.is(await kv.get("k"), undefined);
});

test("below level 17, a client asks once, and then sends each put alone", async () => {
  const cluster = await SimulatedCluster.start({ hold: holdFor("2.0.0") });
  await cluster.converge();
  const servers = cluster.servers.map(({ address }) => address);
  const kv = new KvClient({
    servers,
    world: new SimulatedClientWorld(cluster.network, "kv", cluster.random),
  });
  const sent = throttle(kv, { callsInFlight: 10, delayMs: 200 });
  for (const round of [0, 1]) {
    const puts = Promise.all(Array.from({ length: 100 }, () => kv.put("k", "v")));
    const results = await cluster.complete(puts, "the puts have ended", 200_000);
    for (const [at, { keyVersion }] of results.entries()) assert.is(keyVersion, 100 * round + at + 1);
  }
  assert.is(sent.filter((name) => name === "KV_PUT_SERIES").length, 1);
});

test.run();
