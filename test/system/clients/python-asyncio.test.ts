// test-mostly-waits
// test-limit-ms: 900000
// test-budget-s: 30
import { test } from "uvu";
import { lackOfPython } from "../../support/languages.ts";
import { pythonDriver } from "./python-driver.ts";
import { testScenarios } from "./scenarios.ts";

testScenarios("Python with asyncio", "asynchronous", lackOfPython(), () => pythonDriver("asyncio"));

test.run();
