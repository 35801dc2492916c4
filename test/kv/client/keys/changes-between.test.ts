/** The searches of an undo, on a server with an indexed search. The gateway's tests cover the other method. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { changesAround, changesAt } from "../../../../src/kv/client/keys/changes-between.ts";
import { KvRefusedError } from "../../../../src/kv/index.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";

test("an undo finds the changes of its own keys, however many, and none of the keys between them", async () => {
  const cluster = await SimulatedCluster.start({ servers: 1 });
  const kv = cluster.kvClient(cluster.random, { servers: [cluster.server(1).address] });
  const run = <T>(call: Promise<T>): Promise<T> => cluster.complete(call, "a call is answered");
  const linesOf = (changes: ReturnType<typeof changesAt>): Promise<string[]> => {
    const read = async (): Promise<string[]> => {
      const lines: string[] = [];
      for await (const { key, modRevision } of changes) lines.push(`${key} ${modRevision}`);
      return lines.sort();
    };
    return run(read());
  };
  const keys = Array.from({ length: 150 }, (_, at) => Buffer.from(`app/${100 + at}`));
  const deployment = kv.txn();
  for (const key of keys) deployment.put(key, "v");
  const { revision } = await run(deployment.commit());
  await run(kv.put("app/100/heartbeat", "v"));
  await run(kv.put("app/164", "v"));
  await run(kv.delete("app/249"));
  await run(kv.put("app/249", "v"));
  const ofDeployment = await linesOf(changesAt(kv, { prefix: "app/" }, revision));
  assert.equal(
    ofDeployment,
    keys.map((key) => `${key} 150`),
  );
  assert.equal(await linesOf(changesAround(kv, keys, 151, 153)), ["app/164 152", "app/249 153"]);
  assert.equal(await linesOf(changesAround(kv, keys, 155, 154)), []);
  for (const unseen of [0, revision - 1]) assert.equal(await linesOf(changesAt(kv, {}, unseen)), []);
  await run(kv.compact(revision));
  assert.is((await failureOfClass(KvRefusedError, linesOf(changesAt(kv, {}, revision)))).code, "COMPACTED");
});

test.run();
