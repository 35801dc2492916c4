/** The file operations of the directory's process, on a simulated mount table. */
import fs from "node:fs";
import { join } from "node:path";
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { escapeMountPoint } from "../../src/nfs/kernel-state.ts";
import { localFileSystem } from "../../src/nfs/process/local-fs.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { withMocks } from "../support/with-mocks.ts";
import { type NfsCaller, resok, sattr, withNfs } from "./support.ts";

/** @param types  the type of the file system that is mounted at each path, relative to the export */
function withMounts(
  types: Record<string, string>,
  body: (nfs: NfsCaller, directory: string, blockingPaths: readonly string[]) => Promise<void>,
): Promise<void> {
  const path = fs.realpathSync(scratchDirectory());
  const table = Object.entries(types)
    .map(([point, type]) => `1 1 0:1 / ${escapeMountPoint(join(path, point))} rw - ${type} none rw\n`)
    .join("");
  const { readFileSync, lstatSync } = fs;
  const blockingPaths: string[] = [];
  const install = (): void => {
    mock.method(fs, "readFileSync", (...args: Parameters<typeof readFileSync>) =>
      args[0] === "/proc/self/mountinfo" ? table : readFileSync(...args),
    );
    mock.method(fs, "lstatSync", (...args: Parameters<typeof lstatSync>) => {
      // The server names a file through the descriptor of its directory.
      blockingPaths.push(String(args[0]).replace(/^\/proc\/self\/fd\/\d+/, (link) => fs.readlinkSync(link)));
      return lstatSync(...args);
    });
  };
  return withMocks(install, async () => {
    const files = await localFileSystem({ path, readOnly: false, sync: false, aclGrants: true });
    await withNfs(files, {}, (as) => body(as(0), path, blockingPaths));
  });
}

for (const type of ["ext4", "tmpfs", "overlay", "fuse"])
  test(`files and links on ${type} can be written and read`, () =>
    withMounts({ ".": type }, async (nfs, directory) => {
      const root = await nfs.root();
      const file = await nfs.file(root, "file", "some text");
      await nfs.put(file, "more", 5n);
      await nfs.setattr({ object: file, newAttributes: sattr({ size: 8n }), guard: null });
      assert.is(fs.readFileSync(join(directory, "file"), "utf8"), "some mor");
      assert.is(await nfs.text(file, 2n), "me mor");
      fs.symlinkSync("file", join(directory, "link"));
      assert.is((await resok(nfs.readlink(await nfs.at("link")))).data, "file");
    }));

test("the main thread does not access a FUSE mount inside a local disk", () =>
  withMounts({ remote: "fuse", ".": "ext4" }, async (nfs, directory, blockingPaths) => {
    const root = await nfs.root();
    await nfs.file(root, "near");
    await nfs.file(await nfs.directory(root, "remote"), "far");
    assert.ok(blockingPaths.includes(join(directory, "near")));
    assert.not(blockingPaths.some((path) => path.startsWith(join(directory, "remote"))));
  }));

test.run();
