// test-computes
// test-limit-ms: 300000
// test-budget-s: 40
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvClient } from "../../../src/kv/index.ts";
import { drawn, firstSeed } from "../../support/seeds.ts";
import { checkWriteOrder } from "./write-order.ts";

const SEEDS = drawn(8);
/** A planted bug must show within so many seeds. */
const HUNT_SEEDS = 60;

test("the history of each key fits the order of the calls and their results", async () => {
  for (let at = 0; at < SEEDS; at++)
    assert.equal(await checkWriteOrder({ seed: firstSeed(SEEDS) + at, hasFaults: at % 6 !== 0 }), []);
});

const PLANTED_BUGS: readonly (readonly [string, boolean, RegExp, (kv: KvClient) => void])[] = [
  [
    "writes do not wait for each other, as in 1.4.0",
    true,
    /out of order/,
    ({ core }) => Object.assign(core, { writeOrder: undefined }),
  ],
  [
    "abandoned writes are not barred, as in 2.0",
    true,
    /out of order/,
    ({ core }) => Object.assign(core.abandoned!, { add() {} }),
  ],
  [
    "each write takes a round trip, within a fixed timeout, as in 2.0",
    false,
    /failed on a healthy cluster/,
    ({ core }) => {
      const inKeyOrder = core.inKeyOrder.bind(core);
      core.inKeyOrder = (key, limits, send) =>
        inKeyOrder(key, { timeoutMs: core.timeoutMs, ...limits }, send);
    },
  ],
  [
    "a series sends only its last value",
    false,
    /is not in the history/,
    ({ core }) => {
      const sendSeries = core.sendSeries.bind(core);
      core.sendSeries = (key, values, lease, limits) => sendSeries(key, values.slice(-1), lease, limits);
    },
  ],
];

for (const [name, hasFaults, expected, sabotage] of PLANTED_BUGS)
  test(`found: ${name}`, async () => {
    for (let seed = 1; seed <= HUNT_SEEDS; seed++)
      if ((await checkWriteOrder({ seed, hasFaults, sabotage })).some((found) => expected.test(found)))
        return;
    assert.unreachable(`no violation in ${HUNT_SEEDS} seeds`);
  });

test.run();
