/** The ways in which an embedded server ends, or fails to start again. */
import { rmSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EmbeddedServerError, startServer } from "../../src/embedded/index.ts";
import { failureOfClass } from "../support/failure.ts";
import { freePorts } from "../support/free-ports.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { withStoppedTime } from "../support/stopped-time.ts";
import { turns } from "../support/until.ts";

test("a hung server is killed after 30 s, cannot restart without its working directory, and is disposed of", async () => {
  const [before, cwd] = [process.cwd(), scratchDirectory()];
  const [http] = await freePorts(1);
  process.chdir(cwd);
  const server = await startServer({ dataDir: scratchDirectory(), host: "127.0.0.1", http }).finally(() =>
    process.chdir(before),
  );
  try {
    assert.match(await (await fetch(`http://127.0.0.1:${http}/metrics`)).text(), "# TYPE");
    const pid = server.pid!;
    process.kill(pid, "SIGSTOP");
    await withStoppedTime(async (pass) => {
      const stopping = failureOfClass(EmbeddedServerError, server.stop());
      await turns();
      pass(30_000);
      assert.is((await stopping).code, "TIMEOUT");
    });
    assert.throws(() => process.kill(pid, 0), /ESRCH/);

    rmSync(cwd, { recursive: true });
    const { message } = await failureOfClass(EmbeddedServerError, server.restart());
    assert.match(message, /^cannot run .+ in .+scratch-\w+: /);
  } finally {
    await server.kill();
    await server[Symbol.asyncDispose]();
  }
  assert.is((await failureOfClass(EmbeddedServerError, server.restart())).code, "CLOSED");
});

test.run();
