// test-limit-ms: 240000
/**
 * The first durable write or fdatasync that fails ends the process, since nobody knows what the disk holds then; what was
 * acknowledged is on the other servers. strace(1) makes the system call fail.
 */

import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { eventually } from "../../support/eventually.ts";
import { logDirectory } from "../../support/log-files.ts";
import { moveLeader } from "../../support/move-leader.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { variants } from "../../support/variants.ts";

const EXIT_DISK_FAILED = 7;

const canTrace = spawnSync("strace", ["-f", "-o", "/dev/null", "true"]).status === 0;
const lack = canTrace ? undefined : "strace is not installed, or may not trace (apt-get install strace)";

/** The server, with the system calls `call` on the files that strace finds under `paths` failing from the `from`th on. */
function withFailing(
  cluster: RealCluster,
  server: RealServer,
  call: "pwrite64" | "fdatasync",
  from: number,
  ...paths: readonly string[]
): RealServer {
  const wrapper = [
    "strace",
    // The server is the process that is started, and strace a bystander, so that signals reach the server.
    ...["-D", "-f", "-qq", "-o", "/dev/null"],
    ...paths.flatMap((path) => ["-P", path]),
    ...["-e", `trace=${call}`, "-e", `inject=${call}:error=EIO:when=${from}+`],
    "--",
  ];
  return cluster.variant(server, { wrapper });
}

for (const role of variants(["leader", "follower"])) {
  testThatNeeds(lack, `a write of the log fails on the ${role}: it ends at once, and loses nothing`, () =>
    withCluster({}, async (cluster) => {
      const kv = cluster.client();
      const acknowledged = new Map<string, string>();
      const put = async (key: string): Promise<void> => {
        await kv.put(key, `value of ${key}`);
        acknowledged.set(key, `value of ${key}`);
      };
      await put("before");
      const victim = cluster.server(3);
      await victim.kill("SIGTERM");
      const failing = withFailing(
        cluster,
        victim,
        "pwrite64",
        10,
        `${logDirectory(victim)}/0000000000000001.log`,
      );
      failing.start();
      await failing.line(/following server/);
      if (role === "leader") await moveLeader(kv.cluster, failing.id);
      for (let i = 0; failing.isRunning; i++) await put(`key ${i}`);
      const { code, stderr } = await failing.ended();
      assert.is(code, EXIT_DISK_FAILED, stderr);
      assert.is(
        stderr.trimEnd().split("\n").at(-1),
        `server ${victim.id}: ${victim.dataDir}: the disk reports an error; replace this server, or restore a backup if it is the only one (EIO)`,
      );
      await put("without it");

      victim.start();
      const all = await cluster.settled();
      assert.is(new Set(all.map(({ header, status }) => `${header.revision} ${status.storeHash}`)).size, 1);
      for (const [key, value] of acknowledged) assert.is((await kv.get(key))?.value.toString(), value);
    }),
  );
}

testThatNeeds(
  lack,
  "fdatasync of the store fails while a checkpoint is written: the server ends, and comes back right",
  () =>
    withCluster({}, async (cluster) => {
      const kv = cluster.client();
      const victim = await cluster.follower();
      await victim.kill("SIGTERM");
      const failing = withFailing(cluster, victim, "fdatasync", 3, `${victim.dataDir}/store.mdb`);
      failing.start();
      await failing.line(/following server/);
      // A checkpoint is due after 16 MiB.
      let written = 0;
      for (; failing.isRunning; written++) await kv.put(`key ${written}`, Buffer.alloc(1 << 20, written));
      const { code, stderr } = await failing.ended();
      assert.is(code, EXIT_DISK_FAILED, stderr);
      victim.start();
      const all = await cluster.settled();
      assert.is(new Set(all.map(({ header, status }) => `${header.revision} ${status.storeHash}`)).size, 1);
    }),
);

testThatNeeds(lack, "a server whose output goes to a file on a failing disk still exits", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const output = join(scratchDirectory(), "output");
    writeFileSync(output, "");
    const wrapper = [
      ...["sh", "-c", 'exec "$@" >>"$0" 2>&1', output],
      ...["strace", "-D", "-f", "-qq", "-o", "/dev/null", "-P", output, "-e", "inject=fsync:error=EIO", "--"],
    ];
    // The data directory is in use, so this second server fails.
    const second = cluster.variant(cluster.servers[0]!, { wrapper });
    second.start();
    await eventually("the second server exits", () => (second.isRunning ? undefined : true));
    assert.is((await second.ended()).code, 5);
    assert.match(readFileSync(output, "utf8"), "in use");
  }),
);

test.run();
