import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { loadState, saveState } from "../../src/rpcbind/state-file.ts";
import { failureOf } from "../support/failure.ts";
import { lackOfLinux, testThatNeeds } from "../support/needs.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

const ENTRY = {
  prog: 300_000,
  vers: 1,
  netid: "tcp",
  address: "127.0.0.1.35.41",
  owner: { name: "superuser", isProven: true },
};

test("what was saved is loaded, also from a directory that was not there", async () => {
  const path = join(scratchDirectory(), "run/rpcbind.xdr");
  assert.equal(await loadState(path), []);
  await saveState(path, [ENTRY]);
  assert.equal(await loadState(path), [ENTRY]);
});

testThatNeeds(lackOfLinux(), "a file that cannot be written leaves nothing behind", async () => {
  const root = scratchDirectory();
  mkdirSync(join(root, "directory"));
  assert.match(String(await failureOf(saveState(join(root, "directory"), [ENTRY]))), "EISDIR");
  assert.equal(readdirSync(root), ["directory"]);
  assert.match(String(await failureOf(saveState("/proc/none/rpcbind.xdr", [ENTRY]))), "ENOENT");
});

test("an owner is verified after a restart only if it was verified before", async () => {
  const path = join(scratchDirectory(), "rpcbind.xdr");
  for (const isProven of [false, true]) {
    const entries = [
      ENTRY,
      { ...ENTRY, vers: 2, owner: { name: "1000", isProven } },
      { ...ENTRY, vers: 3, owner: { name: "unknown", isProven: false } },
    ];
    await saveState(path, entries);
    assert.equal(await loadState(path), entries);
  }
});

test("a damaged list of unverified owners does not lose the registrations", async () => {
  const path = join(scratchDirectory(), "rpcbind.xdr");
  await saveState(path, [ENTRY]);
  writeFileSync(`${path}.unverified`, "damaged");
  assert.equal(await loadState(path), [ENTRY]);
});

test.run();
