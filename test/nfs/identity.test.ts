/** A handle refers to one file or is stale, whatever the file system reports about birth times. */
import { memfs } from "memfs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { errnoOf } from "../../src/base/system-error.ts";
import {
  type FileInfo,
  type FileSystem,
  fromPromises,
  type PromisesFs,
  type PromisesStats,
} from "../../src/nfs/index.ts";
import { eventually } from "../support/eventually.ts";
import { lackOfLinux, testThatNeeds } from "../support/needs.ts";

function withStats(fs: PromisesFs, override: (stats: PromisesStats) => Partial<PromisesStats>): PromisesFs {
  const edit = (stats: PromisesStats): PromisesStats => ({ ...stats, ...override(stats) });
  return {
    ...fs,
    lstat: (path, options) => fs.lstat(path, options).then(edit),
    async open(...args) {
      const file = await fs.open(...args);
      const stat = file.stat.bind(file);
      file.stat = (options) => stat(options).then(edit);
      return file;
    },
  };
}

/** All are based on memfs, which always gives a deleted file's inode number to the next file. */
const KINDS: Readonly<Record<string, (fs: PromisesFs) => PromisesFs>> = {
  "birth times": (fs) => fs,
  "no birth times": (fs) => withStats(fs, () => ({ birthtimeNs: 0n })),
  "no statx": (fs) => withStats(fs, ({ ctimeNs }) => ({ birthtimeNs: ctimeNs })),
  overlayfs: (fs) => ({
    ...fs,
    statfs: async (path) => ({ ...(await fs.statfs!(path)), type: 0x794c_7630 }),
  }),
};

async function at(files: FileSystem, path: string): Promise<FileInfo> {
  let file = await files.root();
  for (const name of path.split("/")) file = await files.lookup(file, name);
  return file;
}

for (const [kind, adapt] of Object.entries(KINDS)) {
  test(`a handle is stale when another process reuses its inode number at once (${kind})`, async () => {
    const { fs } = memfs();
    const adapted = adapt(fs.promises);
    const files = await fromPromises(adapted, "/");
    for (const successor of ["/other", "/log"]) {
      fs.writeFileSync("/log", "log");
      const { handle, id } = await at(files, "log");
      fs.unlinkSync("/log");
      fs.writeFileSync(successor, "precious");
      assert.is(BigInt(fs.statSync(successor).ino), id);
      for (const server of [files, await fromPromises(adapted, "/")])
        assert.is(await server.find(handle).catch(errnoOf), "ESTALE");
    }
  });

  testThatNeeds(lackOfLinux(), `handles survive the server's own changes (${kind})`, async () => {
    const files = await fromPromises(adapt(memfs({ "/d/f": "" }).fs.promises), "/");
    const writer = files.writer!;
    let directory = await at(files, "d");
    let file = await at(files, "d/f");
    const changes = [
      () => writer.write(file, 0, Buffer.from("text"), true),
      () => writer.change(file, { mode: 0o400, size: 1, mtimeNs: 0n }),
      () => writer.link!(file, directory, "link"),
      () => writer.rename(directory, "f", directory, "moved"),
      async () => writer.remove(directory, "link", await at(files, "d/link")),
      async () => writer.rename(await files.root(), "d", await files.root(), "e"),
    ];
    for (const change of changes) {
      const beforeMs = Date.now();
      await eventually("the clock advances", () => Date.now() > beforeMs || undefined);
      await change();
      directory = await files.find(directory.handle);
      file = await files.find(file.handle);
    }
    assert.equal((await at(files, "e/moved")).handle, file.handle);
  });
}

test("a memfs volume rejects the handles of another volume that was created at the same time", async () => {
  const volume = (): Promise<FileSystem> =>
    fromPromises(
      withStats(memfs({ "/f": "" }).fs.promises, () => ({ birthtimeNs: 1_000_000n })),
      "/",
    );
  const { handle } = await at(await volume(), "f");
  assert.is(await (await volume()).find(handle).catch(errnoOf), "ESTALE");
});

test("in a large export, a file is found after all of its remembered hard links are removed", async () => {
  const { fs } = memfs({ "/data/log": "", "/snapshots": null });
  for (let i = 0; i < 1_100; i++) fs.writeFileSync(`/${i}`, "");
  const files = await fromPromises(fs.promises, "/");
  const file = await at(files, "data/log");
  const snapshots = await at(files, "snapshots");
  for (let round = 0; round < 2; round++) {
    for (let i = 0; i < 20; i++) await files.writer!.link!(file, snapshots, `${i}`);
    for (let i = 0; i < 20; i++)
      await files.writer!.remove(snapshots, `${i}`, await at(files, `snapshots/${i}`));
    assert.is((await files.find(file.handle)).links, 1);
  }
});

test("a listing does not skip the files of a directory that moves during the call", async () => {
  const { fs } = memfs({ "/d/a": "", "/d/b": "" });
  const files = await fromPromises(fs.promises, "/");
  const entries = files.list(await at(files, "d"), 0n, 1)[Symbol.asyncIterator]();
  await entries.next();
  fs.renameSync("/d", "/e");
  assert.is(await entries.next().catch(errnoOf), "EAGAIN");
});

test("two files in memory with the same inode number never share a handle", async () => {
  const { fs } = memfs({ "/a": "A", "/b": "B" });
  const first = await fs.promises.lstat("/a", { bigint: true });
  const files = await fromPromises(
    withStats(fs.promises, ({ size }) => (Number(size) === 1 ? first : {})),
    "/",
  );
  const { handle } = await at(files, "a");
  assert.match(await at(files, "b").then(String, String), "same inode number");
  assert.is(String(await files.read(await files.find(handle), 0, 1)), "A");
});

test("the owner of a file on disk is stored even if the root is in memory", async () => {
  const { fs } = memfs({ "/disk": "D" });
  const owners: number[] = [];
  const mixed = withStats(fs.promises, ({ size }) => (Number(size) === 1 ? { dev: 1n } : {}));
  const files = await fromPromises({ ...mixed, lchown: async (_, uid) => void owners.push(uid) }, "/");
  await files.writer!.change(await at(files, "disk"), { uid: 1234 });
  assert.equal(owners, [1234]);
});

test.run();
