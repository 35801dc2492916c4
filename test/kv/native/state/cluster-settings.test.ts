/** Limits of the cluster, and marks that tell how old its revisions are. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_HISTORY_MS, KV_QUOTA_BYTES } from "../../../../src/kv/gen/kv.ts";
import { ClusterSettings } from "../../../../src/kv/native/state/cluster-settings.ts";
import { openStateMachine } from "../../../../src/kv/native/state/open-state-machine.ts";
import { COMPACTION_LEVEL } from "../../../../src/kv/protocol/feature-level.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { LeaderBench } from "../support/leader-bench.ts";

const DAY_MS = 86_400_000;

test("each age from 5 minutes to two months has a mark within a twentieth of it, and few hundred marks are enough", () => {
  const settings = new ClusterSettings();
  const stepMs = 60_000;
  const nowMs = 60 * DAY_MS;
  for (let ms = 0; ms < nowMs; ms += stepMs) settings.mark(ms, 1 + ms / stepMs, ms + stepMs);
  for (let ageMs = 300_000; ageMs < nowMs * 0.9; ageMs *= 1.1) {
    const foundMs = (settings.revisionAt(nowMs - ageMs) - 1) * stepMs;
    const olderMs = nowMs - ageMs - foundMs;
    assert.ok(olderMs >= 0 && olderMs <= stepMs + ageMs / 20, `${ageMs}: ${olderMs} older`);
  }
  assert.ok(settings.save().length < 400 * 16, `${settings.save().length} bytes`);
});

test("before the cluster has come to its level nothing of it is written, and then it survives a restart", async () => {
  const bench = new LeaderBench(1);
  const { machine } = bench;
  const ids = (): string[] => machine.sections.takeChanges().map(({ id }) => Buffer.from(id).toString());
  bench.put("a");
  await bench.pass(DAY_MS);
  bench.put("a");
  assert.equal(ids(), []);
  bench.raiseLevel(COMPACTION_LEVEL);
  bench.set({ name: KV_QUOTA_BYTES, limit: 5 }, { name: KV_HISTORY_MS, limit: 0 });
  await bench.pass(DAY_MS);
  bench.put("a");
  const records = new MemoryRecordStore();
  const other = openStateMachine(records);
  const { appliedIndex, appliedTerm, logTimeMs } = machine;
  const position = { logId: 1, appliedIndex, appliedTerm, logTimeMs };
  const changes = machine.sections.takeChanges();
  assert.equal(changes.map(({ id }) => Buffer.from(id).toString()).sort(), ["level", "upkeep"]);
  await other.store.checkpoint(position, changes);
  const { settings } = openStateMachine(records);
  assert.equal(settings.save(), machine.settings.save());
  assert.equal(
    [settings.limitOf(KV_QUOTA_BYTES), settings.limitOf(KV_HISTORY_MS), settings.limitOf(1)],
    [5, 0, undefined],
  );
  assert.is(settings.revisionAt(logTimeMs - 1), 2);
  bench.put("a");
  assert.equal(ids(), ["upkeep"], "the change before it has its time now");
  bench.put("a");
  assert.equal(ids(), [], "no more marks than are needed");
});

test.run();
