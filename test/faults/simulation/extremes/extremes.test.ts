// test-limit-ms: 900000
// test-budget-s: 40
/** The share of `npm run faults -- extremes` that runs with all tests. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Bundles } from "../../../support/bundle.ts";
import { run } from "../../../support/child-programs.ts";
import { BUNDLE_FLAGS } from "../../../support/loader-flags.ts";
import { firstSeed } from "../../../support/seeds.ts";
import { IS_ALL } from "../../../support/variants.ts";
import { SCALED_DOWN } from "./scaled-down.ts";

const SIMULATOR = "test/faults/simulation/main.ts";
const SEEDS = IS_ALL ? 40 : 4;
const FIRST = firstSeed(SEEDS);

test(`${SEEDS} seeds, from ${FIRST}: servers whose sizes are scaled down answer extreme calls as the model does`, async () => {
  const bundles = await Bundles.build([SIMULATOR], ...SCALED_DOWN);
  const options = ["--extreme", `--seeds=${SEEDS}`, `--from=${FIRST}`, "--jobs=1"];
  const { code, stdout, stderr } = await run([
    process.execPath,
    ...BUNDLE_FLAGS,
    bundles.pathOf(SIMULATOR),
    ...options,
  ]);
  assert.is(code, 0, stdout + stderr);
  assert.match(stdout, new RegExp(`^${SEEDS} seeds, 0 failed; [1-9]`));
});

test.run();
