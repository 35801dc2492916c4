/** The revision for a time in a store that was restored from a backup. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvStatus, KvWhen } from "../../../../src/kv/gen/kv.ts";
import { revisionAt } from "../../../../src/kv/native/handlers/stamps.ts";
import { proposalOf } from "../../../../src/kv/native/process/leaping.ts";
import { STAMP_LEVEL } from "../../../../src/kv/protocol/feature-level.ts";
import { LEAP_UNIT } from "../../../../src/kv/record-format/leap.ts";
import { LogOfWrites } from "../../../support/log-of-writes.ts";

const BACKUP_MS = Date.UTC(2026, 11, 28);
const HOUR_MS = 3_600_000;
const RESTORE_MS = BACKUP_MS + HOUR_MS;

test("a time between a backup's last change and its restore is refused, before and after later writes", async () => {
  const bench = new LogOfWrites();
  const putAt = (clockMs: number): void => {
    const args = { session: new Uint8Array(8), sequence: 0, condition: { when: KvWhen.KV_ALWAYS } };
    bench.clockMs = clockMs;
    bench.apply("put", { ...args, key: Buffer.from("k"), value: Buffer.from("v") }, "ann");
  };
  const outcomeAt = (timeMs: number): number | string => {
    const stamper = { nowMs: () => RESTORE_MS + HOUR_MS };
    const result = revisionAt({ machine: bench.machine, stamper }, timeMs);
    if (result.status === KvStatus.KV_OK) return result.revision;
    assert.match(result.message, "restored from a backup whose last change was at 2026-12-28T00:00:00.000Z");
    return result.status === KvStatus.KV_COMPACTED ? "lost" : "other";
  };
  bench.machine.sections.featureLevel.raise(STAMP_LEVEL);
  putAt(BACKUP_MS - 10);
  putAt(BACKUP_MS);
  await bench.restart();
  const leap = Math.ceil(proposalOf(2, RESTORE_MS, LEAP_UNIT - 1) / LEAP_UNIT) * LEAP_UNIT;
  bench.machine.store.leap(leap);
  await bench.restart();
  const times = [BACKUP_MS - 1, BACKUP_MS, BACKUP_MS + 1, RESTORE_MS - 1_000, RESTORE_MS];
  assert.equal(times.map(outcomeAt), [1, 2, "lost", "lost", leap]);
  putAt(RESTORE_MS + 10);
  assert.equal([...times, RESTORE_MS + 10].map(outcomeAt), [1, 2, "lost", "lost", leap, leap + 1]);
});

test.run();
