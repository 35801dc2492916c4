/** A slow call delays only its own file, and calls that overlap never reach the wrong file. */
import { memfs } from "memfs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { NFSPROC3_NULL } from "../../src/nfs/gen/nfs.ts";
import { type FileSystem, type FileWriter, fromPromises, type PromisesFs } from "../../src/nfs/index.ts";
import { eventually } from "../support/eventually.ts";
import { type NfsCaller, resok, sattr, statusOf, withNfs } from "./support.ts";

/** Holds back the first call that passes it. */
class Gate {
  private resume: (() => void) | undefined;

  async pass(): Promise<void> {
    if (this.resume === undefined)
      await new Promise<void>((resolve) => {
        this.resume = resolve;
      });
  }

  /** Runs `body` while a call is held back. */
  async whileHeld(body: () => Promise<unknown>): Promise<void> {
    const resume = await eventually("a call is held back", () => this.resume);
    await body().finally(resume);
  }
}

const volume = (): PromisesFs => memfs({ "/a/slow": "text", "/a/junk": "", "/b/other": "other" }).fs.promises;

/** Makes every kind of change to names, next to the slow file and elsewhere. */
async function changeOtherFiles(nfs: NfsCaller, directory: string): Promise<void> {
  const dir = await nfs.at(directory);
  const file = await nfs.file(dir, "new");
  await nfs.directory(dir, "empty");
  await resok(nfs.symlink({ where: { dir, name: "soft" }, attributes: sattr(), data: "new" }));
  for (const change of [
    () => nfs.link({ file, where: { dir, name: "hard" } }),
    () => nfs.rename({ from: { dir, name: "empty" }, to: { dir, name: "moved" } }),
    () => nfs.rmdir({ dir, name: "moved" }),
    () => nfs.remove({ dir, name: "new" }),
  ])
    assert.is(await statusOf(change()), "OK");
  assert.is(await nfs.text(await nfs.at("b/other")), "other");
}

for (const step of ["open", "read", "sync", "unlink"] as const)
  test(`a slow ${step} delays no call for another file`, async () => {
    const fs = volume();
    const gate = new Gate();
    const slowly = async (at: typeof step, path: unknown): Promise<void> => {
      if (at === step && path === "/a/slow") await gate.pass();
    };
    const open: PromisesFs["open"] = async (path, ...args) => {
      await slowly("open", path);
      const file = await fs.open(path, ...args);
      const read = file.read.bind(file);
      file.read = (...range) => slowly("read", path).then(() => read(...range));
      file.sync = () => slowly("sync", path);
      return file;
    };
    const unlink: PromisesFs["unlink"] = (path) => slowly("unlink", path).then(() => fs.unlink(path));
    await withNfs(await fromPromises({ ...fs, open, unlink }, "/"), {}, async (as) => {
      const nfs = as(0);
      const range = { file: await nfs.at("a/slow"), offset: 0n, count: 4 };
      const where = { dir: await nfs.at("a"), name: "slow" };
      const slow =
        step === "unlink" ? nfs.remove(where) : step === "sync" ? nfs.commit(range) : nfs.read(range);
      // A removal is a change of its directory, so other changes to that directory wait for it.
      await gate.whileHeld(() => changeOtherFiles(nfs, step === "unlink" ? "b" : "a"));
      assert.is(await statusOf(slow), "OK");
    });
  });

test("an operation follows its file if the file's directory has been replaced with a link since the lookup", async () => {
  const { fs, vol } = memfs({ "/export/d/f": "inner", "/outside/f": "secret" });
  const files = await fromPromises(fs.promises, "/export");
  const writer = files.writer!;
  const root = await files.root();
  const directory = await files.lookup(root, "d");
  const file = await files.lookup(directory, "f");
  await writer.rename(root, "d", root, "moved");
  await writer.create(root, "d", { type: "symlink", target: "/outside" });

  assert.is(String(await files.read(file, 0, 9)), "inner");
  assert.is((await files.lookup(directory, "f")).id, file.id);
  await writer.change(file, { mode: 0o604 });
  assert.is(Number(fs.statSync("/export/moved/f").mode) & 0o777, 0o604);
  await writer.create(directory, "new", { type: "file", mode: 0o600 });
  await writer.remove(directory, "f", file);
  assert.equal(vol.toJSON(["/outside", "/export/moved"]), {
    "/outside/f": "secret",
    "/export/moved/new": "",
  });
});

test("a handle stays valid while its file is being renamed", async () => {
  const fs = volume();
  const gate = new Gate();
  const rename: PromisesFs["rename"] = (from, to) => fs.rename(from, to).then(() => gate.pass());
  const files = await fromPromises({ ...fs, rename }, "/");
  const root = await files.root();
  const file = await files.lookup(await files.lookup(root, "a"), "slow");
  const renamed = files.writer!.rename(root, "a", await files.lookup(root, "b"), "c");
  let text: Promise<Uint8Array> | undefined;
  await gate.whileHeld(async () => {
    text = files.find(file.handle).then((found) => files.read(found, 0, 9));
  });
  await renamed;
  assert.is(String(await text), "text");
});

test("a directory is not removed or replaced while a file is being created in it", async () => {
  for (const change of ["rmdir", "rename"]) {
    const gate = new Gate();
    const inner = await fromPromises(memfs({ "/d": null, "/e": null, "/f": "" }).fs.promises, "/");
    const writer = inner.writer!;
    const files: FileSystem = {
      ...inner,
      writer: {
        ...writer,
        allowsOverlap: true,
        create: (...args) => gate.pass().then(() => writer.create(...args)),
      },
    };
    await withNfs(files, {}, async (as) => {
      const nfs = as(0);
      const dir = await nfs.root();
      const other = await nfs.at("f");
      const created = nfs.file(await nfs.at("d"), "new");
      let status: Promise<string> | undefined;
      await gate.whileHeld(async () => {
        const to = { dir, name: "d" };
        status = statusOf(change === "rmdir" ? nfs.rmdir(to) : nfs.rename({ from: { dir, name: "e" }, to }));
        // Calls start in order, so an unhindered change would be over after a few more round trips.
        for (let i = 0; i < 5; i++) await nfs.stat(other);
      });
      await created;
      assert.is(await status, "NOTEMPTY");
    });
  }
});

for (const how of ["copied", "patched"])
  test(`no other operation runs during the removal of a ${how} writer`, async () => {
    const gate = new Gate();
    const inner = await fromPromises(volume(), "/");
    const { remove } = inner.writer!;
    const events: string[] = [];
    const writer: FileWriter = how === "copied" ? { ...inner.writer! } : inner.writer!;
    writer.remove = async (...args) => {
      await gate.pass();
      await remove(...args);
      events.push("removed");
    };
    const read: FileSystem["read"] = (...args) => {
      events.push("read");
      return inner.read(...args);
    };
    await withNfs({ ...inner, read, writer }, {}, async (as) => {
      const nfs = as(0);
      const other = await nfs.at("b/other");
      const calls: Promise<unknown>[] = [nfs.remove({ dir: await nfs.at("a"), name: "junk" })];
      await gate.whileHeld(async () => {
        calls.push(nfs.text(other));
        // An unknown procedure takes no lock, so its refusal shows that the READ has arrived.
        for (let i = 0; i < 5; i++)
          await nfs.connection.call({ ...NFSPROC3_NULL, proc: 99 }, undefined).catch(String);
      });
      await Promise.all(calls);
      assert.equal(events, ["removed", "read"]);
    });
  });

test.run();
