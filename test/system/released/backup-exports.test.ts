/** Today's `export --from-backup` reads the backups of every release. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { runKvClient } from "../../support/run-kv-client.ts";
import { RELEASED } from "./release.ts";
import { pairsAt, toBytes } from "./truth.ts";

for (const release of RELEASED)
  test(`the backups of ${release.version} are exported with their leases and locks`, async () => {
    assert.ok(release.snapshots.length > 0);
    for (const { file, truth } of release.snapshots) {
      const args = ["export", "--hex", `--from-backup=${file}`];
      const { exitCode, stdout, stderr } = await runKvClient({ addresses: [] }, args, { isAlone: true });
      assert.is(exitCode, 0, stderr);
      const exported = stdout
        .trimEnd()
        .split("\n")
        .map((line) => JSON.parse(line));
      const { leases = [], queue = [], limitedLock } = truth.holdings ?? {};
      const isLockEntry = (key: string): boolean =>
        queue.includes(key) || (limitedLock !== undefined && key.startsWith(`${limitedLock}/`));
      const expected = pairsAt(truth, truth.revision).map(([key, { value }]) => [
        toBytes(key).toString("hex"),
        toBytes(value).toString("hex"),
        isLockEntry(key) ? "lock" : leases.find(({ keys }) => keys.includes(key))?.ttlMs,
      ]);
      assert.equal(
        exported.map(({ keyHex, valueHex, ttlMs, isLock }) => [keyHex, valueHex, isLock ? "lock" : ttlMs]),
        expected,
        file,
      );
    }
  });

test.run();
