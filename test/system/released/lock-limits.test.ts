// test-limit-ms: 300000
// test-budget-s: 25
/** A plain lock never shares its name with another holder, beside the clients, servers and gateways of a release. */

import { join as joinPath } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type * as Sundial from "../../../src/kv/index.ts";
import { KV_CLIENT, KV_SERVER, run } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { moveLeader } from "../../support/move-leader.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { variants } from "../../support/variants.ts";
import { assertStatus, Caller, granted, T } from "../behaviour/caller.ts";
import { holdersOf, join, joinMany, whoHolds } from "../behaviour/limited-locks.ts";
import { BASELINE, Release } from "./release.ts";

const LONG = { ttlMs: 600_000 };
const POOL = { ...LONG, limit: 2 };

test("during a rolling upgrade from 1.0.0, a limit is refused with the reason, and works afterwards", async () => {
  const release = new Release("1.0.0");
  const { KvClient } = await release.import<typeof Sundial>("sundial-kv");
  await withCluster({ executable: await release.program("kv_server") }, async (cluster) => {
    const kv = cluster.client();
    const released = new KvClient({ servers: cluster.addresses, timeoutMs: 60_000 });
    try {
      const plain = await released.lock("jobs", LONG);
      const waiting = kv.lock("jobs", { ...LONG, limit: 1 });
      // If an assertion fails, the cancelled wait must not hide it.
      waiting.catch(() => {});
      for (const server of cluster.servers) {
        const { message } = await failureOfClass(Error, kv.lock("pool", POOL));
        assert.match(message, /too old for this call|upgrade all servers first|has not reported its version/);
        await server.kill("SIGTERM");
        server.executable = KV_SERVER;
        server.start();
        await cluster.voting(...cluster.servers);
        await moveLeader(kv.cluster, server.id);
      }
      const refusal = await eventually("the servers know each other's new version", async () => {
        const { message } = await failureOfClass(Error, kv.lock("jobs", { ...POOL, waitMs: 0 }));
        return message.includes("upgrade all servers first") ? undefined : message;
      });
      assert.match(refusal, /limit of 1, .* limit of 2;/);
      assert.ok(plain.isHeld);
      await plain.release();
      await (await waiting).release();

      const holders = [await kv.lock("jobs", POOL), await kv.lock("jobs", POOL)];
      assert.match(
        (await failureOfClass(Error, released.lock("jobs", { waitMs: 0 }))).message,
        /limit of 2, .* limit of 1;/,
      );
      const leading = released.lead("jobs", () => released.count({ prefix: "jobs/" }));
      leading.catch(() => {});
      await eventually(
        "the candidate waits",
        async () => (await kv.count({ prefix: "jobs/" })) === 3 || undefined,
      );
      assert.is((await released.holders("jobs").next()).value!.ticket, holders[0]!.ticket);
      for (const { place } of holders) assert.ok((await released.entry(place))!.isLock);
      await released.deleteRange({ prefix: "jobs/", withoutLocks: true });
      assert.is(await released.count({ prefix: "jobs/" }), 3);
      for (const holder of holders.toReversed()) await holder.release();
      assert.is(await leading, 1);
    } finally {
      released.close();
    }
  });
});

test("a backup of a released client keeps the limits, and so does a restart", async () => {
  const file = joinPath(scratchDirectory(), "backup.sundial");
  await withCluster({ size: 1 }, async (cluster) => {
    for (const limit of [3, 2]) await cluster.client().lock("pool", { ...LONG, limit });
    const program = await BASELINE.program("kv_client");
    const { code, stderr } = await run([
      process.execPath,
      program,
      `--server=${cluster.addresses[0]}`,
      "snapshot",
      "save",
      file,
    ]);
    assert.is(code, 0, stderr);
  });
  await withCluster({ size: 1, flags: [`--restore=${file}`] }, async (cluster) => {
    const server = cluster.server(1);
    await cluster.client().put("k", "v");
    await server.kill("SIGTERM");
    server.flags = [];
    server.start();
    const kv = cluster.client();
    assert.match(
      (await failureOfClass(Error, kv.lock("pool", { waitMs: 0 }))).message,
      /limit of 3, .* limit of 1;/,
    );
    assert.is((await failureOfClass(Error, kv.lock("pool", { limit: 3, waitMs: 0 }))).name, "KvTakenError");
  });
});

test("in a job under a lock with a limit, no release that knows the job's locks deletes another holder", async () => {
  const older = await new Release("1.0.0").program("kv_client");
  await withCluster({ size: 1 }, async (cluster) => {
    const kv = cluster.client();
    const { place } = await kv.lock("app/lock", POOL);
    await kv.txn().put("app/data", "").put("other/data", "").commit();
    const job = `
      "$0" "$1" del --prefix app/ --with-locks
      echo 'del --prefix app/' | "$0" "$1" txn
      "$0" "$1" del --prefix other/ --with-locks
      "$0" "$2" del --prefix app/ --with-locks`;
    const { stdout, stderr } = await run([
      ...[
        process.execPath,
        KV_CLIENT,
        `--server=${cluster.addresses[0]}`,
        "lock",
        "app/lock",
        "--limit=2",
        "--",
      ],
      // An inner lock must pass the protection on.
      ...[process.execPath, KV_CLIENT, "lock", "inner", "--"],
      ...["sh", "-c", job, process.execPath, older, KV_CLIENT],
    ]);
    assert.equal(
      (await kv.range({ prefix: "app/" })).pairs.map(({ key }) => key),
      [place],
    );
    assert.is(stderr.match(/the key has 4113 bytes/g)?.length, 2, stderr);
    assert.is(stdout, "OK 1 key is gone\n".repeat(2));
  });
});

/** The releases that have locks, but no limits. */
const WITHOUT_LIMITS = ["1.0.0", "0.5.0", "0.4.0", "0.3.0", "0.2.0"];

for (const release of variants(WITHOUT_LIMITS).map((version) => new Release(version)))
  testWithEtcd(
    `an entry that a gateway of ${release.version} adds holds the lock alone`,
    {},
    async (etcd) => {
      const flags = ["--request-timeout-ms=60000"];
      const today = new Caller((await etcd.gateway(flags)).stub);
      const older = new Caller((await etcd.gateway(flags, {}, await release.program("kv_server"))).stub);
      const [first, second] = await joinMany(today, "pool", 3, 2);
      assertStatus(await older.lock("pool", { onlyIfFree: true }), "KV_CONFLICT");
      const plain = granted(await older.lock("pool"));
      const behind = granted(await join(today, "pool", 3));
      assert.equal([plain.held, behind.held], [false, false]);
      // An older gateway renews any entry, but grants the lock only to the first.
      assert.equal(await whoHolds(older, [first!, second!, plain, behind]), [true, false, false, false]);
      await older.put(T(second!.place), "another value");
      await older.delete(T(first!.place));
      assert.equal(await whoHolds(today, [second!, plain, behind]), [true, false, false]);
      assertStatus(await join(today, "pool", 3, { onlyIfFree: true }), "KV_CONFLICT");

      const turn = today.lockWait(behind.place, 60_000);
      await today.delete(T(second!.place));
      for (const gateway of [older, today])
        assert.equal(await whoHolds(gateway, [plain, behind]), [true, false]);
      assert.equal(await holdersOf(today, "pool"), [1, [plain.ticket]]);
      assertStatus(
        await join(today, "pool", 3, { onlyIfFree: true }),
        "KV_INVALID",
        /limit of 1, .* limit of 3;/,
      );
      await older.delete(T(plain.place));
      assert.ok(granted(await turn).held);
      // The records of the limits are not data.
      assert.equal(
        granted(await older.range("")).pairs.map(({ key }) => T(key)),
        [T(behind.place)],
      );

      // The random lease ids of an older gateway never pass for a limit.
      for (let count = 0; count < 12; count++) {
        await older.lock(`plain ${count}`);
        assertStatus(
          await join(today, `plain ${count}`, 2, { onlyIfFree: true }),
          "KV_INVALID",
          /limit of 1,/,
        );
        assert.not.ok(granted(await join(today, `plain ${count}`, 2)).held);
      }
    },
  );

test.run();
