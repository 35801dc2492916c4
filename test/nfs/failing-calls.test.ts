/** Exports whose file system fails some of the server's calls. */
import { promises, statSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { memfs } from "memfs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { O_PATH } from "../../src/nfs/adapter/identities.ts";
import type { Path, PromisesFs } from "../../src/nfs/adapter/promises-fs.ts";
import { NFSPROC3_GETATTR, TimeHow } from "../../src/nfs/gen/nfs.ts";
import { fileError, fromPromises } from "../../src/nfs/index.ts";
import { RpcAcceptedError } from "../../src/oncrpc/index.ts";
import { voidCodec } from "../../src/xdr/index.ts";
import { failureOfClass } from "../support/failure.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { warningsOf } from "../support/with-mocks.ts";
import { resok, sattr, statusOf, withNfs } from "./support.ts";

const failing = (code: Parameters<typeof fileError>[0]) => () => Promise.reject(fileError(code));

test("an export whose statfs fails can still be written", async () => {
  const files = await fromPromises({ ...promises, statfs: failing("EIO") }, scratchDirectory());
  await withNfs(files, {}, async (as) => {
    const file = await as(0).file(await as(0).root(), "file", "", 0o606);
    const nfs = as(2000);
    assert.is(await statusOf(nfs.put(file, "text")), "OK");
    assert.is(await nfs.text(file), "text");
  });
});

test("FSSTAT reports the root's capacity for a file that statfs cannot reach", async () => {
  const statfs = async (path: Path) => {
    if (String(path).endsWith("/hidden")) throw fileError("EACCES");
    return { type: 0, bsize: 512, blocks: 10, bavail: 4, bfree: 4, files: 9, ffree: 3 };
  };
  await withNfs(await fromPromises({ ...promises, statfs }, scratchDirectory()), {}, async (as) => {
    const nfs = as(0);
    const { tbytes, abytes } = await resok(nfs.fsstat(await nfs.file(await nfs.root(), "hidden")));
    assert.equal([tbytes, abytes], [5120n, 2048n]);
  });
});

test("a virtual file system is served from a path that this machine lacks", async () => {
  const directory = scratchDirectory();
  const root = join(scratchDirectory(), "virtual");
  await promises.writeFile(join(directory, "hello"), "text");
  const real = (path: Path): string => String(path).replace(root, directory);
  const fs: PromisesFs = {
    ...promises,
    realpath: async () => root,
    access: (path, mode) => promises.access(real(path), mode),
    lstat: (path, options) => promises.lstat(real(path), options),
    open: (path, flags, mode) => promises.open(real(path), flags, mode),
  };
  await withNfs(await fromPromises(fs, root), {}, async (as) => {
    assert.is(await as(0).text(await as(0).at("hello")), "text");
  });
});

test("a change succeeds on a file system without birth times and O_PATH, even if lstat fails afterwards", async () => {
  const directory = scratchDirectory();
  const path = join(directory, "file");
  await promises.writeFile(path, "", { mode: 0o644 });
  let hasChanged = false;
  const fs: PromisesFs = {
    ...promises,
    async lstat(path, options) {
      if (hasChanged) throw fileError("EIO");
      const stats = await promises.lstat(path, options);
      return Object.assign(stats, { birthtimeNs: 0n, birthtimeMs: 0n });
    },
    open: (path, flags, mode) => (flags & O_PATH ? failing("EINVAL")() : promises.open(path, flags, mode)),
    async chmod(path, mode) {
      await promises.chmod(path, mode);
      hasChanged = true;
    },
  };
  await withNfs(await fromPromises(fs, directory, { sync: false }), {}, async (as) => {
    const change = { object: await as(0).at("file"), newAttributes: sattr({ mode: 0o600 }), guard: null };
    assert.is(await statusOf(as(0).setattr(change)), "OK");
  });
  assert.is(statSync(path).mode & 0o777, 0o600);
});

test("a server that may not set a file's times can touch it only on Linux, and cannot set other times", async () => {
  const directory = scratchDirectory();
  await withNfs(await fromPromises({ ...promises, lutimes: failing("EPERM") }, directory), {}, async (as) => {
    const nfs = as(0);
    const object = await nfs.file(await nfs.root(), "file");
    const path = join(directory, "file");
    utimesSync(path, 1, 1);
    const setTimes = (time: ReturnType<typeof sattr>["mtime"]) =>
      statusOf(nfs.setattr({ object, newAttributes: sattr({ atime: time, mtime: time }), guard: null }));
    assert.is(
      await setTimes({ setIt: TimeHow.SET_TO_CLIENT_TIME, time: { seconds: 5, nseconds: 0 } }),
      "PERM",
    );
    const outcome = [await setTimes({ setIt: TimeHow.SET_TO_SERVER_TIME }), statSync(path).mtimeMs > 5_000];
    assert.equal(outcome, process.platform === "linux" ? ["OK", true] : ["PERM", false]);
  });
});

test("without onError, an unexpected error is a process warning, and a malformed call is not", async () => {
  const files = await fromPromises(memfs().fs.promises, "/");
  const lookup = () => Promise.reject(new Error("a bug"));
  const warnings = await warningsOf(() =>
    withNfs({ ...files, lookup }, {}, async (as) => {
      const nfs = as(0);
      const malformed = nfs.connection.call({ ...NFSPROC3_GETATTR, args: voidCodec }, undefined);
      assert.is((await failureOfClass(RpcAcceptedError, malformed)).code, "GARBAGE_ARGS");
      assert.is(await statusOf(nfs.lookup({ dir: await nfs.root(), name: "file" })), "IO");
    }),
  );
  assert.equal(warnings, ["Error: a bug"]);
});

test.run();
