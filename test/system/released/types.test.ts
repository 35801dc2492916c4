// test-limit-ms: 300000
/** A program that was written against the types of a release compiles with today's: each name is there, and does for the old one. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/child-programs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { compileUses } from "./compile-project.ts";
import { codesIn, comparable, type Export, exportsOf, parametersOf, withCodes } from "./declarations.ts";
import { RELEASED, type Release } from "./release.ts";

const HELPERS = `
/** A type may have been widened where it is given, or narrowed where it is returned: the functions that use it tell. */
export type Fits<Released, Today> = [Today] extends [Released] ? true : [Released] extends [Today] ? true : false;
/** Without its constructor. */
export type Rest<Class> = Pick<Class, keyof Class>;
export type KeysOf<T> = T extends unknown ? keyof T : never;
export type MayBeUndefined<T> = { [K in keyof T]-?: undefined extends Required<T>[K] ? K : never }[keyof T];
/** The released options that accept undefined only today. */
export type NewlyUndefined<Released, Today> = Exclude<MayBeUndefined<Today> & keyof Released, MayBeUndefined<Released>>;
`;

/** Classes whose constructor takes what no program can have: `KvClient` makes them. */
const NOT_MADE_BY_PROGRAMS: ReadonlySet<string> = new Set(["KvCluster", "KvAccess"]);

/**
 * Added to `XdrReader`, `XdrWriter` and `RpcClient`, which the toolkit also takes as arguments. They have private members,
 * so what a program passes is always an instance of today's class.
 */
const ADDED_MEMBERS =
  /^ *(?:readonly allowsUnknownEnums: |enumValue: |anyEnum: |narrowed: |discriminant: |get local\(\)|readonly timeoutMs: number;(?=\s*constructor\(transport)).*$/gm;

/**
 * The options of these releases did not accept an explicit `undefined`. docs/reference/upgrade-notes.md lists the
 * difference.
 */
const BEFORE_EXPLICIT_UNDEFINED: ReadonlySet<string> = new Set(["0.1.0", "0.2.0", "0.3.0"]);

type Edit = (declarations: string) => string;

/** Copies declarations in a form that can be compared. */
function copyDeclarations(from: string, to: string, edit: Edit): void {
  for (const name of readdirSync(from, { recursive: true, encoding: "utf8" })) {
    if (!name.endsWith(".d.ts")) continue;
    mkdirSync(dirname(join(to, name)), { recursive: true });
    writeFileSync(join(to, name), edit(comparable(readFileSync(join(from, name), "utf8"))));
  }
}

/** Lines that compile only if today's export can stand for the released one. */
function checksOf(name: string, exports: ReadonlyMap<string, Export>, isClass: boolean): string[] {
  const { isValue, typeParameters } = exports.get(name)!;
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
    `export const type_${name} = ${declared}(): Fits<r.${name}${given}, t.${name}${given}> => true;`,
    `export const keys_${name} = ${declared}(key: KeysOf<r.${name}${given}>): KeysOf<t.${name}${given}> => key;`,
  );
  return checks;
}

/**
 * A program that fills in defaults reads its options through `Required`. With `exactOptionalPropertyTypes`, that type keeps
 * an explicit `undefined`, so an option must not begin to accept it.
 */
function checksOfRequired(release: Release, exports: ReadonlyMap<string, Export>): string[] {
  if (BEFORE_EXPLICIT_UNDEFINED.has(release.version)) return [];
  return [...exports]
    .filter(([, { typeParameters }]) => typeParameters === "")
    .map(
      ([name]) =>
        `export const required_${name} = (key: NewlyUndefined<r.${name}, t.${name}>): never => key;`,
    );
}

function moduleOf(
  release: Release,
  exports: ReadonlyMap<string, Export>,
  values: object,
  folder: string,
): string {
  const imports = ["released", "today"].map(
    (version) => `import type * as ${version[0]} from "./${version}/${folder}/index.ts";`,
  );
  const checks = [...exports.keys()].flatMap((name) =>
    checksOf(name, exports, /^class /.test(String(Reflect.get(values, name)))),
  );
  return [...imports, HELPERS, ...checks, ...checksOfRequired(release, exports), ""].join("\n");
}

/**
 * Compiles one use of each released export in the place of today's.
 * @param edit  changes today's declarations
 * @returns the uses that do not compile, with what the compiler has to say
 */
async function misfits(release: Release, edit: Edit = (text) => text): Promise<string[]> {
  const directory = scratchDirectory();
  const dist = join(await release.package(), "dist");
  const codes = new Map<string, string>();
  copyDeclarations(join(ROOT, "dist"), join(directory, "today"), (text) => {
    const edited = edit(text.replace(ADDED_MEMBERS, ""));
    for (const [head, members] of codesIn(edited)) codes.set(head, members);
    return edited;
  });
  copyDeclarations(dist, join(directory, "released"), (text) =>
    withCodes(text.replace(ADDED_MEMBERS, ""), codes),
  );
  for (const [entry, folder] of await release.entries()) {
    const values = await release.import<object>(entry);
    const exports = exportsOf(join(dist, folder, "index.d.ts"));
    const valueNames = [...exports].filter(([, { isValue }]) => isValue).map(([name]) => name);
    assert.equal(valueNames.sort(), Object.keys(values).sort(), `the values that ${entry} exports are known`);
    writeFileSync(join(directory, `${folder}.ts`), moduleOf(release, exports, values, folder));
  }
  return compileUses(directory);
}

type Replacement = [declared: RegExp, instead: string];

function replacing(replacements: readonly (readonly [...Replacement, ...unknown[]])[]): Edit {
  return (text) =>
    replacements.reduce((changed, [declared, instead]) => changed.replace(declared, instead), text);
}

for (const release of RELEASED) {
  test(`all types of ${release.version} have ones today that can stand for them`, async () => {
    assert.equal(await misfits(release), []);
  });
}

test("a type that cannot stand for the released one is noticed", async () => {
  const breaks: readonly [...Replacement, noticed: string][] = [
    [/put\(key: KvBytes,/, "put(key: string,", "value_KvClient"],
    [/get connected\(\): boolean;/, "", "value_RpcClient"],
    [/readonly servers: readonly string\[\];/, "$& readonly secret: string;", "new_KvClient"],
    [/readonly ifRevision\?: number \| undefined;/, "", "keys_KvWriteOptions"],
    [/readonly replicas: number;/, "readonly replicas: string;", "type_KvReplicasOk"],
    [/stringCodec\(limit\?: number\)/, "stringCodec(limit: number)", "value_stringCodec"],
    [/^export \{ unixTransport \}.*$/m, "", "value_unixTransport"],
    [/readonly KV_BUSY: 6;/, "", "value_KvStatus"],
    [/ \| "XDR_TRAILING"/, "", "code_XdrErrorCode"],
  ];
  const found = await misfits(RELEASED[0]!, replacing(breaks));
  for (const [, , noticed] of breaks)
    assert.ok(
      found.some((one) => one.startsWith(`${noticed}:`)),
      `${noticed}: ${found.join("\n")}`,
    );
});

test("an option that begins to accept undefined is noticed", async () => {
  const found = await misfits(
    RELEASED.at(-1)!,
    replacing([[/readonly ipv6\?: boolean;/, "readonly ipv6?: boolean | undefined;"]]),
  );
  assert.match(found.join("\n"), /^required_InheritedSocket:/m);
});

// For the latest release, `compatibility/types.test.ts` also requires that a new field is optional.
test("more options, more of a result and more codes do not affect the callers of functions", async () => {
  const additions: readonly Replacement[] = [
    [/readonly ifRevision\?: number \| undefined;/, "$& readonly lease?: number;"],
    [/readonly replicas: number;/, "$& readonly learners: number;"],
    [/readonly KV_BUSY: 6;/, "$& readonly KV_COMPACTED: 13;"],
    [/ \| "XDR_TRAILING"/, '$& | "XDR_NEW"'],
    [/stringCodec\(limit\?: number\)/, "stringCodec(limit?: number, text?: string)"],
  ];
  assert.equal(await misfits(RELEASED[0]!, replacing(additions)), []);
});

test.run();
