/** A server starts on each directory of `replay.test.ts`, has the recorded keys, and accepts writes. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { withServers } from "../../support/real-cluster.ts";
import { certify, clientOf } from "./certified.ts";
import type { RecordedLog } from "./states/replay.ts";
import { REPLAY_RULES } from "./states/replay-rules.ts";
import { expectedOf, seatOf } from "./states/states.ts";
import { pairsOf } from "./truth.ts";

const lack = enterNamespaces();

for (const { log } of REPLAY_RULES) {
  const { limits, isCertified, replayed } = expectedOf<RecordedLog>(log);
  // A real server has the standard limits, under which these logs have another outcome.
  if (limits !== undefined) continue;
  testThatNeeds(lack, `a server continues after the recorded log ${log}`, async () => {
    await withServers({ seats: [await seatOf(log)] }, async (cluster) => {
      if (isCertified) await certify(cluster.server(1));
      cluster.server(1).start();
      const kv = clientOf(cluster);
      assert.equal(
        (await pairsOf(kv, replayed.revision)).map(([key]) => key),
        replayed.keys,
      );
      assert.is((await kv.get("last"))?.modRevision, replayed.revision);
      assert.ok((await kv.put("new", "value")).revision > replayed.revision);
    });
  });
}

test.run();
