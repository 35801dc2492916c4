/** How the server reports free space, modes and a shortage of resources. */
import { memfs } from "memfs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fileError, fromPromises } from "../../src/nfs/index.ts";
import { resok, statusOf, withNfs } from "./support.ts";

test("reserved space is free but not available", async () => {
  const statfs = async () => ({ type: 0, bsize: 10, blocks: 9, bfree: 5, bavail: 3, files: 0, ffree: 0 });
  await withNfs(await fromPromises({ ...memfs().fs.promises, statfs }, "/"), {}, async (as) => {
    const nfs = as(0);
    const { fbytes, abytes } = await resok(nfs.fsstat(await nfs.root()));
    assert.equal([fbytes, abytes], [50n, 30n]);
  });
});

test("a symbolic link on memfs has mode 0777", async () => {
  const { fs } = memfs();
  fs.symlinkSync("target", "/link");
  const files = await fromPromises(fs.promises, "/");
  assert.is((await files.lookup(await files.root(), "link")).mode, 0o777);
});

test("the client retries if the server has run out of file descriptors", async () => {
  const files = await fromPromises(memfs().fs.promises, "/");
  const space = (): Promise<never> => Promise.reject(fileError("EMFILE"));
  await withNfs({ ...files, space }, {}, async (as) => {
    const nfs = as(0);
    assert.is(await statusOf(nfs.fsstat(await nfs.root())), "JUKEBOX");
  });
});

test.run();
