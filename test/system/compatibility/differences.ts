// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the strings quote the source of tests
/** Where today's build differs from the release. `justification.ts` decides whether a difference may pass. */
import type { ChangeName } from "./allowed-changes.ts";

/** The three kinds of difference that the promise does not cover. Each restricts what an edit may look like. */
export type Uncovered = "wording of a message" | "call that failed and now works" | "addition";

/** An edit to one of the release's tests. It changes only the assertion that differs, so the rest of the test still runs. */
export interface TestEdit {
  readonly cites: ChangeName | Uncovered;
  readonly file: string;
  /** A text that occurs once in the release's file. */
  readonly released: string;
  readonly today: string;
}

/** A step of `tasks/tasks.sh` whose result has changed. */
export interface TaskDifference {
  readonly cites: ChangeName | "call that failed and now works";
  /** The step's first line. */
  readonly step: string;
  /** A part of the release's result. */
  readonly released: string;
  readonly today: string;
}

export const TEST_EDITS: readonly TestEdit[] = [
  {
    cites: "wording of a message",
    file: "test/oncrpc/message/leniency.test.ts",
    released:
      '"XdrError: auth_stat: 99 is not a member of the enum; " +\n    "allowUnknownEnums applies only to decoding, so add the value to the enum in the .x file"',
    today:
      '"XdrError: auth_stat: 99 is not a member of the enum; " +\n    "a server can send it with code from the current rpcgen-ts; otherwise, add the value to the enum in the .x file"',
  },
  {
    cites: "nfs-replay",
    file: "test/nfs/connections.test.ts",
    released: "[send(7), send(7)]",
    today: "[send(7)]",
  },
  {
    cites: "nfs-replay",
    file: "test/nfs/connections.test.ts",
    released: "[second, await send(7), made], [first, first, 1]",
    today: "made, 1",
  },
  {
    cites: "shutdown-keeps-locks",
    file: "test/kv/client/calls/shutdown.test.ts",
    released: "1);\n    assert.is(await working, true);",
    today: "1);\n    assert.is(await working, false);",
  },
  {
    cites: "shutdown-keeps-locks",
    file: "test/kv/client/calls/shutdown.test.ts",
    released: '"jobs/" })], [0, 1]);',
    today: '"jobs/" })], [1, 1]);',
  },
  {
    cites: "shutdown-keeps-locks",
    file: "test/system/clients/python/test_blocking.py",
    released: 'self.wait_for_queue("idle", 0)',
    today: 'self.wait_for_queue("idle", 1)',
  },
  {
    cites: "jobs-continue",
    file: "test/system/clients/python/test_jobs.py",
    released: '"grant", side_effect=sundial.DeniedError',
    today: '"grant", side_effect=sundial.OtherClusterError',
  },
  {
    cites: "jobs-continue",
    file: "test/system/clients/python/test_jobs.py",
    released: '("DENIED", None)',
    today: '("OTHER_CLUSTER", None)',
  },
  {
    cites: "call that failed and now works",
    file: "test/system/clients/python/test_jobs.py",
    released: 'self.assertRaises(sundial.ClosedError, cache.get, "quiet")',
    today: 'cache.get("quiet")',
  },
  {
    cites: "undo-by-time",
    file: "test/system/behaviour/times.test.ts",
    released: '"rollback --prefix app/ --undo now"',
    today: "`rollback --prefix app/ --undo ${changes[2]!.time}`",
  },
  {
    cites: "undo-by-time",
    file: "test/system/behaviour/times.test.ts",
    released: 'await as(user, "rollback --prefix site/ --undo now --exclude secrets --exclude local");',
    today:
      'const [{ time }] = JSON.parse(await output("-o json log site/z")).entries;\n    await as(user, `rollback --prefix site/ --undo ${time} --exclude secrets --exclude local`);',
  },
  {
    cites: "undo-by-time",
    file: "test/system/behaviour/times.test.ts",
    released: '--undo now --exclude site"',
    today: '--undo 00:00Z --exclude site"',
  },
  {
    cites: "undo-by-time",
    file: "test/system/behaviour/http-history.ts",
    released: "undo?revision=${deletion.time}&prefix=tick",
    today: 'undo?revision=${await timeOf("tick")}&prefix=tick',
  },
  {
    cites: "undo-by-time",
    file: "test/system/behaviour/http-history.ts",
    released: "POST undo?revision=${deletion.time}`",
    today: "POST undo?revision=${deletion.time}&prefix=timed/`",
  },
  {
    cites: "call that failed and now works",
    file: "test/system/behaviour/http-history.ts",
    released:
      '      "since=5",\n      "until=2026-12-28T09:00:00",\n      "key=a&prefix=a",\n      "user=",\n      "after=99999999",\n    ])\n      assert.match(await a.outcome(`GET log?${query}`), /^400 /',
    today:
      '      "until=2026-12-28T09:00:00",\n      "key=a&prefix=a",\n      "user=",\n      "after=99999999",\n    ])\n      assert.match(await a.outcome(`GET log?${query}`), /^400 /',
  },
];

export const TASK_DIFFERENCES: readonly TaskDifference[] = [
  {
    cites: "udp-replay",
    step: "node --import tsx toolkit.mjs",
    released: "from port 700 is replayed: true",
    today: "from port 700 is replayed: false",
  },
  {
    cites: "shutdown-keeps-locks",
    step: "node client.mjs",
    released: "times out during a callback: false",
    today: "times out during a callback: true",
  },
  {
    cites: "plain-export-marks-locks",
    step: "kv_client --server localhost:9005 import locks.jsonl --with-expiring",
    released: "OK 1 written, 0 unchanged, 0 deleted\n\n[exit 0]",
    today: "\n[exit 1]",
  },
  {
    cites: "plain-export-marks-locks",
    step: "kv_client --server localhost:9005 lock locks/nightly --wait 0 -- echo free in the copy",
    released: "\n[exit 4]",
    today: "free in the copy\n\n[exit 0]",
  },
  {
    cites: "backup-jobs",
    step: `ls nightly | sed -E 's/[0-9a-f]{6,}/N/g'; grep -v '^# HELP' backup.prom | sed -E "s/ [0-9.]+$//; s|$PWD|.|"`,
    released: "\nsundial_backup_timestamp_seconds\n",
    today: '\nsundial_backup_timestamp_seconds{directory="./nightly"}\n',
  },
  {
    cites: "small-volumes",
    step: "kv_client --server localhost:9020 put first value",
    released: "\n[exit 4]",
    today: "OK (replicated to 1 node)\n\n[exit 0]",
  },
  {
    cites: "small-volumes",
    step: "kv_client --server localhost:9030 status | grep -q 'little disk space' && echo low || echo enough",
    released: "low",
    today: "enough",
  },
  {
    cites: "call that failed and now works",
    step: 'kv_client rollback --prefix app/cfg/ --to "$deployed"',
    released: "\n[exit 4]",
    today: "OK 1 written, 298 unchanged, 0 deleted\n\n[exit 0]",
  },
  {
    cites: "call that failed and now works",
    step: "kv_client put app/cfg/k3 oops >/dev/null && kv_client import cfg --prefix app/cfg/ --delete-others",
    released: "\n[exit 4]",
    today: "OK 1 written, 298 unchanged, 0 deleted\n\n[exit 0]",
  },
];
