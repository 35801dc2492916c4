import { test } from "uvu";
import * as assert from "uvu/assert";
import { connectionsWithin, openFilesLimit } from "../../../src/kv/front/open-files.ts";

/** Of clients and of servers, where 4096 and 256 are wanted. */
function within(openFiles: number, dataFiles: number = 64, connectionsLimit: number = 4096): number[] {
  const allowed = connectionsWithin(openFiles, connectionsLimit, dataFiles);
  return [allowed.connectionsLimit, allowed.guestsLimit];
}

test("with many files allowed, there are as many connections as were asked for", () => {
  assert.equal(within(524_288), [4096, 256]);
});

test("with few, enough are left for the log and the other servers", () => {
  assert.equal(within(4096), [4096 - 96 - 64 - 256, 256]);
  assert.equal(within(1024), [1024 - 96 - 64 - 128, 128]);
  assert.equal(within(1024, 64, 100), [100, 128]);
  // The log alone may want more than there is.
  assert.equal(within(1024, 2 ** 40), [256, 128]);
  assert.equal(within(64), [16, 8]);
});

test("Linux says how many files a process may open; where nobody does, there is no limit to heed", () => {
  if (process.platform === "linux") assert.ok(openFilesLimit() < 2 ** 32);
  assert.is(openFilesLimit("/nowhere"), Number.MAX_SAFE_INTEGER);
});

test.run();
