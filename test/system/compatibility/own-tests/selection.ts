/** Chooses which of the release's test files to run. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../../support/child-programs.ts";
import { inTurn } from "../../../support/day.ts";
import { Reach } from "../../../support/runner/changed.ts";
import type { InternalImports } from "./mixed-tree.ts";

/** Tests of the real programs. Their internal imports only prepare or inspect data. */
const SYSTEM_TEST = /^test\/(system\/)?(behaviour|clients|e2e|interop|ops)\//;
/** Tests of the libraries and commands, which count if they import nothing internal. */
const UNIT_TEST = /^test\/(cli|embedded|json|kv\/client|nfs|oncrpc|rpcbind|rpcgen|xdr)\//;
/** Generated stubs and constants are data for a test, and not its subject. */
const DATA = /\/gen\/|#[A-Z][A-Z0-9_]+$/;

/** Each test file that today's suite repeats has its turn once in so many runs. */
const TURNS = 40;

/** The test files that use only public entry points and commands. */
export function publicTests(internals: InternalImports): string[] {
  return [...internals]
    .filter(([file]) => file.endsWith(".test.ts"))
    .filter(
      ([file, names]) =>
        SYSTEM_TEST.test(file) || (UNIT_TEST.test(file) && names.every((name) => DATA.test(name))),
    )
    .map(([file]) => file)
    .sort();
}

/**
 * Leaves out the files whose assertions today's suite runs word for word. A few of those remain, in turn, because they
 * depend on shared helpers that may have changed.
 *
 * @param altered  the release's files that have been modified or deleted
 * @param released  a directory with the release's unchanged files
 */
export function withoutRepeated(
  tests: readonly string[],
  altered: readonly string[],
  released: string,
): string[] {
  const rewritten = altered.filter(
    (file) =>
      !file.startsWith("test/support/") &&
      !(existsSync(join(ROOT, file)) && isKept(read(released, file), read(ROOT, file))),
  );
  const affected = new Set(new Reach().testsFor(rewritten, tests));
  const repeated = tests.filter((file) => !affected.has(file) && !rewritten.includes(file));
  const inTurnNow = inTurn(repeated, TURNS);
  return tests.filter((file) => !repeated.includes(file) || inTurnNow.includes(file));
}

/** Whether a file still has each of its released top-level blocks. Imports and comments may differ, and blocks may be added. */
export function isKept(released: string, today: string): boolean {
  const blocks = new Set(blocksOf(today));
  return blocksOf(released).every((block) => blocks.has(block));
}

function blocksOf(text: string): string[] {
  return text
    .replace(/^import [^;]*;$|^\s*\/\*\*[\s\S]*?\*\/$|^\s*\/\/.*$/gm, "")
    .split(/\n{2,}(?=\S)/)
    .map((block) => block.trim())
    .filter((block) => block !== "");
}

function read(root: string, file: string): string {
  return readFileSync(join(root, file), "utf8");
}
