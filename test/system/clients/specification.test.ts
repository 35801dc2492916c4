import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/child-programs.ts";
import { SCENARIOS } from "./scenarios.ts";

test("each rule of the client specification has a scenario, and each scenario names existing rules", () => {
  const page = readFileSync(join(ROOT, "test/system/clients/specification.md"), "utf8");
  const rules = [...page.matchAll(/^\*\*(\d+\.\d+)\*\*/gm)].map(([, rule]) => rule);
  const checked = new Set(Object.keys(SCENARIOS).flatMap((title) => title.split(":")[0]!.split(", ")));
  assert.equal([...checked].sort(), rules.sort());
});

test.run();
