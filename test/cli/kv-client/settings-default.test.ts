import { test } from "uvu";
import * as assert from "uvu/assert";
import { FakeCluster } from "../../support/fake-kv-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";

test("a limit that is set to default gets its default value, and a note explains the missing mark", async () => {
  const words = ["settings", "quota=Default", "history-size=1GiB"];
  const { exitCode, stdout, stderr } = await runKvClient(new FakeCluster(1), words);
  assert.is(exitCode, 0);
  assert.match(stdout, /^quota +8 GiB +0 B$/m);
  assert.is(
    stderr,
    'kv_client: quota now has its default value; only a limit that has never been set is marked as "default"\n',
  );
});

test.run();
