import { test } from "uvu";
import * as assert from "uvu/assert";
import { TimeSpent } from "../../../../src/kv/front/monitor/time-spent.ts";
import { WriteWaitMeter } from "../../../../src/kv/front/monitor/write-wait-meter.ts";
import type { WaitCause } from "../../../../src/kv/protocol/write-waits.ts";

function meterAt() {
  const time = { ms: 100_000 };
  const meter = new WriteWaitMeter({ nowMs: () => time.ms }, new TimeSpent());
  /** Reports ten times a second for this long. `waitedMs` gets the time since the first report. */
  const report = (cause: WaitCause, durationMs: number, waitedMs: (ms: number) => number) => {
    for (let ms = 100; ms <= durationMs; ms += 100) {
      time.ms += 100;
      meter.ofEngine(cause, waitedMs(ms));
    }
  };
  return { time, meter, report };
}

test("the queue of a full load does not count, but a long wait counts from its start", () => {
  const { meter, report } = meterAt();
  report("replication", 30_000, () => 400);
  assert.equal([meter.totalSeconds("replication"), meter.engineCause], [0, undefined]);
  report("replication", 3_000, (ms) => ms);
  assert.equal([meter.totalSeconds("replication"), meter.engineCause], [3, "replication"]);
});

test("many short waits for the removal of history add up, and leave the last minute again", () => {
  const { time, meter, report } = meterAt();
  report("history_removal", 60_000, () => 50);
  assert.is(meter.lastMinuteSeconds("history_removal"), 30);
  time.ms += 60_000;
  assert.equal([meter.lastMinuteSeconds("history_removal"), meter.totalSeconds("history_removal")], [0, 30]);
});

test("a write that waits for one cause after another counts once for each", () => {
  const { meter, report } = meterAt();
  report("leader", 2_000, (ms) => ms);
  report("disk_reads", 1_000, (ms) => 2_000 + ms);
  assert.equal([meter.totalSeconds("leader"), meter.totalSeconds("disk_reads")], [2, 1]);
});

test.run();
