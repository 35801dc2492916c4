/** One process at a time uses a data directory, however many start on it at once. */
import { mkdtempSync, readdirSync, rmSync, unlinkSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { DirectoryLock } from "../../../../src/kv/native/process/directory-lock.ts";
import { KvServerError } from "../../../../src/kv/platform/server-error.ts";
import { run } from "../../../support/child-programs.ts";
import { eventually } from "../../../support/eventually.ts";
import { failureOfClass } from "../../../support/failure.ts";

async function inDirectory(body: (directory: string) => Promise<void>): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "sundial-lock-"));
  try {
    await body(directory);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

async function acquire(directory: string): Promise<DirectoryLock> {
  const lock = new DirectoryLock(directory);
  await lock.acquire();
  return lock;
}

/** Leaves the socket of a process that was killed. */
async function leaveStaleSocket(directory: string): Promise<void> {
  const path = join(directory, "lock-0badcafe");
  const script = `require("net").createServer().listen(${JSON.stringify(path)}, () => process.kill(process.pid, "SIGKILL"))`;
  await run([process.execPath, "-e", script]);
}

test("a directory that is taken is refused, with the process id of the owner, until it is given back", () =>
  inDirectory(async (directory) => {
    const first = await acquire(directory);
    const error = await failureOfClass(KvServerError, acquire(directory));
    assert.is(error.code, "IN_USE");
    assert.is(
      error.message,
      `${directory} is in use by the server with process id ${process.pid}; stop that server, or use another --data-dir`,
    );
    await first.release();
    assert.equal(readdirSync(directory), []);
    await (await acquire(directory)).release();
  }));

test("what a killed owner left behind is removed", () =>
  inDirectory(async (directory) => {
    await leaveStaleSocket(directory);
    assert.equal(readdirSync(directory), ["lock-0badcafe"]);
    const lock = await acquire(directory);
    assert.is(readdirSync(directory).length, 1);
    assert.not(readdirSync(directory).includes("lock-0badcafe"));
    await lock.release();
  }));

test("of many that want a directory at once, one gets it, also where its last owner was killed", async () => {
  for (let round = 0; round < 10; round++) {
    await inDirectory(async (directory) => {
      await leaveStaleSocket(directory);
      const locks = Array.from({ length: 6 }, () => new DirectoryLock(directory));
      const outcomes = await Promise.allSettled(locks.map((lock) => lock.acquire()));
      const winners = outcomes.filter((outcome) => outcome.status === "fulfilled");
      assert.is(winners.length, 1);
      for (const outcome of outcomes) {
        if (outcome.status === "rejected") assert.is(outcome.reason.code, "IN_USE");
      }
      for (const lock of locks) await lock.release();
    });
  }
});

test("an owner that was stopped, and says nothing, is an owner all the same", () =>
  inDirectory(async (directory) => {
    const mute = createServer().listen(join(directory, "lock-00000001"));
    const error = await failureOfClass(KvServerError, acquire(directory));
    assert.match(error.message, /in use by the server with process id unknown \(it does not answer\);/);
    await new Promise((resolve) => mute.close(resolve));
  }));

test("other files in the directory are left alone", () =>
  inDirectory(async (directory) => {
    await run(["touch", join(directory, "lock-me"), join(directory, "locks")]);
    await (await acquire(directory)).release();
    assert.equal(readdirSync(directory).sort(), ["lock-me", "locks"]);
  }));

/** The sockets of those who have the directory, or want it. */
const socketsIn = (directory: string): string[] =>
  readdirSync(directory).filter((name) => name.startsWith("lock-"));

function removeSockets(directory: string): void {
  for (const name of socketsIn(directory)) unlinkSync(join(directory, name));
}

const never = (error: KvServerError): void => {
  throw error;
};

test("whoever takes the directory after its lock was removed ends the time of the one before, who is told", () =>
  inDirectory(async (directory) => {
    const first = await acquire(directory);
    const told: KvServerError[] = [];
    first.take((error) => told.push(error));
    first.requireHeld();
    removeSockets(directory);
    const second = await acquire(directory);
    first.requireHeld();
    second.take(never);
    second.requireHeld();
    const thrown = await failureOfClass(KvServerError, (async () => first.requireHeld())());
    const heard = await eventually("the first one is told", () => told[0]);
    for (const error of [thrown, heard]) {
      assert.is(error.code, "IN_USE");
      assert.match(error.message, `process ${process.pid} on `);
      assert.match(error.message, ` has begun to use ${directory}: this server is stopping`);
    }
    await first.release();
    second.requireHeld();
    await second.release();
  }));

test("a lock that somebody removed is made anew, so that nobody else gets the directory", () =>
  inDirectory(async (directory) => {
    const lock = await acquire(directory);
    lock.take(never);
    removeSockets(directory);
    await eventually("there is a lock again", () => socketsIn(directory).length === 1 || undefined);
    assert.is((await failureOfClass(KvServerError, acquire(directory))).code, "IN_USE");
    lock.requireHeld();
    await lock.release();
    assert.equal(socketsIn(directory), []);
  }));

test("a path that no socket can have is refused before anything is made", () => {
  const longest = `/${"d".repeat(92)}`;
  assert.instance(new DirectoryLock(longest), DirectoryLock);
  assert.throws(
    () => new DirectoryLock(`${longest}d`),
    (error: unknown) =>
      error instanceof KvServerError &&
      error.code === "USAGE" &&
      error.message.includes("is too long: the limit is 93 bytes"),
  );
});

test.run();
