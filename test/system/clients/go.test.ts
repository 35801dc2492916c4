// test-mostly-waits
// test-limit-ms: 900000
// test-budget-s: 35
import { join } from "node:path";
import { test } from "uvu";
import { ROOT } from "../../support/child-programs.ts";
import { goCommand, lackOfGo } from "../../support/languages.ts";
import { testScenarios } from "./scenarios.ts";

testScenarios("Go", "blocking", lackOfGo(), () =>
  goCommand(join(ROOT, "test/system/clients/drivers/driver.go")),
);

test.run();
