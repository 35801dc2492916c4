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

export const TEST_EDITS: readonly TestEdit[] = [
  {
    cites: "wording of a message",
    file: "test/system/behaviour/denied-ranges.test.ts",
    released: `stderr, 'read all of "ann0" to "bob"')`,
    today: `stderr, 'to read "ann/z" to "bob";')`,
  },
  {
    cites: "wording of a message",
    file: "test/system/e2e/settings.test.ts",
    released: "put.stderr, /quota is used up: .* nothing was written, .* kv_client settings quota=\\S+iB$/m",
    today:
      "put.stderr, /quota is used up: .* nothing was written, .* kv_client \\S+ settings quota=\\S+iB$/m",
  },
  {
    cites: "timing",
    file: "test/system/clients/scenarios/servers.ts",
    released: "proxy.connections <= 4",
    today: "proxy.connections <= 14",
  },
  {
    cites: "timing",
    file: "test/oncrpc/server/upload-room.test.ts",
    released: "client.isSent()).length, 2)",
    today: "client.isSent()).length, 5)",
  },
  {
    cites: "timing",
    file: "test/oncrpc/server/upload-room.test.ts",
    released: "assert.equal(served, [4])",
    today: "assert.equal(served, [4, 2, 3])",
  },
  {
    cites: "timing",
    file: "test/system/clients/server-specification/limit-scenarios.ts",
    released: "await leaveReplyUnread(server);\n      const waiting",
    today: "await leaveReplyUnread(server);\n      await leaveReplyUnread(server);\n      const waiting",
  },
];

export const TASK_DIFFERENCES: readonly TaskDifference[] = [];

/** The helpers in `test/support` that have a new name. A test that differs only in these names is still the released test. */
export const RENAMED_HELPERS: Readonly<Record<string, string>> = {};
