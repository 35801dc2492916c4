import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { withEnvironment } from "../../support/environment.ts";
import { withLocalServer } from "../../support/local-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

test("a slow editor that goes into the background can still save", () =>
  withLocalServer(async (server) => {
    const directory = scratchDirectory();
    const edit = async (script: string): Promise<string> => {
      const VISUAL = `cd '${directory}'; sleep 1.1; ${script}; printf %s >path`;
      const { stderr } = await withEnvironment({ VISUAL, TMPDIR: directory }, () =>
        runKvClient(server, ["edit", "k"]),
      );
      const file = readFileSync(join(directory, "path"), "utf8");
      assert.match(stderr, file);
      assert.match(stderr, "--wait");
      return file;
    };
    const forked = await edit("sleep 60 & echo $! >pid");
    process.kill(Number(readFileSync(join(directory, "pid"), "utf8")));
    assert.ok(existsSync(forked));
    const handedOver = await edit("true");
    assert.equal([existsSync(dirname(handedOver)), existsSync(handedOver)], [true, false]);
  }));

test("incr names the range of a counter for a whole number beyond it", () =>
  withLocalServer(async (server) => {
    await server.kv.put("n", "9007199254740993");
    for (const [args, exitCode] of [
      [["n"], 4],
      [["other", "9007199254740993"], 2],
    ] as const) {
      const result = await runKvClient(server, ["incr", ...args]);
      assert.is(result.exitCode, exitCode);
      assert.match(result.stderr, "is outside the range of a counter");
    }
  }));

test("an edited number can be incremented, and incr explains a trailing newline", () =>
  withLocalServer(async (server) => {
    await withEnvironment({ VISUAL: "echo 41 >" }, () => runKvClient(server, ["edit", "n"]));
    assert.is((await runKvClient(server, ["incr", "n"])).stdout, "42\n");
    await server.kv.put("n", "41\n");
    const { exitCode, stderr } = await runKvClient(server, ["incr", "n"]);
    assert.is(exitCode, 4);
    assert.match(stderr, "newline");
  }));

test("edit survives a Ctrl-C that the editor handles, and drops an added byte order mark", () =>
  withLocalServer(async (server) => {
    await withEnvironment({ VISUAL: "kill -INT $$; echo '\ufeffnew' >" }, () =>
      runKvClient(server, ["edit", "k"]),
    );
    assert.is((await server.kv.get("k"))?.value.toString(), "new");
  }));

test.run();
