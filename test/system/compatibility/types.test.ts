/**
 * A program that builds, implements or reads a value of an exported TypeScript type still compiles.
 * `released/types.test.ts` checks the functions and classes, for all releases.
 */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { compileUses } from "../released/compile-project.ts";
import { codesIn, type Export, exportsOf, parametersOf, withCodes } from "../released/declarations.ts";
import { BUILD, RELEASE } from "./compared.ts";

/** The text of each declaration file, by its path in `dist`. */
type Declarations = ReadonlyMap<string, string>;

const CLASS = /^export declare (?:abstract )?class (\w+)\b.*?^\}$/gms;

function declarationsIn(root: string, edit: (text: string) => string = (text) => text): Declarations {
  const dist = join(root, "dist");
  const files = readdirSync(dist, { recursive: true, encoding: "utf8" }).filter(
    (file) => file.endsWith(".d.ts") && !file.startsWith("cjs/"),
  );
  const read = (file: string) => readFileSync(join(dist, file), "utf8").replace(/\/\*.*?\*\//gs, "");
  return new Map(files.map((file) => [file, edit(read(file))]));
}

/**
 * Replaces the release's classes with today's. A program gets their instances from the package that it runs with, so a
 * class can gain members without harm to the types that mention it. Sets of error codes can grow too.
 */
function withTodaysClasses(released: Declarations, today: Declarations): Declarations {
  const classes = [...today].flatMap(([file, text]) =>
    [...text.matchAll(CLASS)].map(([, name]) => ({ file, name })),
  );
  const codes = new Map([...today.values()].flatMap(codesIn));
  const replaced = (file: string, text: string): string =>
    text.replace(CLASS, (declaration: string, name: string) => {
      const candidates = classes.filter((one) => one.name === name);
      const found = candidates.find((one) => one.file === file) ?? candidates[0];
      if (found === undefined) return declaration;
      const path = relative(join("released", dirname(file)), join("today", found.file));
      return `import { ${name} } from "${path.replace(/\.d\.ts$/, ".ts")}";\nexport { ${name} };`;
    });
  return new Map([...released].map(([file, text]) => [file, replaced(file, withCodes(text, codes))]));
}

function usesOf(name: string, exports: ReadonlyMap<string, Export>): string[] {
  if (exports.get(name)!.typeParameters === undefined) return [];
  const { declared, given } = parametersOf(name, exports);
  return [
    `export const build_${name} = ${declared}(value: r.${name}${given}): t.${name}${given} => value;`,
    `export const read_${name} = ${declared}(value: t.${name}${given}): r.${name}${given} => value;`,
  ];
}

/** @param edit  changes today's declarations */
async function brokenUses(edit?: (text: string) => string): Promise<string[]> {
  const directory = scratchDirectory();
  const root = await RELEASE.package();
  const today = declarationsIn(BUILD, edit);
  const versions = { today, released: withTodaysClasses(declarationsIn(root), today) };
  for (const [version, declarations] of Object.entries(versions)) {
    for (const [file, text] of declarations) {
      mkdirSync(dirname(join(directory, version, file)), { recursive: true });
      writeFileSync(join(directory, version, file), text);
    }
  }
  for (const [, folder] of await RELEASE.entries()) {
    const exports = exportsOf(join(root, "dist", folder, "index.d.ts"));
    const lines = [
      `import type * as r from "./released/${folder}/index.ts";`,
      `import type * as t from "./today/${folder}/index.ts";`,
      ...[...exports.keys()].flatMap((name) => usesOf(name, exports)),
    ];
    writeFileSync(join(directory, `${folder}.ts`), lines.join("\n"));
  }
  return compileUses(directory);
}

test(`programs can build and read the values of all types of ${RELEASE.version}`, async () => {
  assert.equal(await brokenUses(), []);
});

test("a new required field or method and a wider field are breaks, and a class may gain members", async () => {
  const found = await brokenUses((text) =>
    text
      .replace(/export interface KvPair\b.*\{/, "$& readonly added: number;")
      .replace(/export interface KvCodec\b.*\{/, "$& added(): void;")
      .replace(/(export interface KvLeaseState\b.*?readonly ttlMs: number)/s, "$1 | string")
      .replace(/export interface KvLockOptions\b.*\{/, "$& readonly added?: number;")
      .replace(/export declare class XdrWriter\b.*\{/, "$& added(): void;"),
  );
  const uses = found.map((complaint) => complaint.split(":")[0]);
  for (const use of ["build_KvPair", "build_KvCodec", "read_KvLeaseState"])
    assert.ok(uses.includes(use), use);
  for (const use of ["build_KvLockOptions", "read_KvLockOptions", "build_Codec", "read_Codec"])
    assert.not(uses.includes(use), use);
});

test.run();
