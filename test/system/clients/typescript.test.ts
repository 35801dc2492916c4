// test-mostly-waits
// test-budget-s: 30
// test-limit-ms: 900000
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import { loaderFlags } from "../../support/loader-flags.ts";
import { testScenarios } from "./scenarios.ts";

const DRIVER = new URL("./drivers/driver.ts", import.meta.url);

testScenarios("TypeScript", "asynchronous", undefined, async () => [
  process.execPath,
  ...loaderFlags(DRIVER),
  fileURLToPath(DRIVER),
]);

test.run();
