import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import fs from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { ServerEvent } from "../../../../src/kv/events/events.ts";
import { realClock } from "../../../../src/kv/front/real-ports.ts";
import { closeDataDirectory, openDataDirectory } from "../../../../src/kv/native/process/data-directory.ts";
import { DiskWatchdog } from "../../../../src/kv/native/process/disk-watchdog.ts";
import { KvServerError } from "../../../../src/kv/platform/server-error.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";

const BTRFS = 0x9123683e;

/** Opens a data directory while `use` runs, and returns the events. `checkLock` runs the lock's periodic check. */
async function withDirectory(
  dataDir: string,
  use?: (checkLock: () => void) => unknown,
): Promise<ServerEvent[]> {
  const events: ServerEvent[] = [];
  const watchdog = new DiskWatchdog(realClock, () => {});
  const options = { id: 1, advertise: "a:1", dataDir, watchdog, onLogSync: () => () => {} };
  const { setInterval } = globalThis;
  let checkLock = (): void => assert.unreachable("the lock is not checked periodically");
  Object.assign(globalThis, {
    setInterval(callback: () => void) {
      checkLock = callback;
      return setInterval(() => {}, 60_000);
    },
  });
  try {
    const opened = await openDataDirectory(
      { ...options, onEvent: (event) => events.push(event) },
      async () => {},
    );
    try {
      await use?.(checkLock);
    } finally {
      await closeDataDirectory(opened);
    }
  } finally {
    Object.assign(globalThis, { setInterval });
    watchdog.stop();
  }
  return events;
}

/** Opens a data directory as if it were on btrfs, with a shell script in the place of chattr. */
async function openOnBtrfs(dataDir: string, chattr: string): Promise<ServerEvent[]> {
  const programs = scratchDirectory();
  writeFileSync(join(programs, "chattr"), `#!/bin/sh\n${chattr}\n`, { mode: 0o755 });
  const { statfs } = fs;
  const { PATH } = process.env;
  Object.assign(fs, { statfs: async (path: string) => ({ ...(await statfs(path)), type: BTRFS }) });
  syncBuiltinESMExports();
  process.env["PATH"] = programs;
  try {
    return await withDirectory(dataDir);
  } finally {
    process.env["PATH"] = PATH;
    Object.assign(fs, { statfs });
    syncBuiltinESMExports();
  }
}

test("on btrfs, copy-on-write is disabled for both directories, and LMDB's lock file is recreated", async () => {
  const dataDir = scratchDirectory();
  const [lockFile, oldLockFile] = [join(dataDir, "store.mdb-lock"), join(scratchDirectory(), "old")];
  const called = join(scratchDirectory(), "arguments");
  await withDirectory(dataDir);
  await fs.link(lockFile, oldLockFile);
  assert.equal(await openOnBtrfs(dataDir, `echo "$@" > "${called}"`), []);
  assert.is(readFileSync(called, "utf8"), `+C ${dataDir} ${join(dataDir, "log")}\n`);
  assert.is.not((await fs.stat(lockFile)).ino, (await fs.stat(oldLockFile)).ino);
  assert.ok(existsSync(lockFile));
});

test("if copy-on-write cannot be disabled, the directory opens with a warning", async () => {
  assert.equal(await openOnBtrfs(scratchDirectory(), "exit 1"), [
    { kind: "unusualDisk", fileSystem: "copyOnWrite", name: "btrfs" },
  ]);
});

test("an idle server fails when its owner file is removed", async () => {
  const dataDir = scratchDirectory();
  const [event, ...others] = await withDirectory(dataDir, (checkLock) => {
    rmSync(join(dataDir, "owner"));
    checkLock();
  });
  assert.ok(event?.kind === "failed" && event.error instanceof KvServerError);
  assert.equal([event.error.code, others], ["IN_USE", []]);
});

test("a directory stays locked if its socket cannot be recreated for a while", async () => {
  const [dataDir, moved] = [scratchDirectory(), join(scratchDirectory(), "moved")];
  const events = await withDirectory(dataDir, async (checkLock) => {
    renameSync(dataDir, moved);
    checkLock();
    assert.is((await failureOfClass(KvServerError, withDirectory(moved))).code, "IN_USE");
    renameSync(moved, dataDir);
  });
  assert.equal(events, []);
});

test.run();
