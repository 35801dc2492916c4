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

export const TEST_EDITS: readonly TestEdit[] = [
  {
    cites: "wording of a message",
    file: "test/cli/kv-client/usage.test.ts",
    released: '"kv_client status shows which servers are up\\n";\n  assert.match(\n    stderr,',
    today: '"kv_client --server=s1:1 status shows which servers are up\\n";\n  assert.match(\n    stderr,',
  },
  {
    cites: "wording of a message",
    file: "test/cli/kv-client/bench.test.ts",
    released: "stderr, 'kv_client: 300 of 300 keys did not exist; \"kv_client bench put\" writes them\\n'",
    today:
      'stderr, "kv_client: 300 of 300 keys did not exist; kv_client --server=s1:1,s2:1,s3:1 bench put writes them\\n"',
  },
  {
    cites: "wording of a message",
    file: "test/cli/kv-client/import-formats.test.ts",
    released: ', /warning: .*input:3: .*"b" \\(line 3\\).*kv_client rollback/s',
    today: ', /warning: .*input:3: .*"b" \\(line 3\\).*kv_client \\S+ rollback/s',
  },
  {
    cites: "wording of a message",
    file: "test/cli/kv-client/ls.test.ts",
    released: "stderr, /s1:1: the server is too old for this call: upgrade it\\); kv_client status shows/",
    today: "stderr, /s1:1: the server is too old for this call: upgrade it\\); kv_client \\S+ status shows/",
  },
  {
    cites: "wording of a message",
    file: "test/cli/kv-client/member.test.ts",
    released: 'stderr, "it may or may not have been done; kv_client member list shows that"',
    today: "stderr, /it may or may not have been done; kv_client \\S+ member list shows that/",
  },
  {
    cites: "call that failed and now works",
    file: "test/cli/kv-client/import-formats.test.ts",
    released:
      '  ["a prefix that filters the file", SECTIONS, "--prefix=app/", "app/db/url", "--add-prefix"],\n  ["a comment in a name", COMMENTED, "--add-prefix=app/", "app/port", "--format=json"],\n] as const)\n  test(`--delete-others writes nothing because of ${what}`, () =>\n    withLocalServer(async (server) => {\n      await server.kv.put(key, "old");\n      const args = ["import", "--format=yaml", fileWith(text), option, "--delete-others"];\n      const { exitCode, stderr } = await runKvClient(server, args);\n      assert.is(exitCode, 2);',
    today:
      '  ["a comment in a name", COMMENTED, "--add-prefix=app/", "app/port", "--format=json"],\n] as const)\n  test(`--delete-others writes nothing because of ${what}`, () =>\n    withLocalServer(async (server) => {\n      await server.kv.put(key, "old");\n      const args = ["import", "--format=yaml", fileWith(text), option, "--delete-others"];\n      const { exitCode, stderr } = await runKvClient(server, args);\n      assert.is(exitCode, 2);',
  },
  {
    cites: "call that failed and now works",
    file: "test/cli/kv-client/import-formats.test.ts",
    released:
      '  ["a key inside that map", REGISTRIES, "--add-prefix=app/", ["app/registries/old"], 2],\n] as const)\n  test(`--delete-others exits with',
    today: "] as const)\n  test(`--delete-others exits with",
  },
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
  {
    cites: "addition",
    file: "test/system/behaviour/resources.test.ts",
    released: "/gm)].map(([, name]) => name)",
    today: '/gm)].map(([, name]) => name).filter((name) => name !== "compacted_history")',
  },
];

export const TASK_DIFFERENCES: readonly TaskDifference[] = [];

/** The helpers in `test/support` that have a new name. A test that differs only in these names is still the released test. */
export const RENAMED_HELPERS: Readonly<Record<string, string>> = {};
