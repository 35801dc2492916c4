// test-limit-ms: 400000
// test-budget-s: 50
/** Follows docs/operations/upgrading.md, while clients write and use a lock with different limits. */
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvClient } from "../../../src/kv/index.ts";
import { KV_CLIENT, KV_SERVER, run } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { variants } from "../../support/variants.ts";
import { CountingWriters } from "./counting-writers.ts";
import { Release } from "./release.ts";

/** Callers with the limits 2 and 3 compete for one lock. Each checks its own limit while it holds the lock. */
function contend(kv: KvClient) {
  const state = { isOver: false, holders: 0, turns: 0 };
  const take = async (limit: number) => {
    while (!state.isOver) {
      const lock = await kv.lock("pool", { limit, ttlMs: 60_000 }).catch((error) => {
        assert.match(error.message, /use the same limit$/);
      });
      if (lock !== undefined) assert.ok(++state.holders <= limit, "a limit is exceeded");
      await pause(20);
      if (lock === undefined) continue;
      state.holders--;
      state.turns++;
      await lock.release();
    }
  };
  const ended = Promise.all([2, 2, 3, 3].map(take));
  ended.catch(() => {});
  return async () => {
    state.isOver = true;
    await ended;
    assert.ok(state.turns > 0);
  };
}

for (const version of variants(["1.1.0", "1.2.0"]))
  test(`a cluster of ${version} is upgraded with the hold, goes back, is upgraded again, and is released`, async () => {
    const release = new Release(version);
    const oldServer = await release.program("kv_server");
    const hold = `--compatible-with=${version}`;
    await withCluster({ size: 3, executable: oldServer }, async (cluster) => {
      const clients = [0, 1].map(() => new KvClient({ servers: cluster.addresses, timeoutMs: 60_000 }));
      const [kv] = clients as [KvClient];
      const command = (...args: string[]) =>
        run([KV_CLIENT, `--server=${cluster.addresses.join()}`, ...args]);
      const statusLines = async () => {
        const { stdout, stderr } = await command("status");
        return `${stdout}${stderr}`;
      };
      await eventually("the servers know each other's version", async () =>
        (await kv.lock("first", { limit: 2 })).release().then(() => true),
      );
      const writers = new CountingWriters(clients);
      const stopContending = contend(kv);
      const restartAll = async (executable: string, flags: string[]) => {
        const leader = await cluster.leader();
        for (const server of [...cluster.servers.filter((other) => other !== leader), leader]) {
          await server.kill("SIGTERM");
          server.executable = executable;
          server.flags = [...server.flags.filter((flag) => flag !== hold), ...flags];
          server.start();
          await eventually(
            "status reports no problem",
            async () => (await command("status", "--check")).code === 0,
          );
          await writers.goOn();
        }
      };
      try {
        await restartAll(KV_SERVER, [hold]);
        const held = await statusLines();
        assert.match(held, `release ${version} or later can run this data`);
        assert.match(held, `The level is held by ${hold} on servers 1, 2, 3;`);
        await restartAll(oldServer, []);
        await restartAll(KV_SERVER, [hold]);

        const holder = await kv.lock("other", { limit: 2 });
        if (version === "1.1.0")
          assert.match((await failureOfClass(Error, kv.lock("other", { limit: 3 }))).message, hold);
        await restartAll(KV_SERVER, []);
        await (await eventually("another limit is accepted", () => kv.lock("other", { limit: 3 }))).release();
        await holder.release();
        const released = await statusLines();
        assert.match(released, "The feature level is 16, and release 1.2.0 or later can run this data.");
        assert.not.match(released, "held");
        await stopContending();
        await writers.stop();
        await writers.requireAll(kv);

        // The last resort.
        const file = join(scratchDirectory(), "keys.jsonl");
        assert.is((await command("export", "--strict", file)).code, 0);
        await withCluster({ size: 1, executable: oldServer }, async ({ addresses }) => {
          const old = [await release.program("kv_client"), `--server=${addresses[0]}`, "--timeout=60s"];
          assert.is((await run([...old, "import", "--strict", file])).code, 0);
          assert.is(
            (await run([...old, "get", "writer 0"])).stdout,
            (await command("get", "writer 0")).stdout,
          );
        });
      } finally {
        for (const client of clients) client.close();
      }
    });
  });

test.run();
