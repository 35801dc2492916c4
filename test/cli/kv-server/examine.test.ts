import { execFileSync } from "node:child_process";
import { closeSync, openSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_SERVER, start } from "../../support/child-programs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { until } from "../../support/until.ts";

test("an interrupted --salvage fails, and leaves neither a backup nor its temporary copy", async () => {
  const [dataDir, output] = [scratchDirectory(), scratchDirectory()];
  // Copying a named pipe blocks until it has a writer, so the program cannot finish before the signal.
  const store = join(dataDir, "store.mdb");
  execFileSync("mkfifo", [store]);
  const program = start([
    process.execPath,
    KV_SERVER,
    `--data-dir=${dataDir}`,
    `--salvage=${join(output, "backup")}`,
  ]);
  await until(() => readdirSync(output).length > 0, "the temporary directory exists");
  program.process.kill("SIGINT");
  await until(() => readdirSync(output).length === 0, "the temporary directory is removed");
  const writer = openSync(store, "r+");
  const { code, stderr } = await program.ended;
  closeSync(writer);
  assert.equal([code, stderr, readdirSync(output)], [1, "kv_server: interrupted by SIGINT\n", []]);
});

test.run();
