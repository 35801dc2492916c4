// test-mostly-waits

import { execFileSync } from "node:child_process";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_ALARM_OUT_OF_FILES } from "../../../src/kv/gen/kv.ts";
import { SHORTAGE_ALARMS } from "../../../src/kv/protocol/health.ts";
import { eventually } from "../../support/eventually.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { isInstalled } from "../../support/program.ts";
import { withCluster } from "../../support/real-cluster.ts";

const lack = lackOf(isInstalled("prlimit", ["--version"]) ? [] : ["util-linux"]);

testThatNeeds(lack, "an idle leader without file descriptors hands over, and reports the cause", () =>
  withCluster({}, async (cluster) => {
    const leader = await cluster.leader();
    const connected = cluster.client({ servers: [leader.address] });
    await connected.status();
    const limitFiles = (count: number) =>
      execFileSync("prlimit", [`--pid=${leader.pid}`, `--nofile=${count}:`]);

    limitFiles(3);
    await leader.line(/too many open files/);
    await eventually("the server reports the alarm and another leader", async () => {
      const [report] = await connected.status();
      if (!report?.up) return undefined;
      const { status } = report;
      const hasHandedOver = ![0, leader.id].includes(status.leader);
      return (hasHandedOver && (status.alarms & SHORTAGE_ALARMS) === KV_ALARM_OUT_OF_FILES) || undefined;
    });
    await eventually("status does not take the server for stopped", async () => {
      const { stderr } = await cluster.kvClient("status", "--check");
      return /still reach it.*file descriptors/.test(stderr) || undefined;
    });

    limitFiles(1024);
    await leader.line(/files can be opened again/);
    await eventually(
      "the cluster is healthy",
      async () => (await cluster.kvClient("status", "--check")).code === 0 || undefined,
    );
    assert.not.match(leader.allStderr, "internal error");
  }),
);

test.run();
