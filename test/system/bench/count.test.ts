import type { Profiler } from "node:inspector";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Count } from "../../../bench/count/count.ts";
import { requireCountable } from "../../../bench/count/plan.ts";
import { formatCounts, formatDifferences, isCostlier } from "../../../bench/count/report.ts";
import { ScriptSteps } from "../../../bench/count/steps.ts";
import { selectWorkloads } from "../../../bench/harness/workloads.ts";

/** The coverage of one function. Each block is the text that it spans, and how often it ran. */
function covered(
  source: string,
  functionName: string,
  ...blocks: [string, number][]
): Profiler.FunctionCoverage {
  const ranges = blocks.map(([text, count]) => {
    const startOffset = source.indexOf(text);
    return { startOffset, endOffset: startOffset + text.length, count };
  });
  return { functionName, ranges, isBlockCoverage: true };
}

function count(steps: number, allocatedBytes = 1_000, writtenBytes = 1_000): Count {
  return { steps, allocatedBytes, writtenBytes, functions: new Map([["script.js apply", steps]]) };
}

test("a node counts as often as its innermost block has run, for the function that contains it", () => {
  const source = "function f(a) { if (a) { a.b.c(); } return () => a + a; }";
  const steps = new ScriptSteps(source).byFunction([
    covered(source, "f", [source, 10], ["{ a.b.c(); }", 4]),
    covered(source, "inner", ["() => a + a", 100]),
  ]);
  // The function, `if` and `return` run 10 times. The call and its two property accesses run 4 times.
  assert.equal(Object.fromEntries(steps), { f: 3 * 10 + 3 * 4, inner: 2 * 100 });
});

test("names, comments and local variables do not change the steps", () => {
  const stepsOf = (source: string): number | undefined =>
    new ScriptSteps(source).byFunction([covered(source, "f", [source, 1])]).get("f");
  assert.is(stepsOf("function f(a) { return a.b + 1; }"), 4);
  assert.is(stepsOf("function f(longer) { /* ä → 😀 */ const value = longer.b; return value + 1; }"), 4);
});

test("a build is costlier if any figure exceeds its tolerance", () => {
  const isCostlierThanBase = (ours: Count): boolean =>
    isCostlier({ name: "put", ours, theirs: count(10_000) });
  assert.not.ok(isCostlierThanBase(count(10_005, 1_004, 1_004)));
  assert.not.ok(isCostlierThanBase(count(5_000)));
  assert.ok(isCostlierThanBase(count(10_020)));
  assert.ok(isCostlierThanBase(count(5_000, 1_010)));
  assert.ok(isCostlierThanBase(count(5_000, 1_000, 1_020)));
});

test("the report shows each change, and the functions that caused it", () => {
  const pair = { name: "put", ours: count(10_250), theirs: count(10_000) };
  assert.match(formatCounts([pair]), /\| put +\| steps +\| +10,250 \| +10,000 \| \+2\.50% \| costlier \|/);
  assert.match(formatDifferences(pair), "+250.0  script.js apply");
});

test("the groups mixed and history can be counted, and another workload gets an error", () => {
  requireCountable(selectWorkloads(["mixed", "history"]));
  assert.throws(
    () => requireCountable(selectWorkloads(["steady"])),
    /"steady" cannot be counted; choose from/,
  );
});

test.run();
