/** How `mountNfs` treats a mount that was left behind. The mount table and the system's commands are simulated. */
import childProcess from "node:child_process";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { mock } from "node:test";
import { memfs } from "memfs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fromPromises, mountNfs, type NfsMount } from "../../src/nfs/index.ts";
import { freePorts } from "../support/free-ports.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

const STALE = "stat: Stale file handle";

/** @param failures  the error messages of the programs that fail */
async function takeOver(
  flags: string,
  failures: Record<string, string> = {},
): Promise<NfsMount & { programs: string[] }> {
  const directory = fs.realpathSync(scratchDirectory());
  const files = await fromPromises(memfs().fs.promises, "/");
  const table = `127.0.0.1:/ ${directory.replaceAll(" ", "\\040")} nfs ${flags},port=${await freePorts(1)} 0 0\n`;
  const programs: string[] = [];
  mock.method(fs, "existsSync", () => true);
  mock.method(fs, "readFileSync", () => table);
  mock.method(
    childProcess,
    "execFile",
    (file: string, args: string[], _options: object, done: (...results: unknown[]) => void) => {
      const program = file === "env" ? args[1]! : file;
      programs.push(program);
      done(program in failures ? new Error("failed") : null, "", failures[program]);
    },
  );
  syncBuiltinESMExports();
  try {
    const mount = await mountNfs(files, directory);
    const result = { ...mount, programs: [...programs] };
    await mount.close();
    return result;
  } finally {
    mock.restoreAll();
    syncBuiltinESMExports();
  }
}

test("a working mount is reused", async () => {
  assert.equal((await takeOver("rw")).programs, ["stat"]);
});

test("a mount of another export, or a read-only mount of a writable export, is replaced", async () => {
  assert.equal((await takeOver("rw", { stat: STALE })).programs, ["stat", "umount", "mount"]);
  assert.equal((await takeOver("ro")).programs, ["umount", "mount"]);
});

test("a mount that cannot be replaced is reported, with the commands that replace it", async () => {
  const { failure, command } = await takeOver("rw", { stat: STALE, umount: "must be superuser" });
  assert.match(failure!, /another export.*superuser/);
  assert.match(command, /^umount .* && mount /);
});

test.run();
