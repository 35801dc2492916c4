import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT, run } from "../../../support/child-programs.ts";

const MODULE = pathToFileURL(join(ROOT, "src/kv/front/monitor/heap-use.ts"));
const PROGRAM = `
  import { getHeapStatistics } from "node:v8";
  import { heapUse } from "${MODULE}";
  console.log((getHeapStatistics().heap_size_limit - heapUse().limit) / 2 ** 20);`;

/** Returns how far the gauge's limit is below V8's limit for both generations. */
async function youngMebibytes(flags: readonly string[], NODE_OPTIONS: string = ""): Promise<number> {
  const command = [process.execPath, ...flags, "--input-type=module", "-e", PROGRAM];
  const { code, stdout, stderr } = await run(command, { env: { NODE_OPTIONS } });
  assert.is(code, 0, stderr);
  return Number(stdout);
}

test("the heap's limit leaves out the young generation, whichever flag sets it", async () => {
  const expected = await youngMebibytes(["--max-old-space-size=200"]);
  assert.ok(expected > 0);
  assert.is(await youngMebibytes(["--max-old-space-size-percentage", "12.5"]), expected);
  assert.is(
    await youngMebibytes(["--max-old-space-size=200"], "--max-old-space-size-percentage=30"),
    expected,
  );
});

test.run();
