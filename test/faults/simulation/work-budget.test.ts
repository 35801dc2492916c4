// test-computes
/** The work of a simulator run is bounded by counts. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { failureOfClass } from "../../support/failure.ts";
import { drawScenario, type Scenario } from "./scenario.ts";
import { Simulation } from "./simulation.ts";
import { Trace } from "./trace.ts";
import { Violation } from "./violations.ts";
import { STORM_BUDGET, type Work, WorkBudget } from "./work-budget.ts";

const HOUR_MS = 3_600_000;

/** Runs a scenario with a smaller budget, and returns the trace from the end of the storm on. */
async function traceAfterStorm(scenario: Scenario, budget: Partial<Work>): Promise<string> {
  const lines: string[] = [];
  const trace = new Trace((line) => {
    if (lines.length > 0 || line.includes("the storm ends early")) lines.push(line);
  });
  await new Simulation({ ...scenario, stormBudget: { ...STORM_BUDGET, ...budget } }, trace).run();
  return lines.join("\n");
}

test("a storm ends when its steps are spent, at the same point in each run, and the cluster recovers", async () => {
  const scenario = { ...drawScenario(5), stormMs: HOUR_MS };
  const trace = await traceAfterStorm(scenario, { steps: 2_000 });
  assert.match(trace, "KV_PUT");
  assert.not.match(trace, "strikes server");
  const again = await traceAfterStorm(scenario, { steps: 2_000 });
  assert.is(again.split("\n")[0], trace.split("\n")[0]);
});

test("extreme calls end when the bytes are spent, and the final checks still run", async () => {
  // The clients of this seed send transactions of 2 MB in loops.
  const trace = await traceAfterStorm(drawScenario(110146, { isExtreme: true }), { bytes: 4 << 20 });
  assert.not.match(trace, /extreme\d → \S+ KV_TXN/);
  assert.match(trace, /extreme0 → \S+ KV_CHANGE_SETTINGS/);
});

test("reopening stores has its own limit, which does not shorten the storm", () => {
  const budget = new WorkBudget(STORM_BUDGET);
  assert.ok(budget.takeReopening(200 << 20));
  assert.not.ok(budget.takeReopening(200 << 20));
  assert.ok(budget.takeReopening(1 << 20));
  assert.not.ok(budget.isSpent);
});

test("a run that far exceeds either count fails", async () => {
  for (const budget of [{ steps: 5 }, { bytes: 5 }]) {
    const { message } = await failureOfClass(Violation, traceAfterStorm(drawScenario(5), budget));
    assert.match(message, "the run has not ended after");
  }
});

test.run();
