// test-budget-s: 120
// test-limit-ms: 1500000

/** One script of user tasks gives the same results with the release and with today's build. */
import { readFileSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { CERTIFICATE_TOOLS_MISSING } from "../../support/certificates.ts";
import { ROOT } from "../../support/child-programs.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { isInstalled } from "../../support/program.ts";
import { ETCD_LACK } from "../../support/real-etcd.ts";
import { BASELINE } from "../released/release.ts";
import { ResultComparison, textChanges } from "./changes.ts";
import { type Engine, runTasks, type StepResult } from "./tasks/run-tasks.ts";
import { isSameResult } from "./tasks/same-result.ts";

const missing = ["curl", "jq"].filter((name) => !isInstalled(name, ["--version"]));
const lack = BASELINE.enterNamespaces() ?? lackOf([...missing, ...CERTIFICATE_TOOLS_MISSING]);
const SHOWN_CHARACTERS = 2_000;
const comparison = new ResultComparison(textChanges("task"));

function differencesOf(released: readonly StepResult[], today: readonly StepResult[]): string[] {
  assert.is(released[3]!.result, "Hello World\n\n[exit 0]", "the script reaches a working store");
  return today.flatMap(({ step, result }, at) => {
    const before = released[at];
    const recorded = before?.step === step ? before.result : "";
    if (comparison.matches(step, recorded, (expected) => isSameResult(expected, result))) return [];
    const shown = (text: string) => text.slice(-SHOWN_CHARACTERS);
    return `$ ${step}\n--- ${BASELINE.version}\n${shown(recorded)}\n--- today\n${shown(result)}\n`;
  });
}

async function compareOn(engine: Engine): Promise<void> {
  const today = await runTasks(ROOT, engine);
  if (process.env["SUNDIAL_SHOW_TASKS"] === "1")
    for (const { step, result } of today) console.log(`$ ${step}\n${result}`);
  const recorded = JSON.parse(readFileSync(BASELINE.tasksFile, "utf8"))[engine];
  if (differencesOf(recorded, today).length === 0) return;
  // The script or the machine's tools may have changed since the recording, so the release itself decides.
  const differences = differencesOf(await runTasks(await BASELINE.package(), engine), today);
  if (differences.length > 0) console.log(differences.join("\n"));
  assert.is(differences.length, 0, "the number of steps that differ");
  console.log(`warning: ${BASELINE.tasksFile} is out of date for the ${engine} engine`);
}

for (const engine of ["native", "etcd"] as const)
  testThatNeeds(
    engine === "etcd" ? (lack ?? ETCD_LACK) : lack,
    `the tasks give the results of ${BASELINE.version} on the ${engine} engine`,
    () => compareOn(engine),
  );

testThatNeeds(lack ?? ETCD_LACK, "no intended change of a task is stale", () => {
  assert.equal(comparison.stale, []);
});

test("a result may gain JSON fields, and nothing else", () => {
  assert.ok(isSameResult('{"a":[{"b":1}]}\n[exit 0]', '{"c":2,"a":[{"b":1,"d":3}]}\n[exit 0]'));
  for (const today of ['{"a":2}', "{}", '{"\\u0061":1}', '{"a":1}\nmore'])
    assert.not(isSameResult('{"a":1}', today), today);
  assert.not(isSameResult("[1]", "[1,2]"));
  assert.not(isSameResult("OK\n[exit 0]", "OK\n[exit 1]"));
});

test.run();
