/** Releases up to 0.3.0 did not record which replaced values had a lease. The bulk commands report that gap. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { contents, fill } from "../behaviour/commands/support.ts";
import { expectedOf, seatOf } from "./states/states.ts";

/** The revisions before `k/changed` was changed, and before `m/z` was deleted. */
const { beforeChange, beforeDeletion } =
  expectedOf<Record<"beforeChange" | "beforeDeletion", number>>("unknown-expiry");

async function exitsWith(expected: number, cluster: RealCluster, line: string): Promise<string> {
  const { exitCode, stdout, stderr } = await runKvClient(cluster, ["--timeout=60s", ...line.split(" ")]);
  assert.is(exitCode, expected, `${line}: ${stderr}`);
  return stdout + stderr;
}

async function requireUnknown(cluster: RealCluster): Promise<void> {
  assert.match(
    await exitsWith(0, cluster, `ls -l k/ --revision ${beforeChange}`),
    /unknown\tk\/changed\n.*none\tk\/same\n.*\ds\tk\/session/,
  );
  assert.match(await exitsWith(0, cluster, `export --revision ${beforeChange}`), '"isExpiryUnknown":true');
  assert.match(
    await exitsWith(2, cluster, `rollback --prefix k/ --to ${beforeChange}`),
    "--assume-permanent",
  );
  await exitsWith(6, cluster, `export --plain --revision ${beforeChange}`);
}

const lack = enterNamespaces();

testThatNeeds(lack, "expiry that 0.3.0 did not record stays unknown, and later expiry is known", async () => {
  await withCluster({ seats: [await seatOf("unknown-expiry")] }, async (cluster) => {
    const kv = cluster.client();
    await requireUnknown(cluster);
    await kv.txn().delete("k/same").delete("k/session").commit();
    await cluster.server(1).kill("SIGTERM");
    cluster.server(1).start();
    await requireUnknown(cluster);
    await exitsWith(0, cluster, `rollback --prefix k/ --to ${beforeChange} --assume-permanent`);
    assert.equal(await contents(kv, "k/"), ["changed=1", "same=1"]);

    // The key of unknown expiry comes after more deletions than fit in one transaction.
    for (let batch = 0; batch < 5; batch++)
      await fill(kv, `m/${batch}/`, Object.fromEntries(Array.from({ length: 1000 }, (_, at) => [at, ""])));
    await exitsWith(2, cluster, `rollback --prefix m/ --to ${beforeDeletion}`);
    assert.is(await kv.count({ prefix: "m/" }), 5000);
  });
});

test.run();
