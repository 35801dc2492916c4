/** A program that builds, implements or reads a value of an exported type still compiles. */
import { writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { compileUses } from "../../released/compile-project.ts";
import {
  codesIn,
  type Declarations,
  type Export,
  exportsOf,
  parametersOf,
  withCodes,
  writeDeclarations,
} from "./declarations.ts";

const CLASS = /^export declare (?:abstract )?class (\w+)\b.*?^\}$/gms;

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

/**
 * @param folders  the entry points' folders in `dist`
 * @returns the uses that do not compile, each with the compiler's message
 */
export function brokenValues(
  released: Declarations,
  today: Declarations,
  folders: readonly string[],
): Promise<string[]> {
  const directory = scratchDirectory();
  writeDeclarations(today, join(directory, "today"));
  writeDeclarations(withTodaysClasses(released, today), join(directory, "released"));
  for (const folder of folders) {
    const exports = exportsOf(released, `${folder}/index.d.ts`);
    const lines = [
      `import type * as r from "./released/${folder}/index.ts";`,
      `import type * as t from "./today/${folder}/index.ts";`,
      ...[...exports.keys()].flatMap((name) => usesOf(name, exports)),
    ];
    writeFileSync(join(directory, `${folder}.ts`), lines.join("\n"));
  }
  return compileUses(directory);
}
