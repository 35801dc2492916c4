import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../child-programs.ts";
import { VARIANT_FILES } from "./suites.ts";

test("each file that is left to --all is a variant of a file that always runs", () => {
  for (const [variant, main] of VARIANT_FILES) {
    assert.ok(existsSync(join(ROOT, variant)), variant);
    assert.ok(existsSync(join(ROOT, main)) && !VARIANT_FILES.has(main), main);
  }
});

test.run();
