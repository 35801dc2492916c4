import { execFileSync } from "node:child_process";
import { basename, dirname, join, normalize } from "node:path";
import { ROOT } from "../child-programs.ts";
import { filesUnder, importsOf, type SourceFile } from "../source-files.ts";
import { isPartOfPrograms, programStarters } from "./programs.ts";

/** What all tests depend on. */
const CONCERNS_ALL =
  /^(package(-lock)?\.json|tsconfig.*\.json|tools\/bundle\.ts|src\/cli\/(load-script|code-cache|script-parts)\.ts|test\/run\.ts|test\/support\/runner\/.*)$/;
const OWN_PROCESS: readonly string[] = ["test/support/namespaces.ts", "test/support/bundle.ts"];
const DECLARES_NEED = /(?<!function )\btestThatNeeds\(/;
/** They read whatever there is. */
const CONCERNED_BY_ALL: readonly string[] = [
  "test/tidy.test.ts",
  "test/comments.test.ts",
  "test/docs.test.ts",
  "test/shell-blocks.test.ts",
  "test/support/user-settings.test.ts",
  "test/support/runner/changed.test.ts",
];

/**
 * The files that differ from a commit, those included that git does not know yet.
 * @param revision  undefined: where this branch left `main`, or the last commit if there is no `main`
 */
export function changedFiles(revision: string | undefined): string[] {
  const base = revision ?? (git("merge-base", "main", "HEAD") || "HEAD");
  const list = (...args: string[]): string[] => execGit(...args).split("\n");
  return [
    ...list("diff", "--name-only", "--no-renames", base, "--"),
    ...list("ls-files", "--others", "--exclude-standard"),
  ].filter((path) => path !== "");
}

function execGit(...args: string[]): string {
  return execFileSync("git", args, { cwd: ROOT, encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });
}

function git(...args: string[]): string {
  try {
    return execGit(...args).trim();
  } catch {
    return "";
  }
}

/** Which module reaches which: by importing it, or by its path in a text. */
export class Reach {
  private readonly files: readonly SourceFile[];
  private readonly declaringNeeds: readonly string[];
  private readonly starters: ReadonlySet<string>;
  private readonly next: ReadonlyMap<string, readonly string[]>;

  constructor() {
    this.files = ["src", "test", "bench", "examples", "tools"].flatMap(filesUnder);
    this.declaringNeeds = this.files.filter(({ text }) => DECLARES_NEED.test(text)).map(({ path }) => path);
    const testModules = this.files.filter(
      ({ path }) => path.startsWith("test/") && !CONCERNED_BY_ALL.includes(path),
    );
    this.starters = programStarters(testModules);
    this.next = new Map(this.files.map((file) => [file.path, [...importsOf(file), ...pathsIn(file)]]));
  }

  /** Those of the tests that a change of these files can make fail. */
  testsFor(changed: readonly string[], tests: readonly string[]): string[] {
    if (changed.some((path) => CONCERNS_ALL.test(path))) return [...tests];
    const names = changed.filter((path) => !path.startsWith("src/")).map(namesOf);
    const readers = this.files.filter(({ text }) => names.some((pattern) => pattern.test(text)));
    const concerned = new Set([...changed, ...readers.map(({ path }) => path)]);
    if (changed.some(isPartOfPrograms)) for (const path of this.starters) concerned.add(path);
    return tests.filter(
      (test) =>
        (changed.length > 0 && CONCERNED_BY_ALL.includes(test)) ||
        [...this.from(test)].some((path) => concerned.has(path)),
    );
  }

  /** Whether one of them starts something without importing it. */
  startsPrograms(tests: readonly string[]): boolean {
    return tests.some((test) => [...this.from(test)].some((path) => this.starters.has(path)));
  }

  /** Whether a test starts a program of the product, bundles one, or enters namespaces, which starts the test anew. */
  needsOwnProcess(test: string): boolean {
    const reached = this.from(test);
    return this.startsPrograms([test]) || OWN_PROCESS.some((path) => reached.has(path));
  }

  /** Whether a test, or a module that it imports, declares tests that need more than Node.js. */
  needsMoreThanNode(test: string): boolean {
    const reached = this.from(test);
    return this.declaringNeeds.some((path) => reached.has(path));
  }

  /** All that a module reaches, itself included. */
  from(path: string): Set<string> {
    const reached = new Set([path]);
    // What is added meanwhile has its turn, too.
    for (const one of reached) for (const next of this.next.get(one) ?? []) reached.add(next);
    return reached;
  }
}

/** Modules that a text names by their path, from the root or from its own place: programs and sources to be changed. */
function pathsIn({ path, text }: SourceFile): string[] {
  const fromRoot = [...text.matchAll(/"((?:src|test|bench|examples|tools)\/[^"\s]+\.ts)"/g)].map(
    ([, name]) => name!,
  );
  const fromHere = [...text.matchAll(/new URL\("([^"]+)", import\.meta\.url\)/g)].map(([, name]) =>
    // Sources name what they become in `dist`.
    normalize(join(dirname(path), name!)).replace(/^(src\/.*)\.js$/, "$1.ts"),
  );
  return [...fromRoot, ...fromHere];
}

/** How a test names a file that it reads: by itself, by its directory, or by a whole tree such as `docs`. */
function namesOf(path: string): RegExp {
  const tree = path.startsWith("test/") ? [] : [path.split("/")[0]!];
  const names = [basename(path), basename(dirname(path)), ...tree]
    .filter((name) => name !== ".")
    .map((name) => name.replace(/[.*+?^${}()|[\]\\]/g, "\\$&"));
  return new RegExp(`"(?:[^"\\s]*/)?(?:${names.join("|")})"`);
}
