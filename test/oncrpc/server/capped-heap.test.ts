// test-budget-s: 20
/** With its default limits, a server must not run out of memory, however many calls and uploads are waiting. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Bundles } from "../../support/bundle.ts";
import { run } from "../../support/child-programs.ts";

const PROGRAM = "test/oncrpc/server/flooded-program.ts";
const SMALL_HEAP = ["--max-old-space-size=48", "--max-semi-space-size=2"];
const bundles = await Bundles.build([PROGRAM]);

for (const [flood, mode] of [
  ["batches", "queued"],
  ["batches", "concurrent"],
  ["resets", "queued"],
  ["resets", "concurrent"],
  ["uploads", "queued"],
] as const)
  test(`a server with a heap of 48 MB survives a flood of ${flood}, with ${mode} calls`, async () => {
    const { stdout, stderr } = await run([
      process.execPath,
      ...SMALL_HEAP,
      bundles.pathOf(PROGRAM),
      flood,
      mode,
    ]);
    assert.is(stdout, "survived\n", stderr);
  });

test.run();
