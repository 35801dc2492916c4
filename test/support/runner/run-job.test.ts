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
const IS_SLOW = "outlasts its limit, but keeps passing tests";
const SLOW_TEST = `test("a", () => new Promise((resolve) => setTimeout(resolve, 100)));`;
const LIMITS_MS: Record<string, number> = { [HANGS]: 300, [IS_SLOW]: 2_000 };

const testThat = (code: string): string => `test("a", async () => { ${code} }); test.run();`;
const OVERFLOWS = "clearTimeout(setTimeout(() => {}, 2 ** 31));";
const DROPS_HANDLE = testThat(`await process.getBuiltinModule("fs/promises").open(process.execPath);`);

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
  ["causes a warning", testThat(OVERFLOWS), 1, 1, /^runtime warning: TimeoutOverflowWarning/],
  [
    "causes a warning without a type",
    testThat(`console.timeEnd("never started");`),
    1,
    1,
    /^runtime warning: Warning: No such label/,
  ],
  [
    "starts a program that causes a warning",
    testThat(`await run([process.execPath, "-e", "${OVERFLOWS}"]);`),
    1,
    1,
    /^runtime warning: .*TimeoutOverflowWarning/,
  ],
  ["expects a warning", testThat(`process.once("warning", () => {}); ${OVERFLOWS}`), 1, 0],
  ["makes the product warn", testThat(`process.emitWarning("a call was dropped");`), 1, 0],
  ["drops a file handle", DROPS_HANDLE, 1, 1, /^exit 1$/],
  [HANGS, "setInterval(() => {}, 1000);", 0, 1, /no progress for 300 ms/],
  [IS_SLOW, `${SLOW_TEST.repeat(25)} test.run();`, 25, 0],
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
    import { run } from "./test/support/child-programs.ts";
    import { runInOneProcess } from "./test/support/runner/one-process.ts";
    runInOneProcess([${FILES.map(([, code]) => `async () => { ${code} }`).join()}]);`,
    ROOT,
  );
  const files = FILES.map(([path]) => ({ path, limitMs: LIMITS_MS[path] ?? 60_000 }) as TestFile);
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

test("a file with its own process fails if it drops a file handle", async () => {
  const bundle = await Bundles.ofScript(`import { test } from "uvu"; ${DROPS_HANDLE}`, ROOT);
  const outcomes: Outcome[] = [];
  const files = [{ path: "alone", limitMs: 60_000 } as TestFile];
  await runJob({ files, command: () => [bundle] }, (outcome) => outcomes.push(outcome));
  assert.is(outcomes[0]!.failed, 1);
  assert.match(outcomes[0]!.output, "closed during garbage collection");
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
