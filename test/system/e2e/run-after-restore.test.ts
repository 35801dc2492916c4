import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { startServer } from "../../../src/embedded/index.ts";
import { reservePort } from "../../../src/embedded/reserved-port.ts";
import { KV_CLIENT, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

test("run --restart follows a cluster that is restored at the same address", async () => {
  const { port, release } = await reservePort();
  using _reservation = { [Symbol.dispose]: release };
  const restore = join(scratchDirectory(), "backup");
  await using lost = await startServer({ port, dataDir: scratchDirectory() });
  await lost.client().put("shop/saved", "1");
  assert.is((await runKvClient({ addresses: [lost.address] }, ["snapshot", "save", restore])).exitCode, 0);
  await lost.client().put("shop/later", "1");

  const job = ["sh", "-c", 'echo "saved=$SAVED later=$LATER"; exec sleep 600'];
  const flags = [`--server=${lost.address}`, "--env=shop/", "--restart"];
  const run = start([process.execPath, KV_CLIENT, "run", ...flags, "--", ...job]);
  using _run = { [Symbol.dispose]: () => run.process.kill("SIGKILL") };
  const started = (line: string): Promise<true> =>
    eventually(`the command prints ${line}`, () => run.stdout().endsWith(`${line}\n`) || undefined);
  await started("saved=1 later=1");

  await lost.close();
  await using restored = await startServer({ port, dataDir: scratchDirectory(), restore });
  await started("saved=1 later=");
  await restored.client().put("shop/saved", "2");
  await started("saved=2 later=");
});

test.run();
