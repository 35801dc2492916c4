/** A local program replaces a file or directory with a symbolic link, after the server has verified its path. */
import fs from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { blockingFs, type FileInfo, type FileSystem, fromPromises } from "../../src/nfs/index.ts";
import { localFileSystem } from "../../src/nfs/process/local-fs.ts";
import { testThatNeeds } from "../support/needs.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

const lack = process.platform === "linux" ? undefined : "only Linux has /proc/self/fd";

const EXPORTS: Readonly<Record<string, (path: string) => Promise<FileSystem>>> = {
  serveDirectory: (path) => localFileSystem({ path, readOnly: false, sync: false, aclGrants: true }),
  "fs.promises": (path) => fromPromises(fs.promises, path, { sync: false }),
  blockingFs: (path) => fromPromises(blockingFs, path, { sync: false }),
};

interface Found {
  readonly files: FileSystem;
  readonly root: FileInfo;
  /** The directory `top/dir`, and its entries `file` and `link`. */
  readonly dir: FileInfo;
  readonly file: FileInfo;
  readonly link: FileInfo;
}

const CHANGES: Readonly<Record<string, (found: Found) => Promise<unknown>>> = {
  create: ({ files, dir }) => files.writer!.create(dir, "new", { type: "file", mode: 0o644 }),
  mkdir: ({ files, dir }) => files.writer!.create(dir, "new", { type: "directory", mode: 0o755 }),
  symlink: ({ files, dir }) => files.writer!.create(dir, "new", { type: "symlink", target: "file" }),
  chmod: ({ files, file }) => files.writer!.change(file, { mode: 0o666 }),
  chown: ({ files, file }) => files.writer!.change(file, { uid: file.uid }),
  utimes: ({ files, file }) => files.writer!.change(file, { mtimeNs: 0n }),
  remove: ({ files, dir, file }) => files.writer!.remove(dir, "file", file),
  rename: ({ files, dir, root }) => files.writer!.rename(dir, "file", root, "moved"),
  link: ({ files, file, root }) => files.writer!.link!(file, root, "linked"),
};
const READS: typeof CHANGES = {
  lookup: ({ files, dir }) => files.lookup(dir, "file"),
  readlink: ({ files, link }) => files.readlink!(link),
};

function newTree(): string {
  const path = fs.realpathSync(scratchDirectory());
  fs.mkdirSync(join(path, "top/dir"), { recursive: true });
  fs.writeFileSync(join(path, "top/dir/file"), "text", { mode: 0o600 });
  fs.symlinkSync("file", join(path, "top/dir/link"));
  return path;
}

function stateOf(tree: string): unknown {
  const { mode, nlink, mtimeMs, ctimeMs } =
    fs.statSync(join(tree, "top/dir/file"), { throwIfNoEntry: false }) ?? {};
  return { names: fs.readdirSync(join(tree, "top/dir")), mode, nlink, mtimeMs, ctimeMs };
}

/** Returns the operations that reach another tree, after `swapped` has become a link to the same place in that tree. */
async function escapes(
  open: (path: string) => Promise<FileSystem>,
  swapped: string,
  operations: typeof CHANGES,
): Promise<string[]> {
  const escaped: string[] = [];
  for (const [name, operation] of Object.entries(operations)) {
    const inside = newTree();
    const outside = newTree();
    const before = JSON.stringify(stateOf(outside));
    const files = await open(inside);
    const root = await files.root();
    const dir = await files.lookup(await files.lookup(root, "top"), "dir");
    const found = {
      files,
      root,
      dir,
      file: await files.lookup(dir, "file"),
      link: await files.lookup(dir, "link"),
    };
    fs.renameSync(join(inside, swapped), join(inside, "old"));
    fs.symlinkSync(join(outside, swapped), join(inside, swapped));
    const hasSucceeded = await operation(found).then(
      () => true,
      () => false,
    );
    if (JSON.stringify(stateOf(outside)) !== before || (hasSucceeded && name in READS)) escaped.push(name);
  }
  return escaped;
}

for (const [kind, open] of Object.entries(EXPORTS)) {
  for (const swapped of ["top", "top/dir"])
    testThatNeeds(lack, `${kind}: no operation follows a link in place of ${swapped}`, async () => {
      assert.equal(await escapes(open, swapped, { ...CHANGES, ...READS }), []);
    });

  testThatNeeds(lack, `${kind}: no change follows a link in place of a file`, async () => {
    assert.equal(await escapes(open, "top/dir/file", CHANGES), []);
  });
}

test.run();
