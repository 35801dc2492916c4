/** Where today's build differs from the release. `justification.ts` decides whether a difference may pass. */

/** The kinds of difference that the promise does not cover. Each restricts what an edit may look like. */
export type Uncovered =
  | "wording of a message"
  | "call that failed and now works"
  | "addition"
  | "source of a launcher";

/** An edit to one of the release's tests. It changes only the assertion that differs, so the rest of the test still runs. */
export interface TestEdit {
  /** The name of an allowed change, or an `Uncovered` kind. */
  readonly cites: string;
  readonly file: string;
  /** A text that occurs once in the release's file. */
  readonly released: string;
  readonly today: string;
}

/** A step of `tasks/tasks.sh` whose result has changed. */
export interface TaskDifference {
  /** The name of an allowed change, or "call that failed and now works". */
  readonly cites: string;
  /** The step's first line. */
  readonly step: string;
  /** A part of the release's result. */
  readonly released: string;
  readonly today: string;
}

/** The start of a list of usage errors. Its last command line now fails because of -a, since -C is accepted. */
const usageErrorsNaming = (flag: string): string =>
  `const cases: [args: string[], error: string][] = [
      [[], \`rpcgen-ts: no FILE is given (- is standard input)\${HELP}\\n\`],
      [["--nonsense"], \`rpcgen-ts: unknown option '--nonsense'\${HELP}\\n\`],
      [
        ["-C", "-a", "good.x"],
        'rpcgen-ts: ${flag} is a flag of the standard rpcgen; for its equivalent, see "The compiler" in docs/reference/libtirpc.md of the package sundial-kv\\n',`;

export const TEST_EDITS: readonly TestEdit[] = [
  {
    cites: "source of a launcher",
    file: "test/cli/rpcgen-ts/program.test.ts",
    released: String.raw`/from "\.\.\/dist\/cli\/`,
    today: String.raw`/import\("\.\.\/dist\/cli\/`,
  },
  {
    cites: "wording of a message",
    file: "test/cli/rpcgen-ts/program.test.ts",
    released: usageErrorsNaming("-C"),
    today: usageErrorsNaming("-a"),
  },
  {
    cites: "call that failed and now works",
    file: "test/cli/rpcgen-ts/program.test.ts",
    released: `assert.match((await rpcgen([...args, "--server"])).error, "--server is for TypeScript");`,
    today: "",
  },
];

export const TASK_DIFFERENCES: readonly TaskDifference[] = [];

/** The helpers in `test/support` that have a new name. A test that differs only in these names is still the released test. */
export const RENAMED_HELPERS: Readonly<Record<string, string>> = {
  DAY: "SEED",
  firstSeedOfTheDay: "firstSeed",
  inTurn: "variants",
};
