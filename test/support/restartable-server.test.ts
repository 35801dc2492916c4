import { test } from "uvu";
import * as assert from "uvu/assert";
import { eventually } from "./eventually.ts";
import { RestartableServer } from "./restartable-server.ts";

class CrashingServer extends RestartableServer {
  protected get unwrappedCommand(): string[] {
    return ["sh", "-c", "exit 1"];
  }
}

test("a crash is reported, even after a kill, unless the test has waited for it", async () => {
  const server = new CrashingServer("the server", {});
  server.start();
  await eventually("the server exits", () => !server.isRunning);
  assert.not.ok(server.isRunning);
  await server.kill("SIGKILL");
  assert.throws(() => server.requireNoCrash(), /the server has crashed \(exit code 1\)/);
  await server.ended();
  assert.not.throws(() => server.requireNoCrash());
});

test.run();
