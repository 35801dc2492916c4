/**
 * Runs the previous release's own tests against today's build: `npm run previous-release [-- PART-OF-A-PATH …]`.
 *
 * Today's tests change together with the code, so they cannot show that a change breaks a released program. These tests
 * come from git history, and `differences.ts` lists every edit that they need.
 */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { RELEASED } from "../release.ts";
import { DIFFERENCES, type Difference, PREVIOUS_RELEASE } from "./differences.ts";
import { buildMixedTree } from "./mixed-tree.ts";

/** The release's behaviour tests, examples and client scenarios. */
const TESTS = [
  "test/behaviour/",
  "test/e2e/examples.test.ts",
  "test/e2e/readme.test.ts",
  "test/e2e/transcript.test.ts",
  "test/clients/typescript.test.ts",
  "test/clients/python.test.ts",
  "test/clients/python-asyncio.test.ts",
  "test/clients/go.test.ts",
  "test/clients/installed.test.ts",
];

function applyDifference(tree: string, { file, released, today }: Difference): void {
  const path = join(tree, file);
  const parts = readFileSync(path, "utf8").split(released);
  if (parts.length !== 2) throw new Error(`${file} must contain this text exactly once: ${released}`);
  writeFileSync(path, parts.join(today));
}

function main(args: readonly string[]): number {
  const { version, commit } = PREVIOUS_RELEASE;
  const latest = RELEASED.at(-1)!.version;
  if (version !== latest)
    throw new Error(`differences.ts is written for ${version}; start a new list for ${latest}`);
  const tree = scratchDirectory();
  buildMixedTree(tree, commit);
  console.log(`the tests of ${version} (${commit}) against today's build, with these expected differences:`);
  for (const difference of DIFFERENCES) {
    applyDifference(tree, difference);
    console.log(`  ${difference.file}: ${difference.reason}`);
  }
  const runner = ["--import", "tsx", "test/run.ts", ...(args.length > 0 ? args : TESTS)];
  return spawnSync(process.execPath, runner, { cwd: tree, stdio: "inherit" }).status ?? 1;
}

process.exitCode = main(process.argv.slice(2));
