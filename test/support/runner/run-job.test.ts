import { test } from "uvu";
import * as assert from "uvu/assert";
import { Bundles } from "../bundle.ts";
import { ROOT } from "../child-programs.ts";
import { groupsOf } from "./jobs.ts";
import type { Outcome } from "./outcome.ts";
import { runJob } from "./run-job.ts";
import type { TestFile } from "./test-file.ts";

const PASSES = `test("a", () => {}); test.run();`;
const HANGS = "leaves a timer";

/** What a file does, and how many of its tests pass and fail, with the problem of the whole. */
const FILES: readonly (readonly [
  name: string,
  code: string,
  passed: number,
  failed: number,
  problem?: RegExp,
])[] = [
  ["passes", `test("b", () => {}); ${PASSES}`, 2, 0],
  ["fails", `test("b", () => { throw new Error("wrong"); }); ${PASSES}`, 1, 1],
  ["follows a failure", PASSES, 1, 0],
  ["has no test", "test.run();", 0, 1, /^ran no test/],
  [
    "throws when its tests are over",
    `test("a", () => { setTimeout(() => { throw 1; }, 20); }); test.run();`,
    1,
    1,
    /^exit 1$/,
  ],
  ["cannot be loaded", `throw new Error("no");`, 0, 1, /^no summary \(exit 1\)/],
  ["ends the process", `test("a", () => process.exit(0)); test.run();`, 0, 1, /^no summary/],
  [
    "sets the exit code",
    `test("a", () => { setTimeout(() => { process.exitCode = 3; }, 20); }); test.run();`,
    1,
    1,
    /^exit 3$/,
  ],
  [HANGS, "setInterval(() => {}, 1000);", 0, 1, /not done after 300 ms/],
  ["forgets to run its test", `test("a", () => {});`, 0, 1, /^no summary \(exit 0\)/],
  [
    "is the last but one, and waits for ever",
    `test("b", () => new Promise(() => {})); ${PASSES}`,
    0,
    1,
    /^no summary/,
  ],
  ["is the last", PASSES, 1, 0],
];

test("files that share a process are judged each by itself, whatever the one before did", async () => {
  const bundle = await Bundles.ofScript(
    `import { test } from "uvu";
    import { runInOneProcess } from "./test/support/runner/one-process.ts";
    runInOneProcess([${FILES.map(([, code]) => `async () => { ${code} }`).join()}]);`,
    ROOT,
  );
  const files = FILES.map(([path]) => ({ path, limitMs: path === HANGS ? 300 : 60_000 }) as TestFile);
  const outcomes: Outcome[] = [];
  await runJob({ files, command: (from) => [bundle, String(from)] }, (outcome) => outcomes.push(outcome));
  assert.equal(
    outcomes.map(({ file, passed, failed }) => [file.path, passed, failed]),
    FILES.map(([name, , passed, failed]) => [name, passed, failed]),
  );
  for (const [at, [name, , , , problem = /^$/]] of FILES.entries())
    assert.match(outcomes[at]!.problem ?? "", problem, name);
  assert.match(outcomes[1]!.output, "wrong");
  assert.not.match(outcomes[2]!.output, "wrong");
});

test("the files of a folder are one group, but for those that need a process of their own", () => {
  const wishes = {
    "a/1": {},
    "a/2": { runsAlone: true },
    "a/3": {},
    "a/4": {},
    "a/5": { mostlyWaits: true },
    "a/b/6": { budgetSeconds: 2 },
  };
  const files = Object.entries(wishes).map(
    ([path, wish]) => ({ path, budgetSeconds: 1, limitMs: 1, ...wish }) as TestFile,
  );
  assert.equal(
    groupsOf(files, ({ path }) => path === "a/4").map((group) => group.map(({ path }) => path).join()),
    ["a/5", "a/b/6", "a/2", "a/4", "a/1,a/3"],
  );
});

test.run();
