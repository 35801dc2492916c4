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

/** The rows of `status` for the release's fake servers, which do not report their own memory. */
const OLDER_STATUS_ROWS = [
  "s1:1     leader       3         1    5        5     1         1  12.3 MB  fake        3/5  -",
  "s2:1     follower     3         1    5        5     1         1  12.3 MB  fake        3/5  -",
  "9001  leader       3         0    4        4     0         0  12.3 MB  fake        3/4  -",
  "9002  follower     3         0    4        4     0         0  12.3 MB  fake        3/4  -",
  "9003  follower     3         0    4        4     0         0  12.3 MB  fake        3/4  -",
  "9004  follower     3         0    4        4     0         0  12.3 MB  fake        3/4  -",
];

/** The new rows of the table of resources, by the row that follows them. A released test expects a gauge for each row. */
const NEW_RESOURCES = {
  "heap: {": "memory: 0, ",
  "history: {": "held_key_memory: 0, ",
  "snapshot_downloads: {": "disk_queue: 0, disk_waits: 0, ",
  "etcd_catch_ups: {": "etcd_results: 0, etcd_unread_results: 0, ",
};

/** The requests with another limit that expect a refusal. They get it only if they do not wait. */
const OTHER_LIMITS = [
  {
    file: "test/system/behaviour/lock-limits.test.ts",
    released: 'join(b, "agreed", 2)',
    today: 'join(b, "agreed", 2, { onlyIfFree: true })',
  },
  {
    file: "test/system/behaviour/lock-limits.test.ts",
    released: "onlyIfFree of [false, true]",
    today: "onlyIfFree of [true]",
  },
  {
    file: "test/system/behaviour/lock-limits.test.ts",
    released: 'join(a, "agreed", 4), "KV_INVALID"',
    today: 'join(a, "agreed", 4, { onlyIfFree: true }), "KV_INVALID"',
  },
  {
    file: "test/system/clients/scenarios/lock-limits.ts",
    released: "pool 3 → error INVALID",
    today: "pool 3 no-wait → error INVALID",
  },
  {
    file: "test/system/clients/scenarios/lock-limits.ts",
    released: `lock pool \${LONG} me → error INVALID`,
    today: "lock-with-limit pool 1 no-wait → error INVALID",
  },
];

export const TEST_EDITS: readonly TestEdit[] = [];

export const TASK_DIFFERENCES: readonly TaskDifference[] = [];

/** The helpers in `test/support` that have a new name. A test that differs only in these names is still the released test. */
export const RENAMED_HELPERS: Readonly<Record<string, string>> = {};
