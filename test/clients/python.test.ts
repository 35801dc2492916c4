// test-mostly-waits
// test-limit-ms: 400000
import { join } from "node:path";
import { test } from "uvu";
import { ROOT } from "../support/child-programs.ts";
import { lackOfPython, pythonCommand } from "../support/languages.ts";
import { testScenarios } from "./scenarios.ts";

testScenarios("Python", lackOfPython(), async () =>
  pythonCommand(join(ROOT, "test/clients/drivers/driver.py")),
);

test.run();
