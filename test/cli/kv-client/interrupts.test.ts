// test-alone
/** What Ctrl-C does to `edit`, `shell` and `lock`. The tests send real signals to their own process. */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { ProcessIo } from "../../../src/cli/kv-client/command-io.ts";
import { runClient } from "../../../src/cli/kv-client/program.ts";
import { withEnvironment } from "../../support/environment.ts";
import { FakeCluster } from "../../support/fake-kv-server.ts";
import { withLocalServer } from "../../support/local-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { turns, until } from "../../support/until.ts";

test("edit survives a Ctrl-C that also reaches kv_client while the editor is open", () =>
  withLocalServer(async (server) => {
    const marker = join(scratchDirectory(), "open");
    // The editor stays open until the test removes the marker.
    const VISUAL = `touch '${marker}'; while [ -e '${marker}' ]; do sleep 0.01; done; echo new >`;
    const editing = withEnvironment({ VISUAL }, () => runKvClient(server, ["edit", "k"]));
    await until(() => existsSync(marker), "the editor is open");
    process.kill(process.pid, "SIGINT");
    await turns();
    rmSync(marker);
    assert.is((await editing).exitCode, 0);
    assert.is((await server.kv.get("k"))?.value.toString(), "new");
  }));

test("Ctrl-C in the shell cancels a request that gets no response, and ends the script", async () => {
  const cluster = new FakeCluster(1);
  const { faultOf, calls } = cluster.servers[0]!;
  faultOf.set("KV_GET", { kind: "silence", isApplied: false });
  const running = runKvClient(cluster, ["--timeout=240s", "shell"], { stdin: "get k\nput k v" });
  await until(() => calls.includes("KV_GET"), "the request has arrived");
  process.kill(process.pid, "SIGINT");
  assert.is.not((await running).exitCode, 0);
  assert.not(calls.includes("KV_PUT"));
});

test("a lock that is granted at the moment of Ctrl-C is released, and its command does not run", () =>
  withLocalServer(async ({ addresses, kv }) => {
    const output = { isTerminal: false, write: async () => {} };
    const io: ProcessIo = {
      stdout: output,
      stderr: output,
      stdin: () => process.stdin,
      orInterrupted: (wait) => wait.then(() => undefined),
    };
    const argv = ["node", "kv_client", `--server=${addresses[0]}`, "lock", "--ttl=600s", "job", "--", "true"];
    assert.is(await runClient(argv, { io }), 130);
    assert.is(await kv.count({ prefix: "job/", withLocks: true }), 0);
  }));

test("Ctrl-C ends the wait for a lock that another client holds", () =>
  withLocalServer(async (server) => {
    await server.kv.lock("job", { ttlMs: 600_000 });
    const interrupt = Promise.resolve();
    const { exitCode, stderr } = await runKvClient(server, ["lock", "job", "--", "true"], { interrupt });
    assert.equal([exitCode, stderr], [130, ""]);
  }));

test.run();
