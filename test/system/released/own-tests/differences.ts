/** How today's build may differ from the previous release, as edits to that release's tests. */

export const PREVIOUS_RELEASE = { version: "0.4.0", commit: "881a863" } as const;

/** An edit changes only the assertion that differs, so that the rest of its test still runs. */
export interface Difference {
  /** Why no correct program breaks, or else the entry in docs/reference/upgrade-notes.md. */
  readonly reason: string;
  readonly file: string;
  /** A text that occurs once in the release's file. */
  readonly released: string;
  readonly today: string;
}

export const DIFFERENCES: readonly Difference[] = [
  {
    reason: "the field export is escaped, and is the same for a JSON parser",
    file: "test/behaviour/commands/export.ts",
    released: '(await output(site, "export --prefix x1/")).split("\\n")',
    today:
      '(await output(site, "export --prefix x1/")).split("\\n").map((line) => line && JSON.stringify(JSON.parse(line)))',
  },
  {
    reason: "the field export also records the number of keys",
    file: "test/behaviour/commands/export.ts",
    released: '"last":true',
    today: '"keys":3,"last":true',
  },
  {
    reason: "a directory's prefix needs a separator only for --delete-others",
    file: "test/behaviour/commands/directories.ts",
    released: "--prefix d4`",
    today: "--prefix d4 --delete-others`",
  },
  {
    reason: "the flag that served as an example of an unknown flag is now KV_MARK_LOCKS",
    file: "test/behaviour/entries.ts",
    released: "flags: 64,",
    today: "flags: 1 << 20,",
  },
  {
    reason: "a job's range deletion keeps the job's own lock (docs/reference/upgrade-notes.md)",
    file: "test/behaviour/jobs.test.ts",
    released: "...deletion).ended).code, 5);",
    today: "...deletion).ended).code, 1);",
  },
  {
    reason: "a repeated grant returns a lease that exists",
    file: "test/behaviour/http-edge-cases.ts",
    released: '{lease.id}`), "410 GONE");',
    today: '{lease.id}`), "200");',
  },
  {
    reason: "the release's tests cannot have tried the routes /log and /undo, which are new",
    file: "test/behaviour/http.test.ts",
    released: "assert.ok(HttpCaller.seen.has(",
    today: 'assert.ok(["/log", "/undo"].includes(path) || HttpCaller.seen.has(',
  },
  {
    reason: "a thread may nest with blocks on its own lock",
    file: "test/clients/python/test_blocking.py",
    released: "self.assertRaises(RuntimeError, enter)",
    today: "pass",
  },
  {
    reason: "a task may nest with blocks on its own lock",
    file: "test/clients/python/test_asyncio.py",
    released: "await shared.__aenter__()",
    today: "await asyncio.create_task(shared.__aenter__())",
  },
  {
    reason: "upgrade-notes.md: garbage collection does not release a lock",
    file: "test/clients/python/test_blocking.py",
    released: 'self.wait_for_queue("orphan", 0)',
    today: 'eventually(lambda: __import__("logging").getLogger("sundial").handlers[0].watcher.output)',
  },
  {
    reason: "upgrade-notes.md: garbage collection does not release a lock",
    file: "test/clients/python/test_blocking.py",
    released: 'self.kv.lock("exiting", ttl=LONG):\n            pass',
    today: 'self.kv.lock("exiting", ttl=LONG) as lock:\n            lock.release()',
  },
  {
    reason: "a lock stays held without its object",
    file: "test/clients/python/test_asyncio.py",
    released: "self.assertIsNotNone(lock())",
    today: 'await self.wait_for_queue("unassigned", 1)',
  },
  {
    reason: "a holder that deletes its own entry has released the lock, so only another client causes a loss",
    file: "test/clients/python/test_blocking.py",
    released: '"lost", ttl=2) as lock:\n            self.kv.delete',
    today: '"lost", ttl=2) as lock:\n            sundial.Client([ADDRESS]).delete',
  },
  {
    reason: "a holder that deletes its own entry has released the lock, so only another client causes a loss",
    file: "test/clients/python/test_blocking.py",
    released: '"deleted", ttl=LONG) as lock:\n            self.kv.delete',
    today: '"deleted", ttl=LONG) as lock:\n            sundial.Client([ADDRESS]).delete',
  },
  {
    reason: "a holder that deletes its own entry has released the lock, so only another client causes a loss",
    file: "test/clients/idioms_test.go",
    released: "client.Delete(ctx, lock.Place)",
    today: 'connect(t, os.Getenv("SUNDIAL_SERVERS")).Delete(ctx, lock.Place)',
  },
  {
    reason: "the test mocks private methods, which have changed; it checks the same host name",
    file: "test/clients/python/test_names.py",
    released: `await endpoint.attach(mock.Mock(), asyncio.Protocol(), lambda: None)
        self.assertEqual(tls.call_args.kwargs["server_hostname"], "fe80::1")`,
    today: `with mock.patch("sundial._core.tls.Tls.shake_hands"), mock.patch("sundial._core.tls.Tls.__init__", return_value=None) as tls:
                await endpoint.secure(mock.Mock(), lambda: None)
        self.assertEqual(tls.call_args.args[1], "fe80::1")`,
  },
];
