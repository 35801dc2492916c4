/** A build or a deployment replaces the exported directory. */
import { mkdirSync, promises, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Mountstat3, MountV3Client } from "../../src/nfs/gen/mount.ts";
import { fromPromises } from "../../src/nfs/index.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { statusOf, withNfs } from "./support.ts";

function build(path: string, name: string): void {
  mkdirSync(path);
  writeFileSync(join(path, name), name);
}

const REPLACEMENTS: Readonly<Record<string, (path: string, name: string) => void>> = {
  "rm and mkdir": (path, name) => {
    rmSync(path, { recursive: true });
    build(path, name);
  },
  mv: (path, name) => {
    build(`${path}.new`, name);
    renameSync(path, `${path}.before-${name}`);
    renameSync(`${path}.new`, path);
  },
};

for (const [how, replace] of Object.entries(REPLACEMENTS))
  test(`old and new mounts see the new directory after ${how}`, async () => {
    const path = join(scratchDirectory(), "dist");
    build(path, "first");
    await withNfs(await fromPromises(promises, path), {}, async (as) => {
      const nfs = as(0);
      const oldRoot = await nfs.root();
      const oldFile = await nfs.at("first");
      const { fileid } = await nfs.stat(oldRoot);
      for (const name of ["second", "third"]) {
        replace(path, name);
        assert.equal(await nfs.names(oldRoot), [name]);
        assert.is((await nfs.stat(oldRoot)).fileid, fileid);
        assert.is(await nfs.text(await nfs.at(name)), name);
        assert.is(await statusOf(nfs.getattr(oldFile)), "STALE");
      }
      const file = await nfs.file(oldRoot, "written", "text");
      const restarted = await fromPromises(promises, path);
      assert.is((await restarted.find(file)).size, 4);
    });
  });

test("a missing directory is reported, and a link in its place is not followed", async () => {
  const parent = scratchDirectory();
  const path = join(parent, "dist");
  build(path, "first");
  await withNfs(await fromPromises(promises, path), {}, async (as) => {
    const nfs = as(0);
    const root = await nfs.root();
    for (const change of [() => rmSync(path, { recursive: true }), () => symlinkSync(parent, path)]) {
      change();
      assert.is((await new MountV3Client(nfs.connection).mnt("/")).fhsStatus, Mountstat3.MNT3ERR_NOENT);
      assert.is(await statusOf(nfs.getattr(root)), "STALE");
    }
    rmSync(path);
    build(path, "second");
    assert.equal(await nfs.names(root), ["second"]);
  });
});

test("no directory shares its inode number with the root of an existing mount", async () => {
  const path = join(scratchDirectory(), "dist");
  build(path, "first");
  await withNfs(await fromPromises(promises, path), {}, async (as) => {
    const nfs = as(0);
    const oldRoot = await nfs.root();
    renameSync(path, `${path}.old`);
    build(path, "second");
    renameSync(`${path}.old`, join(path, "assets"));
    assert.is.not((await nfs.stat(await nfs.at("assets"))).fileid, (await nfs.stat(oldRoot)).fileid);
    assert.is(await nfs.text(await nfs.at("assets/first")), "first");
  });
});

test.run();
