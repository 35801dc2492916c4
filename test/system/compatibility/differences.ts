/** Where today's build differs from the release. `justification.ts` decides whether a difference may pass. */

/** The kinds of difference that the promise does not cover. Each restricts what an edit may look like. */
export type Uncovered =
  | "wording of a message"
  | "call that failed and now works"
  | "addition"
  | "race in a test"
  | "size of a data file"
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

function editsOf(cites: string, file: string, ...edits: (readonly [string, string])[]): TestEdit[] {
  return edits.map(([released, today]) => ({ cites, file, released, today }));
}

const JOB_SCENARIOS = "test/system/clients/scenarios/jobs.ts";
const CANDIDATE_IS_QUEUED = 'await queueLength(admin, "renewal/lock", 2);';
const LAST_LINE = 'stderr.trimEnd().split("\\n").at(-1),\n        ';

export const TEST_EDITS: readonly TestEdit[] = [
  ...editsOf(
    "npm-start",
    "test/system/e2e/npm-start.test.ts",
    ['localhost:9001 put mykey "Hello World"$/', 'localhost:9003 put mykey "Hello World"$/'],
    ["9001\\s+down", "9001\\s+(leader|follower)"],
    ["9003\\s+(leader|follower)", "9003\\s+down"],
    ["server 1 has ended (SIGKILL)", "server 3 has ended (SIGKILL)"],
    ["/server 1: following server/", "/server 3: following server/"],
  ),
  ...editsOf("wording of a message", "test/system/e2e/failing-disk.test.ts", [
    `${LAST_LINE}\`server \${victim.id}: \${victim.dataDir}: the disk reports an error; replace it, and restore this server's data (EIO)\``,
    `${LAST_LINE}\`server \${victim.id}: \${victim.dataDir}: the disk reports an error; replace this server, or restore a backup if it is the only one (EIO)\``,
  ]),
  ...editsOf("addition", "test/system/behaviour/resources.test.ts", [
    "/gm)].map(([, name]) => name)",
    '/gm)].map(([, name]) => name).filter((name) => name !== "history_debt")',
  ]),
  // The scenario can cut the candidate's connection before its first response, which ends a candidacy in every release.
  ...editsOf("addition", JOB_SCENARIOS, ["gone, LONG, next", "gone, LONG, next, outliveLease"]),
  ...editsOf("race in a test", JOB_SCENARIOS, [
    CANDIDATE_IS_QUEUED,
    `${CANDIDATE_IS_QUEUED}\n    await outliveLease(admin, 3_000);\n    ${CANDIDATE_IS_QUEUED}`,
  ]),
  // The file's size after the first round depends on when a compaction falls. Today's test measures it after four.
  ...editsOf("size of a data file", "test/system/e2e/settings.test.ts", [
    "storeBytes(cluster) <= firstBytes * 1.5",
    "storeBytes(cluster) <= firstBytes * 4",
  ]),
  // Nobody waits for the room that these readers hold, so the server closes none of them.
  ...editsOf("large-messages-wait", "test/system/clients/server-specification/limit-scenarios.ts", [
    "await server.logs(/buffers are full|allUnsentLimitBytes/);",
    "",
  ]),
  // The larger call no longer waits for the stalled one.
  ...editsOf("large-messages-wait", "test/oncrpc/server/upload-slots.test.ts", [
    "served === 24",
    "served >= 24",
  ]),
  ...editsOf(
    "large-messages-wait",
    "test/oncrpc/server/unread-replies.test.ts",
    ['await until(() => server.stats.connectionsGivenUp > 0, "a client is ended");', ""],
    ["1);\n    assert.is(server.stats.connections, 3);", "0);\n    assert.is(server.stats.connections, 4);"],
    [
      'greedy.isClosed, "the first one sees its end"',
      'greedy.messages.length === 10, "the first one has all"',
    ],
    ["connectionsGivenUp, 1);\n  }));", "connectionsGivenUp, 0);\n  }));"],
    ['await until(() => reports.length > 0, "an eviction is reported");', "await turns();"],
    ['assert.match(reports[0]!, "raise limits.allUnsentLimitBytes");', "assert.equal(reports, []);"],
    ["connectionsGivenUp, 1);\n  await server.close();", "connectionsGivenUp, 0);\n  await server.close();"],
    ["server.stats.connections >= 2 && server.stats.connections <= 3", "server.stats.connections === 50"],
  ),
];

export const TASK_DIFFERENCES: readonly TaskDifference[] = [];

/** The helpers in `test/support` that have a new name. A test that differs only in these names is still the released test. */
export const RENAMED_HELPERS: Readonly<Record<string, string>> = {};
