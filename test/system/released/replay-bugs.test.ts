// test-budget-s: 15
/** Removes each replay rule from a copy of the source, and requires that the rule's recorded log reveals the removal. */
import { pathToFileURL } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Bundles } from "../../support/bundle.ts";
import type * as Replay from "./states/replay.ts";
import { REPLAY_RULES } from "./states/replay-rules.ts";
import { expectedOf, seatOf } from "./states/states.ts";

const MODULE = "test/system/released/states/replay.ts";

for (const { rule, log, removal } of REPLAY_RULES)
  test(`the removal of a rule is found: ${rule}`, async () => {
    const bundles = await Bundles.build([MODULE], removal);
    const { replay }: typeof Replay = await import(pathToFileURL(bundles.pathOf(MODULE)).href);
    const { limits, replayed } = expectedOf<Replay.RecordedLog>(log);
    assert.not.equal(await replay((await seatOf(log)).dataDir, limits), replayed);
  });

test.run();
