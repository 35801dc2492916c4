// test-mostly-waits

import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { preloading } from "../../faults/torture/machine/preloaded.ts";
import { Tampering } from "../../faults/torture/machine/tampering.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { isInstalled } from "../../support/program.ts";
import { withCluster } from "../../support/real-cluster.ts";

const lack = lackOf(isInstalled("gcc", ["--version"]) ? [] : ["gcc"]);

testThatNeeds(lack, "a hung sync shows in status, /readyz, the log and the metrics until it completes", () =>
  withCluster({}, async (cluster) => {
    const disk = new Tampering(Tampering.buildLibrary(cluster.directory), join(cluster.directory, "orders"));
    const [port] = await freePorts(1);
    const get = (path: string) => fetch(`http://localhost:${port}${path}`);
    const isHealthy = async () => (await cluster.kvClient("status", "--check")).code === 0 || undefined;
    const follower = await cluster.follower();
    await follower.kill("SIGTERM");
    const server = cluster.variant(follower, {
      wrapper: preloading(disk),
      flags: [...follower.flags, `--http=${port}`],
    });
    server.start();
    await eventually("the cluster is healthy", isHealthy);

    disk.syncDelayMs = 3_600_000;
    await cluster
      .client({ servers: cluster.others(follower).map(({ address }) => address) })
      .put("key", "value");
    await server.line(/disk does not respond/);
    const { code, stderr } = await cluster.kvClient("status", "--check");
    assert.is(code, 1);
    assert.match(stderr, new RegExp(`Server ${server.id} .*disk`));
    const [row] = JSON.parse(
      (await cluster.kvClient(`--server=${server.address}`, "status", "-o", "json")).stdout,
    );
    assert.ok(row.syncedIndex < row.lastIndex, "an entry that is only in memory does not count for recovery");
    assert.is((await get("/readyz")).status, 503);
    assert.is((await get("/livez")).status, 200);
    const metrics = await (await get("/metrics")).text();
    assert.match(metrics, 'sundial_alarm{alarm="disk_hung"} 1');
    assert.match(metrics, /^sundial_disk_pending_seconds [1-9]/m);

    disk.syncDelayMs = 0;
    await server.line(/disk responds again/);
    await eventually("the cluster is healthy again", isHealthy);
    await eventually("the server is ready", async () => (await get("/readyz")).ok || undefined);
  }),
);

test.run();
