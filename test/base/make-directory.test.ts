import { readdirSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { makeDirectory } from "../../src/base/make-directory.ts";
import { lackOfLinux, testThatNeeds } from "../support/needs.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

test("makeDirectory creates missing parents with the same mode, and returns the topmost", () => {
  const root = scratchDirectory();
  assert.is(makeDirectory(join(root, "a/b/c"), 0o700), join(root, "a"));
  for (const path of ["a", "a/b", "a/b/c"]) assert.is(statSync(join(root, path)).mode & 0o777, 0o700);
  assert.is(makeDirectory(join(root, "a/b/d")), join(root, "a/b/d"));
  assert.is(makeDirectory(join(root, "a/b/d")), undefined);
  assert.is(makeDirectory("."), undefined);
});

test("makeDirectory fails, and makes nothing, where a file or a link to nothing is in the way", () => {
  const root = scratchDirectory();
  writeFileSync(join(root, "file"), "");
  symlinkSync("none", join(root, "link"));
  assert.throws(() => makeDirectory(join(root, "file")), /EEXIST/);
  assert.throws(() => makeDirectory(join(root, "file/a/b")), /ENOTDIR/);
  assert.throws(() => makeDirectory(join(root, "link/a")), /EEXIST/);
  assert.equal(readdirSync(root).sort(), ["file", "link"]);
});

testThatNeeds(lackOfLinux(), "makeDirectory fails, and comes to an end, below /proc", () => {
  assert.throws(() => makeDirectory("/proc/none"), /ENOENT/);
  assert.throws(() => makeDirectory("/proc/none/a/b"), /ENOENT/);
});

test.run();
