/** A program that calls an exported function or uses an exported class still compiles. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { compileUses } from "../../released/compile-project.ts";
import {
  codesIn,
  comparable,
  type Declarations,
  type Export,
  edited,
  exportsOf,
  parametersOf,
  withCodes,
  writeDeclarations,
} from "./declarations.ts";

const HELPERS = `
/** Without its constructor. */
export type Rest<Class> = Pick<Class, keyof Class>;
export type KeysOf<T> = T extends unknown ? keyof T : never;
`;

/** Classes whose constructor takes what no program can have: `KvClient` makes them. */
const NOT_MADE_BY_PROGRAMS: ReadonlySet<string> = new Set(["KvCluster", "KvAccess"]);

/** Lines that compile only if today's export can stand for the released one. */
function checksOf(name: string, exports: ReadonlyMap<string, Export>): string[] {
  const { isValue, isClass, typeParameters } = exports.get(name)!;
  const checks: string[] = [];
  if (NOT_MADE_BY_PROGRAMS.has(name))
    checks.push(
      `export const value_${name} = (today: Rest<typeof t.${name}>): Rest<typeof r.${name}> => today;`,
    );
  else if (isValue)
    checks.push(`export const value_${name} = (today: typeof t.${name}): typeof r.${name} => today;`);
  if (isClass && !NOT_MADE_BY_PROGRAMS.has(name))
    checks.push(
      `export const new_${name} = (released: ConstructorParameters<typeof r.${name}>): ConstructorParameters<typeof t.${name}> => released;`,
    );
  if (name.endsWith("ErrorCode"))
    checks.push(`export const code_${name} = (released: r.${name}): t.${name} => released;`);
  if (typeParameters === undefined) return checks;
  const { declared, given } = parametersOf(name, exports);
  checks.push(
    `export const keys_${name} = ${declared}(key: KeysOf<r.${name}${given}>): KeysOf<t.${name}${given}> => key;`,
  );
  return checks;
}

/**
 * @param folders  the entry points' folders in `dist`
 * @returns the uses that do not compile, each with the compiler's message
 */
export function brokenSignatures(
  released: Declarations,
  today: Declarations,
  folders: readonly string[],
): Promise<string[]> {
  const directory = scratchDirectory();
  const comparableToday = edited(today, comparable);
  const codes = new Map([...comparableToday.values()].flatMap(codesIn));
  writeDeclarations(comparableToday, join(directory, "today"));
  writeDeclarations(
    edited(released, (text) => withCodes(comparable(text), codes)),
    join(directory, "released"),
  );
  for (const folder of folders) {
    const exports = exportsOf(released, `${folder}/index.d.ts`);
    const lines = [
      `import type * as r from "./released/${folder}/index.ts";`,
      `import type * as t from "./today/${folder}/index.ts";`,
      HELPERS,
      ...[...exports.keys()].flatMap((name) => checksOf(name, exports)),
    ];
    writeFileSync(join(directory, `${folder}.ts`), lines.join("\n"));
  }
  return compileUses(directory);
}
