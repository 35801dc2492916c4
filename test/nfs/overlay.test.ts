import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { errnoOf } from "../../src/base/system-error.ts";
import { blockingFs, type FileInfo, type FileSystem, fromPromises } from "../../src/nfs/index.ts";
import { enterNamespaces } from "../support/namespaces.ts";
import { testThatNeeds } from "../support/needs.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

const MOUNT = `mount -t tmpfs tmpfs "$0" && cd "$0" && mkdir -p lower/d upper work both && echo old >lower/d/f &&
  for i in 0 1 2; do touch lower/a$i && chmod 4755 lower/a$i && ln lower/a$i lower/b$i; done &&
  mkdir -p lower/e/inner && touch lower/e/inner/mode lower/e/inner/linked && ln -s nowhere lower/e/inner/moved && sleep 0.05 &&
  mount -t overlay -o index=off,lowerdir=lower,upperdir=upper,workdir=work overlay both`;
const NO_NAMESPACES = enterNamespaces();
const TOP = scratchDirectory();
const LACK =
  NO_NAMESPACES ??
  (spawnSync("sh", ["-c", MOUNT, TOP]).status === 0 ? undefined : "overlayfs cannot be mounted");

function shell(script: string): void {
  execFileSync("sh", ["-ec", script], { cwd: TOP });
}

async function fileAt(files: FileSystem, path: string): Promise<FileInfo> {
  let file = await files.root();
  for (const name of path.split("/")) file = await files.lookup(file, name);
  return file;
}

testThatNeeds(
  LACK,
  "in a container, a file of the image keeps its handle when it is first written",
  async () => {
    const files = await fromPromises(blockingFs, join(TOP, "both"));
    const directory = await files.lookup(await files.root(), "d");
    const file = await files.lookup(directory, "f");
    await files.writer!.write(file, 0, Buffer.from("new"), false);
    for (const { handle } of [directory, file]) assert.equal((await files.find(handle)).handle, handle);
  },
);

testThatNeeds(LACK, "handles survive every other operation that copies a file from the image", async () => {
  const files = await fromPromises(blockingFs, join(TOP, "both"));
  const outer = await files.lookup(await files.root(), "e");
  const inner = await files.lookup(outer, "inner");
  const mode = await files.lookup(inner, "mode");
  const linked = await files.lookup(inner, "linked");
  const moved = await files.lookup(inner, "moved");
  writeFileSync(join(TOP, "both/e/inner/by-another-process"), "");
  await files.writer!.change(mode, { mode: 0o600 });
  await files.writer!.link!(linked, outer, "link");
  await files.writer!.rename(inner, "moved", outer, "moved");
  for (const { handle } of [outer, inner, mode, linked, moved])
    assert.equal((await files.find(handle)).handle, handle);
});

testThatNeeds(LACK, "a change never reaches only another hard link of a file from the image", async () => {
  const files = await fromPromises(blockingFs, join(TOP, "both"));
  const root = await files.root();
  const changes = [
    (file: FileInfo) => files.writer!.change(file, { mode: 0o600 }),
    (file: FileInfo) => files.writer!.change(file, { mtimeNs: 0n }),
    (file: FileInfo) => files.writer!.link!(file, root, "new"),
  ];
  for (const [i, change] of changes.entries()) {
    const { handle } = await files.lookup(root, `a${i}`);
    const before = await files.lookup(root, `b${i}`);
    assert.is(await change(await files.find(handle)).catch(errnoOf), "ESTALE");
    assert.not(existsSync(join(TOP, "both/new")));
    // The second attempt copies the intended name, and the third changes the copy.
    assert.is(await change(await files.lookup(root, `a${i}`)).catch(errnoOf), "ESTALE");
    await change(await files.lookup(root, `a${i}`));
    const after = await files.lookup(root, `b${i}`);
    assert.equal([after.mode, after.mtimeNs], [before.mode, before.mtimeNs]);
  }
  await files.writer!.change(await files.lookup(root, "new"), { mode: 0o640 });
  assert.is(statSync(join(TOP, "both/a2")).mode & 0o7777, 0o640);
});

testThatNeeds(LACK, "a handle becomes valid when a submount returns after a restart", async () => {
  shell("mkdir -p export/point source; touch source/file; mount --bind source export/point");
  const earlier = await fromPromises(blockingFs, join(TOP, "export"));
  const { handle } = await earlier.lookup(await earlier.lookup(await earlier.root(), "point"), "file");
  shell("umount export/point");
  const files = await fromPromises(blockingFs, join(TOP, "export"));
  assert.is(await files.find(handle).catch(errnoOf), "ESTALE");
  shell("mount --bind source export/point");
  assert.equal((await files.find(handle)).handle, handle);
});

testThatNeeds(LACK, "a handle keeps to its own mount of a file, across renames and restarts", async () => {
  shell("mkdir binds; cd binds; mkdir -p data 'in/é view' snap; touch data/f single; ln data/f snap/f");
  const files = await fromPromises(blockingFs, join(TOP, "binds"));
  const writable = await fileAt(files, "data/f");
  shell(`cd binds; mount --bind -o ro data 'in/é view'; mount --bind -o ro snap snap
    mount --bind -o ro data/f single`);
  const aliases: FileInfo[] = [];
  for (const path of ["in/é view/f", "snap/f", "single"]) aliases.push(await fileAt(files, path));
  shell("mv binds/in binds/moved");
  for (const server of [files, await fromPromises(blockingFs, join(TOP, "binds"))]) {
    const write = async ({ handle }: FileInfo): Promise<unknown> =>
      server.writer!.write(await server.find(handle), 0, Buffer.from("new"), false);
    await write(writable);
    assert.equal((await fileAt(server, "data/f")).handle, writable.handle);
    for (const alias of aliases) {
      assert.is(await write(alias).catch(errnoOf), "EROFS");
      assert.is(alias.id, writable.id);
    }
  }
});

testThatNeeds(LACK, "each mount of a directory has its own submounts and their capacity", async () => {
  shell(`mkdir twice; cd twice; mkdir -p a/sub b; mount --bind --make-private a b
    mount -t tmpfs -o size=1m tmpfs a/sub`);
  const files = await fromPromises(blockingFs, join(TOP, "twice"));
  const { handle } = await fileAt(files, "a");
  const covered = await fileAt(files, "b/sub");
  const submount = await files.lookup(await files.find(handle), "sub");
  assert.is.not(submount.id, covered.id);
  assert.is((await files.space!(submount)).bytes, 1024 * 1024);
});

test.after(() => void spawnSync("umount", ["-Rl", TOP]));
test.run();
