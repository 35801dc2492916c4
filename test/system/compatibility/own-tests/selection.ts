/** Chooses which of the release's test files to run. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../../support/child-programs.ts";
import { importsOf } from "../../../support/source-files.ts";
import { RENAMED_HELPERS } from "../differences.ts";
import type { AlteredFiles } from "./git.ts";
import type { InternalImports } from "./mixed-tree.ts";

/** Tests of the real programs. Their internal imports only prepare or inspect data. */
const SYSTEM_TEST = /^test\/(system\/)?(behaviour|clients|e2e|interop|ops)\//;
/** Tests of the libraries and commands, which count if they import nothing internal. */
const UNIT_TEST = /^test\/(cli|embedded|json|kv\/client|nfs|oncrpc|rpcbind|rpcgen|xdr)\//;
/**
 * Tests of what the promise does not cover: the web page, bugs that are planted in private methods, the text of generated
 * code, and the names of source files.
 */
const NOT_COVERED = /\/e2e\/(keys-page|assertions)|\/rpcgen\/golden|\/kv-client\/start-up/;
/** Generated stubs and constants are data for a test, and not its subject. */
const DATA = /\/gen\/|#[A-Z][A-Z0-9_]+$/;

/** The files that the test runner finds. */
const RUN_BY_SUITE = /^test\/.*\.test\.ts$/;
/** The modules that can hold a test's assertions. The others are shared helpers. */
const OWN_MODULE = /^(examples|test(?!\/support|\/system\/released))\//;
const IMPORT = /^import [^;]*;$/gm;
/** A string that can be the name of a file, or a part of a path. */
const NAMED_PATH = /"(?:\.{1,2}\/)*([\w-]+(?:[./][\w-]+)+)\/?"/g;

/** The test files that use only public entry points and commands. */
export function publicTests(internals: InternalImports): string[] {
  return [...internals]
    .filter(([file]) => file.endsWith(".test.ts") && !NOT_COVERED.test(file))
    .filter(
      ([file, names]) =>
        SYSTEM_TEST.test(file) || (UNIT_TEST.test(file) && names.every((name) => DATA.test(name))),
    )
    .map(([file]) => file)
    .sort();
}

/**
 * Leaves out the files whose assertions today's suite runs word for word.
 *
 * @param altered  the release's files that have been modified, moved or deleted
 * @param released  a directory with the release's unchanged files
 */
export function withoutRepeated(tests: readonly string[], altered: AlteredFiles, released: string): string[] {
  const rewritten = rewrittenFiles(altered, released);
  return tests.filter((test) => {
    const inputs = inputsOf(test, released);
    return rewritten.some((file) => inputs.some((input) => `/${file}/`.includes(`/${input}/`)));
  });
}

/** Returns the release's files that today's suite does not run word for word, at their old path or at a new one. */
export function rewrittenFiles(altered: AlteredFiles, released: string): string[] {
  const isRepeated = (file: string, today: string | undefined): boolean =>
    today !== undefined &&
    RUN_BY_SUITE.test(file) === RUN_BY_SUITE.test(today) &&
    (file.endsWith(".x") ? keepsDefinitions : isKept)(
      withTodaysNames(read(released, file)),
      read(ROOT, today),
    );
  return [...altered].filter(([file, today]) => !isRepeated(file, today)).map(([file]) => file);
}

/** Returns a test's own modules, and the paths that they name, such as a guide or a folder of Python tests. */
function inputsOf(test: string, root: string): string[] {
  const modules = new Set([test]);
  const named: string[] = [];
  // The loop also visits the modules that it adds.
  for (const path of modules) {
    const text = read(root, path);
    for (const imported of importsOf({ path, text }))
      if (OWN_MODULE.test(imported) && existsSync(join(root, imported))) modules.add(imported);
    const strings = text.replace(IMPORT, "").matchAll(NAMED_PATH);
    named.push(...Array.from(strings, ([, name]) => name!));
  }
  return [...modules, ...named];
}

/** Whether a file still has each of its released top-level blocks. Imports and comments may differ, and blocks may be added. */
export function isKept(released: string, today: string): boolean {
  const blocks = new Set(blocksOf(today));
  return blocksOf(released).every((block) => blocks.has(block));
}

/** Whether a `.x` file still has each of its released constants, types and procedures, unchanged. */
export function keepsDefinitions(released: string, today: string): boolean {
  const definitions = new Set(definitionsOf(today));
  return definitionsOf(released).every((definition) => definitions.has(definition));
}

/** A type or constant begins in the first column, and a procedure ends with its number. */
function definitionsOf(idl: string): string[] {
  return idl
    .replace(/\/\*[\s\S]*?\*\//g, "")
    .split(/^(?=(?:const|enum|program|struct|typedef|union)\b)|(?<=\)\s*=\s*\d+;)/m)
    .map((definition) => definition.replace(/\s+/g, " ").trim());
}

function withTodaysNames(released: string): string {
  return Object.entries(RENAMED_HELPERS).reduce(
    (text, [earlier, today]) => text.replace(new RegExp(`\\b${earlier}\\b`, "g"), today),
    released,
  );
}

function blocksOf(text: string): string[] {
  return text
    .replace(IMPORT, "")
    .replace(/^\s*\/\*\*[\s\S]*?\*\/$|^\s*\/\/.*$/gm, "")
    .split(/\n{2,}(?=\S)/)
    .map((block) => block.trim())
    .filter((block) => block !== "");
}

function read(root: string, file: string): string {
  return readFileSync(join(root, file), "utf8");
}
