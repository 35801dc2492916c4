/**
 * Builds a source tree that has the tests and examples of a release, and another build's product.
 *
 * Every import of a public name is redirected to the build's entry point. Internal names are no promise, so the fake servers
 * and other helpers that use them keep the release's source.
 */
import { appendFileSync, cpSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { ROOT } from "../../../support/child-programs.ts";
import { extract } from "./git.ts";
import { PublicNames } from "./public-names.ts";

export const FROM_RELEASE: readonly string[] = [
  "test",
  "examples",
  "docs",
  "idl",
  "ops",
  "README.md",
  "tools",
  "bench",
  "tsconfig.json",
];
const FROM_BUILD = ["kv_server", "kv_client", "bin", "clients", "page", "man", "src", "dist"];
/**
 * These start programs and the virtual machine of the NFS tests, and assert nothing. Today's versions are used, because the
 * release's do not suit conda-forge's Node.js, which is linked dynamically and has no startup snapshot.
 */
export const LAUNCHERS: readonly string[] = [
  "test/support/child-programs.ts",
  "test/nfs/kernel/kernel-client.sh",
];
/** Release 1.0.0 gives fast-check no seed, so its tests get today's seeded copy. */
const FAST_CHECK = "test/support/fast-check.ts";
const SEED_MODULES = [FAST_CHECK, "test/support/seeds.ts", "test/support/variants.ts"];
/** The folder for the release's own `src`. */
const RELEASED = "released";

const IMPORT = /^(import|export) (\{[^}]*\}|\* as \w+) from "(\.[^"]+\.ts)";$/gm;

/** The internal names that each file of `test` imports, as `src/FILE#NAME`. */
export type InternalImports = ReadonlyMap<string, readonly string[]>;

export async function buildMixedTree(tree: string, commit: string, build: string): Promise<InternalImports> {
  extract(commit, FROM_RELEASE, tree);
  extract(commit, ["src"], join(tree, RELEASED));
  // The programs ignore a code cache that is older than its script.
  for (const name of FROM_BUILD)
    cpSync(join(build, name), join(tree, name), { recursive: true, preserveTimestamps: true });
  for (const path of [...LAUNCHERS, ...SEED_MODULES]) cpSync(join(ROOT, path), join(tree, path));
  // The copied build looks outdated in this tree. No script may replace it, and no launcher may warn of it.
  const manifest = JSON.parse(readFileSync(join(build, "package.json"), "utf8"));
  manifest.scripts.build = "true";
  writeFileSync(join(tree, "bin/npm-start.mjs"), 'import "../dist/cli/npm-start.js";\n');
  const manifestText = JSON.stringify(manifest, null, 2);
  writeFileSync(join(tree, "package.json"), manifestText);
  appendFileSync(join(tree, "dist/.stamp"), manifestText);
  symlinkSync(join(ROOT, "node_modules"), join(tree, "node_modules"));

  // Nothing is written until all files are planned, because `PublicNames` loads the release's source on demand.
  const names = await PublicNames.load(join(tree, RELEASED));
  const planned = new Map<string, Redirected>();
  for (const folder of ["test", join(RELEASED, "src")]) {
    for (const name of readdirSync(join(tree, folder), { recursive: true, encoding: "utf8" })) {
      const file = join(folder, name);
      if (!file.endsWith(".ts")) continue;
      planned.set(file, await redirectImports(file, readFileSync(join(tree, file), "utf8"), names));
    }
  }
  for (const [file, { text }] of planned) writeFileSync(join(tree, file), text);
  return new Map([...planned].map(([file, { internals }]) => [file, internals]));
}

interface Redirected {
  readonly text: string;
  readonly internals: readonly string[];
}

/** A statement stays on its line if it had one line, so that most stack traces match the release's file. */
async function redirectImports(file: string, original: string, names: PublicNames): Promise<Redirected> {
  const folder = dirname(file);
  const internals: string[] = [];
  let text = original;
  if (file !== FAST_CHECK)
    text = text.replace(/from "fast-check"/, `from "./${relative(folder, FAST_CHECK)}"`);
  for (const [statement, keyword, clause, path] of original.matchAll(IMPORT)) {
    const source = join(folder, path!).replace(`${RELEASED}/src/`, "src/");
    if (!source.startsWith("src/")) continue;
    const statements: string[] = [];
    for (const item of itemsOf(clause!)) {
      const name = item.split(" ")[0]!;
      const entry = await names.entryOf(source, name);
      if (entry === undefined) internals.push(`${source}#${name}`);
      // A test that patches a class, in order to interleave a write, must patch the class that today's code uses.
      const isPatched = file.startsWith("test/") && original.includes(`${name}.prototype`);
      const target = relative(folder, entry ?? (isPatched ? source : join(RELEASED, source))).replace(
        /^(?!\.)/,
        "./",
      );
      statements.push(`${keyword} ${name === "*" ? item : `{ ${item} }`} from "${target}";`);
    }
    text = text.replace(statement, () => statements.join(" "));
  }
  return { text, internals };
}

/** The values in an import clause, such as `a`, `a as b` or `* as c`. Types do not exist at run time. */
function itemsOf(clause: string): string[] {
  return clause
    .replace(/[{}]/g, "")
    .split(",")
    .map((item) => item.trim())
    .filter((item) => item !== "" && !item.startsWith("type "));
}
