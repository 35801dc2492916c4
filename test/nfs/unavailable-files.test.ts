/** Exports that contain files which the server cannot examine, open or change. */
import { chmodSync, constants, mkdirSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { WRITE } from "../../src/nfs/checks.ts";
import { ACCESS3_MODIFY } from "../../src/nfs/gen/nfs.ts";
import {
  blockingFs,
  type FileSystem,
  fileError,
  fromPromises,
  type PromisesFs,
} from "../../src/nfs/index.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { sattr, statusOf, withNfs } from "./support.ts";

test("an entry that cannot be examined is listed, and does not affect other handles", async () => {
  const directory = scratchDirectory();
  for (const path of ["bad", "good/inner"]) mkdirSync(join(directory, path), { recursive: true });
  const earlier = await fromPromises(blockingFs, directory);
  const root = await earlier.root();
  const bad = await earlier.lookup(root, "bad");
  const inner = await earlier.lookup(await earlier.lookup(root, "good"), "inner");
  let isBroken = true;
  const lstat: PromisesFs["lstat"] = async (path, options) => {
    if (isBroken && basename(String(path)) === "bad") throw fileError("EIO");
    return blockingFs.lstat(path, options);
  };
  await withNfs(await fromPromises({ ...blockingFs, lstat }, directory), {}, async (as) => {
    const nfs = as(0);
    assert.is(await statusOf(nfs.getattr(inner.handle)), "OK");
    assert.equal(await nfs.names(root.handle), ["bad", "good"]);
    for await (const { name, nameHandle, nameAttributes } of nfs.entries(root.handle))
      assert.is(nameHandle === null && nameAttributes === null, name === "bad");
    assert.is(await statusOf(nfs.getattr(bad.handle)), "IO");
    isBroken = false;
    assert.is(await statusOf(nfs.getattr(bad.handle)), "OK");
  });
});

test("chmod succeeds on a file that another process has leased", async () => {
  const directory = scratchDirectory();
  writeFileSync(join(directory, "leased"), "");
  const open: PromisesFs["open"] = async (path, flags, mode) => {
    if (basename(String(path)) === "leased" && flags & constants.O_NONBLOCK) throw fileError("EAGAIN");
    return blockingFs.open(path, flags, mode);
  };
  await withNfs(await fromPromises({ ...blockingFs, open }, directory), {}, async (as) => {
    const nfs = as(0);
    const change = { object: await nfs.at("leased"), newAttributes: sattr({ mode: 0o600 }), guard: null };
    assert.is(await statusOf(nfs.setattr(change)), "OK");
  });
});

test("a read-only export does not probe for write permission, which makes overlayfs copy a directory", async () => {
  const directory = scratchDirectory();
  chmodSync(directory, 0o777);
  let probed = 0;
  const files: FileSystem = {
    ...(await fromPromises(blockingFs, directory, { readOnly: true })),
    async permits(_file, _user, rights) {
      probed |= rights;
      return true;
    },
  };
  await withNfs(files, {}, async (as) => {
    const nfs = as(54_321);
    assert.not.ok(await nfs.isGranted(await nfs.root(), ACCESS3_MODIFY));
    assert.is(probed & WRITE, 0);
  });
});

test.run();
