import { test } from "uvu";
import * as assert from "uvu/assert";
import { startCluster } from "../../../src/embedded/index.ts";
import { withEnvironment } from "../../support/environment.ts";
import { eventually } from "../../support/eventually.ts";

test("DEBUG=sundial:kv:calls logs the key, caller and outcome of a call, but not its value", async () => {
  const lines: string[] = [];
  const cluster = await withEnvironment({ DEBUG: "sundial:kv:calls" }, () =>
    startCluster({ size: 1, onLog: ({ text }) => lines.push(text) }),
  );
  try {
    await cluster.client({ timeoutMs: 60_000 }).put("colour", "crimson");
    const logged = /sundial:kv:calls.* put "colour" from 127\.0\.0\.1:\d+: KV_OK in \d+ ms/;
    await eventually("the put is logged", () => lines.find((line) => logged.test(line)));
    assert.not.match(lines.join("\n"), "crimson");
  } finally {
    await cluster[Symbol.asyncDispose]();
  }
  assert.is(cluster.servers[0]!.pid, undefined);
});

test.run();
