/** The log of a killed server replays to the state that its release had, although later levels have other rules. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type RecordedLog, replay } from "./states/replay.ts";
import { REPLAY_RULES } from "./states/replay-rules.ts";
import { expectedOf, seatOf } from "./states/states.ts";

for (const { rule, log } of REPLAY_RULES)
  test(rule, async () => {
    const { limits, replayed } = expectedOf<RecordedLog>(log);
    assert.equal(await replay((await seatOf(log)).dataDir, limits), replayed);
  });

test.run();
