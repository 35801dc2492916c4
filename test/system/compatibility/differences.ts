// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the edits quote source code
/** Where today's build differs from the release. `justification.ts` decides whether a difference may pass. */

/** The kinds of difference that the promise does not cover. Each restricts what an edit may look like. */
export type Uncovered =
  | "wording of a message"
  | "call that failed and now works"
  | "addition"
  | "race in a test"
  | "size of a data file"
  | "timing"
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

export const TEST_EDITS: readonly TestEdit[] = [];

export const TASK_DIFFERENCES: readonly TaskDifference[] = [];

/** The helpers in `test/support` that have a new name. A test that differs only in these names is still the released test. */
export const RENAMED_HELPERS: Readonly<Record<string, string>> = {};
