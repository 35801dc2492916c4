// test-limit-ms: 600000
// test-budget-s: 25
/**
 * In the middle of a history a server hangs under watchers and lock waiters. Then all are killed, and a new cluster begins
 * with the directory of one. The history goes on as if there had been no disaster.
 */
import { renameSync, rmSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { eventually } from "../../support/eventually.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { Programs } from "./programs.ts";
import { findBrokenPromises } from "./verdict.ts";
import { Workload } from "./workload.ts";

const WORKERS = 8;
const STEPS_BETWEEN = 100;

test("a hung server, and then a restore from a survivor, break no promise", () =>
  withCluster({}, async (cluster) => {
    const before = cluster.client();
    const workload = new Workload(Array(WORKERS).fill(before), { largeRounds: 50, pauseMs: 20 });
    const programs = new Programs(before);
    const progress = () => {
      const [steps, writes] = [programs.steps + STEPS_BETWEEN, workload.acknowledged + STEPS_BETWEEN];
      return eventually(
        "all go on",
        () => (programs.steps > steps && workload.acknowledged > writes) || undefined,
      );
    };
    try {
      await progress();
      const [hung, survivor] = [cluster.server(1), cluster.server(2)];
      hung.signal("SIGSTOP");
      await progress();
      await Promise.all(cluster.servers.map((server) => server.kill("SIGKILL")));
      const after = cluster.client();
      workload.goOnWith(Array(WORKERS).fill(after));
      programs.goOnWith(after);
      before.close();
      const left = `${survivor.dataDir}-left`;
      renameSync(survivor.dataDir, left);
      for (const server of cluster.servers) {
        rmSync(server.dataDir, { recursive: true, force: true });
        server.flags = [...server.flags, `--restore=${left}`];
        server.start();
      }
      await progress();
      await programs.stop();
      const events = await workload.stop(after);
      const servers = (await cluster.settled()).map(({ header, status }) => ({ ...header, ...status }));
      assert.equal([...programs.broken, ...findBrokenPromises(events, servers, undefined, false)], []);
    } finally {
      workload.giveUp();
      programs.giveUp();
    }
  }));

test.run();
