import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT, run } from "../support/child-programs.ts";

test("a stop signal ends a server with exit code 0 while its program is still loading", async () => {
  const script = `
    import { answerSignals } from "${pathToFileURL(join(ROOT, "dist", "cli", "signals.js"))}";
    answerSignals();
    setTimeout(() => process.exit(1), 60_000);
    process.kill(process.pid, "SIGTERM");`;
  const { code, signal, stderr } = await run([process.execPath, "--input-type=module", "-e", script]);
  assert.equal([code, signal, stderr], [0, null, ""]);
});

test.run();
