/**
 * `npm run coverage [-- ARGUMENT…]` runs the tests, and lists the hand-written functions of `src` that none of them has run.
 * The arguments are those of `npm test`. The default is every test file that can run on marked source.
 *
 * The tests run in a copy of the checkout, in which every function leaves a mark in a file. That also covers child
 * processes, workers, bundles and packed packages. V8's own coverage would miss every process that a test kills.
 */

import { execFileSync, spawnSync } from "node:child_process";
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ROOT } from "../manifest.ts";
import { instrument } from "./instrument.ts";
import { type FunctionInFile, report } from "./report.ts";

const REPORT_FILE = join(ROOT, "coverage", "functions.txt");
/** These tests check or patch the text of the source, which the marks change. */
const NEEDS_UNMARKED_SOURCE = /^test\/tidy|planted/;

function git(...args: string[]): string {
  return execFileSync("git", args, { cwd: ROOT, encoding: "utf8" });
}

/** Copies the working tree, with the history that some tests read. Returns the paths of its files. */
function copyCheckout(copy: string): string[] {
  git("clone", "--quiet", "--shared", "--no-checkout", ROOT, copy);
  git("-C", copy, "reset", "--quiet");
  const paths = git("ls-files", "-z", "--cached", "--others", "--exclude-standard")
    .split("\0")
    .filter((path) => path !== "" && existsSync(join(ROOT, path)));
  for (const path of [...paths, "node_modules"])
    cpSync(join(ROOT, path), join(copy, path), { recursive: true, verbatimSymlinks: true });
  return paths;
}

function isHandWrittenSource(path: string): boolean {
  return path.startsWith("src/") && path.endsWith(".ts") && !path.includes("/gen/");
}

function isDefaultTest(path: string): boolean {
  return path.endsWith(".test.ts") && !NEEDS_UNMARKED_SOURCE.test(path);
}

function instrumentAll(copy: string, paths: readonly string[], marksFile: string): FunctionInFile[] {
  const all: FunctionInFile[] = [];
  for (const path of paths) {
    const { text, functions } = instrument(readFileSync(join(copy, path), "utf8"), all.length, marksFile);
    writeFileSync(join(copy, path), text);
    all.push(...functions.map((found) => ({ ...found, path })));
  }
  return all;
}

function measure(directory: string, testArguments: readonly string[]): boolean {
  const [copy, marksFile] = [join(directory, "sundial"), join(directory, "marks")];
  const paths = copyCheckout(copy).sort();
  const functions = instrumentAll(copy, paths.filter(isHandWrittenSource), marksFile);
  writeFileSync(marksFile, new Uint8Array(functions.length));
  // Some tests run Node.js as another user.
  chmodSync(directory, 0o755);
  chmodSync(marksFile, 0o666);

  execFileSync("npm", ["run", "--silent", "build"], { cwd: copy, stdio: "inherit" });
  const selection = testArguments.length > 0 ? testArguments : paths.filter(isDefaultTest);
  const tests = spawnSync("npm", ["--silent", "test", "--", ...selection], { cwd: copy, stdio: "inherit" });

  const text = report(functions, readFileSync(marksFile));
  mkdirSync(join(ROOT, "coverage"), { recursive: true });
  writeFileSync(REPORT_FILE, `${text}\n`);
  console.log(`\n${text}\n\nThis report is also in ${REPORT_FILE}.`);
  return tests.status === 0;
}

const directory = mkdtempSync(join(tmpdir(), "coverage-"));
try {
  process.exitCode = measure(directory, process.argv.slice(2)) ? 0 : 1;
} finally {
  rmSync(directory, { recursive: true, force: true });
}
