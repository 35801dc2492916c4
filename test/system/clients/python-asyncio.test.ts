// test-mostly-waits
// test-limit-ms: 900000
// test-budget-s: 30
import { test } from "uvu";
import { lackOfPython, PYTHONS } from "../../support/languages.ts";
import { variants } from "../../support/variants.ts";
import { pythonDriver } from "./python-driver.ts";
import { testScenarios } from "./scenarios.ts";

// With two versions of Python, each run uses one here and the other in `python.test.ts`.
for (const python of variants(PYTHONS.toReversed()))
  testScenarios(`Python with asyncio (${python})`, lackOfPython(), () => pythonDriver("asyncio", python));

test.run();
