/** Builds a source tree that has the tests and examples of a release, and today's product. */
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { ROOT } from "../../../support/child-programs.ts";

const FROM_RELEASE = ["test", "examples", "docs", "README.md", "tools", "bench", "tsconfig.json"];
/** `dist` comes last, because the release's test runner rebuilds it if it is older than `src`. */
const FROM_TODAY = ["package.json", "bin", "clients", "idl", "ops", "page", "src", "dist"];
/** The folder for the release's own `src`. */
const RELEASED_SOURCE = "released";

/** The fake servers are built from the store's internals. These are no promise, so the fakes keep the release's. */
const FAKE = /^test\/support\/(fake-|memory-record-store)/;
const STORE_INTERNALS = /^src\/kv\/(?!client\/|index\.ts)/;
const SOURCE_IMPORT = /"((?:\.\.\/)+src\/[^"]+\.ts)"/g;

export function buildMixedTree(tree: string, commit: string): void {
  extract(commit, FROM_RELEASE, tree);
  extract(commit, ["src"], join(tree, RELEASED_SOURCE));
  for (const name of FROM_TODAY) cpSync(join(ROOT, name), join(tree, name), { recursive: true });
  symlinkSync(join(ROOT, "node_modules"), join(tree, "node_modules"));

  const moved = movedSince(commit);
  for (const name of readdirSync(join(tree, "test"), { recursive: true, encoding: "utf8" })) {
    if (!name.endsWith(".ts")) continue;
    const file = join("test", name);
    redirectImports(tree, file, (source) =>
      FAKE.test(file) && STORE_INTERNALS.test(source)
        ? join(RELEASED_SOURCE, source)
        : (moved.get(source) ?? source),
    );
  }
}

function git(...args: readonly string[]): Buffer {
  return execFileSync("git", args, { cwd: ROOT, maxBuffer: 2 ** 30 });
}

function extract(commit: string, paths: readonly string[], into: string): void {
  mkdirSync(into, { recursive: true });
  execFileSync("tar", ["-x", "-C", into], { input: git("archive", commit, ...paths) });
}

/** Maps the release's path of each source file that has moved to today's path. */
function movedSince(commit: string): Map<string, string> {
  const renames = git(
    "diff",
    "--name-status",
    "--find-renames=30%",
    "-l0",
    "--diff-filter=R",
    commit,
    "--",
    "src",
  );
  return new Map(
    Array.from(renames.toString().matchAll(/^R\d+\t(.+)\t(.+)$/gm), ([, from, to]) => [from!, to!]),
  );
}

/** @param targetOf  maps an imported source file to the file that replaces it; both paths are relative to `tree` */
function redirectImports(tree: string, file: string, targetOf: (source: string) => string): void {
  const folder = dirname(file);
  const text = readFileSync(join(tree, file), "utf8").replace(
    SOURCE_IMPORT,
    (whole: string, path: string) => {
      const source = join(folder, path);
      return source.startsWith("src/") ? `"${relative(folder, targetOf(source))}"` : whole;
    },
  );
  writeFileSync(join(tree, file), text);
}
