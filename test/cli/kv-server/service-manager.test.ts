import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { tellServiceManager } from "../../../src/cli/kv-server/service-manager.ts";
import { withEnvironment } from "../../support/environment.ts";
import { eventually } from "../../support/eventually.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

/** Returns what the server logs if it looks for `systemd-notify` in `directory` only. */
async function loggedWith(directory: string): Promise<string> {
  const lines: string[] = [];
  await withEnvironment({ PATH: directory, NOTIFY_SOCKET: join(directory, "socket") }, async () =>
    tellServiceManager("READY=1", (text) => lines.push(text)),
  );
  return eventually("the failure is logged", () => lines[0]);
}

test("a missing systemd-notify is logged", async () => {
  assert.match(
    await loggedWith(scratchDirectory()),
    /^could not send READY=1 to systemd: systemd-notify failed to start \(.*ENOENT\)$/,
  );
});

test("a failure of systemd-notify is logged with its exit code", async () => {
  const directory = scratchDirectory();
  writeFileSync(join(directory, "systemd-notify"), "#!/bin/sh\nexit 3\n", { mode: 0o755 });
  assert.is(
    await loggedWith(directory),
    "could not send READY=1 to systemd: systemd-notify exited with code 3",
  );
});

test.run();
