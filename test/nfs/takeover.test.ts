/** How `mountNfs` treats a mount that was left behind. The mount table and the system's commands are simulated. */
import childProcess from "node:child_process";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { mock } from "node:test";
import { memfs } from "memfs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { errnoOf } from "../../src/base/system-error.ts";
import { fromPromises, mountNfs, type NfsMount, type NfsMountOptions } from "../../src/nfs/index.ts";
import { eventually } from "../support/eventually.ts";
import { freePorts } from "../support/free-ports.ts";
import { testThatNeeds } from "../support/needs.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

const STALE = "stat: Stale file handle";

/** @param failures  the error messages of the programs that fail */
async function takeOver(
  flags: string,
  failures: Record<string, string> = {},
  whileMounted?: () => Promise<unknown>,
  options?: NfsMountOptions,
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
    const mount = await mountNfs(files, directory, options);
    const result = { ...mount, programs: [...programs] };
    await whileMounted?.();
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

test("squash reaches the server even if the options inherit it", async () => {
  const error = await takeOver("rw", {}, undefined, Object.create({ squash: "everyone" })).catch(String);
  assert.match(String(error), /squash must be/);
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

test("a signal is raised again after unmounting if the only other listener is that of signal-exit", async () => {
  const emitter = Symbol.for("signal-exit emitter");
  const listeners = process.listeners("SIGTERM");
  process.removeAllListeners("SIGTERM").once("SIGTERM", () => {});
  Reflect.set(globalThis, emitter, { count: 1 });
  try {
    await takeOver("rw", {}, () => {
      const kill = mock.method(process, "kill", () => true);
      process.emit("SIGTERM", "SIGTERM");
      return eventually("the signal is raised", () => kill.mock.calls[0]);
    });
  } finally {
    Reflect.deleteProperty(globalThis, emitter);
    for (const listener of listeners) process.on("SIGTERM", listener);
  }
});

testThatNeeds(
  process.platform === "linux" ? undefined : "requires Linux",
  "a mount cannot hide its own export",
  async () => {
    const parent = scratchDirectory();
    const exported = fs.mkdtempSync(join(parent, "export"));
    const files = await fromPromises(fs.promises, exported);
    for (const path of [exported, parent]) assert.is(await mountNfs(files, path).catch(errnoOf), "EINVAL");
  },
);

test("a program that exits without closing its mount unmounts it", async () => {
  const others = process.listeners("exit");
  const commands: string[][] = [];
  const { directory } = await takeOver("rw", {}, async () => {
    mock.method(childProcess, "spawnSync", (file: string, args: string[]) => commands.push([file, ...args]));
    syncBuiltinESMExports();
    process.listeners("exit").findLast((listener) => !others.includes(listener))!(0);
  });
  assert.equal(commands, [["umount", "-lci", directory]]);
});

test.run();
