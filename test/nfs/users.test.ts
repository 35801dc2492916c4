/** User mapping, and servers that do not run as root. */
import { chmodSync, chownSync, mkdirSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { memfs } from "memfs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ACCESS3_MODIFY, ACCESS3_READ, Createmode3, TimeHow } from "../../src/nfs/gen/nfs.ts";
import {
  blockingFs,
  type FileSystem,
  type FileWriter,
  fileError,
  fromPromises,
  serveNfs,
} from "../../src/nfs/index.ts";
import { protectsHardLinks } from "../../src/nfs/kernel-state.ts";
import { testThatNeeds } from "../support/needs.ts";
import { lackOfOtherUser } from "../support/other-user.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { SERVER_UID, startExport, startServer } from "./exports.ts";
import { NfsCaller, sattr, statusOf, withNfs } from "./support.ts";

const inMemory = (): Promise<FileSystem> => fromPromises(memfs().fs.promises, "/");

async function withoutRoot(
  uid: number,
  body: (nfs: NfsCaller, directory: string) => Promise<void>,
): Promise<void> {
  const server = await startExport("plain-user");
  const nfs = new NfsCaller(server.port, uid);
  try {
    await body(nfs, server.directory);
  } finally {
    nfs.connection.close();
    await server.stop();
  }
}

test("squashed callers create files as the anonymous user, and have only its permissions", async () => {
  const anonymous = { uid: 77, gid: 88 };
  for (const [options, owners, rootReads] of [
    [{}, ["0:0", "1234:1234"], "OK"],
    [{ squash: "root", anonymous }, ["77:88", "1234:1234"], "ACCES"],
    [{ squash: "all", anonymous }, ["77:88", "77:88"], "OK"],
  ] as const)
    await withNfs(await inMemory(), options, async (as) => {
      const root = as(0);
      const dir = await root.root();
      const own = await root.file(dir, "a");
      const file = await as(1234).file(dir, "b", "text", 0o600);
      const attributes = [await root.stat(own), await root.stat(file)];
      assert.equal(
        attributes.map(({ uid, gid }) => `${uid}:${gid}`),
        owners,
      );
      assert.is(await statusOf(root.read({ file, offset: 0n, count: 1 })), rootReads);
      assert.is(await root.isGranted(file, ACCESS3_READ), rootReads === "OK");
    });
});

test("an invalid user mapping is rejected", async () => {
  const invalid: object[] = [
    { squash: true },
    { squash: "all", anonymous: { uid: -1, gid: 0 } },
    { anonymous: { uid: 1, gid: 1 } },
  ];
  for (const options of invalid)
    assert.instance(await serveNfs(await inMemory(), options).catch((error) => error), TypeError);
});

test("CREATE fails if a custom file system leaves the caller unable to write the file", async () => {
  const files = await inMemory();
  const writer: FileWriter = {
    ...files.writer!,
    create: (directory, name, what) => files.writer!.create(directory, name, what),
    change: () => Promise.reject(fileError("EPERM")),
  };
  await withNfs({ ...files, writer }, {}, async (as) => {
    const nfs = as(54_321);
    const how = { mode: Createmode3.GUARDED, attributes: sattr({ mode: 0o644 }) };
    assert.is(await statusOf(nfs.create({ where: { dir: await nfs.root(), name: "f" }, how })), "ACCES");
  });
});

testThatNeeds(lackOfOtherUser(), "without root, ACCESS predicts the result of each operation", () =>
  withoutRoot(0, async (nfs, directory) => {
    for (const uid of [0, SERVER_UID])
      for (const mode of [0, 0o333, 0o444, 0o555, 0o700, 0o755, 0o777]) {
        const name = `${uid}-${mode.toString(8)}`;
        const path = join(directory, name);
        writeFileSync(path, "text");
        mkdirSync(`${path}.d`);
        for (const one of [path, `${path}.d`]) {
          chownSync(one, uid, uid);
          chmodSync(one, mode);
        }
        const file = await nfs.at(name);
        const dir = await nfs.at(`${name}.d`);
        const truncation = sattr({ size: 1n, mtime: { setIt: TimeHow.SET_TO_SERVER_TIME } });
        for (const [object, access, call] of [
          [file, ACCESS3_READ, () => nfs.read({ file, offset: 0n, count: 1 })],
          [file, ACCESS3_MODIFY, () => nfs.put(file, "x")],
          [file, ACCESS3_MODIFY, () => nfs.setattr({ object: file, newAttributes: truncation, guard: null })],
          [dir, ACCESS3_MODIFY, () => nfs.mkdir({ where: { dir, name }, attributes: sattr() })],
        ] as const) {
          const expected = (await nfs.isGranted(object, access)) ? "OK" : "ACCES";
          assert.is(await statusOf(call()), expected, `${name}: ${call}`);
        }
        for (const one of [path, `${path}.d`]) assert.is(statSync(one).mode & 0o777, mode);
      }
  }),
);

testThatNeeds(
  lackOfOtherUser(),
  "without root, callers own their new files, but gain no other permissions",
  () =>
    withoutRoot(1234, async (nfs, directory) => {
      const object = await nfs.file(await nfs.directory(await nfs.root(), "d", 0o700), "f", "text", 0o400);
      const newAttributes = sattr({ uid: 1234, mode: 0o6755 });
      assert.is(await statusOf(nfs.setattr({ object, newAttributes, guard: null })), "OK");
      assert.is((await nfs.stat(object)).uid, 1234);
      assert.is(statSync(join(directory, "d/f")).mode & 0o7777, 0o755);

      writeFileSync(join(directory, "private"), "text", { mode: 0o600 });
      chownSync(join(directory, "private"), SERVER_UID, SERVER_UID);
      assert.is(await statusOf(nfs.read({ file: await nfs.at("private"), offset: 0n, count: 1 })), "ACCES");
    }),
);

testThatNeeds(lackOfOtherUser(), "without root, touch needs only write permission", () =>
  withoutRoot(0, async (nfs, directory) => {
    const path = join(directory, "shared");
    writeFileSync(path, "text");
    chmodSync(path, 0o666);
    utimesSync(path, 1, 1);
    const object = await nfs.at("shared");
    const chosen = { setIt: TimeHow.SET_TO_CLIENT_TIME, time: { seconds: 5, nseconds: 0 } };
    for (const [time, isAllowed] of [
      [chosen, false],
      [{ setIt: TimeHow.SET_TO_SERVER_TIME }, true],
    ] as const) {
      const newAttributes = sattr({ atime: time, mtime: time });
      assert.is(
        await statusOf(nfs.setattr({ object, newAttributes, guard: null })),
        isAllowed ? "OK" : "PERM",
      );
      const { mtimeMs, ctimeMs } = statSync(path);
      assert.is(mtimeMs, isAllowed ? ctimeMs : 1000);
    }
  }),
);

async function checkHandlesOutlastModes(nfs: NfsCaller): Promise<void> {
  const outer = await nfs.directory(await nfs.root(), "outer");
  const dir = await nfs.directory(outer, "inner");
  const chmod = async (object: Uint8Array, mode: number): Promise<void> =>
    assert.is(await statusOf(nfs.setattr({ object, newAttributes: sattr({ mode }), guard: null })), "OK");
  for (const mode of [0, 0o200, 0o600]) {
    await chmod(outer, mode);
    const file = await nfs.file(dir, "a", "text", mode);
    assert.is(await statusOf(nfs.rename({ from: { dir, name: "a" }, to: { dir, name: "b" } })), "OK");
    assert.equal(await nfs.names(dir), ["b"]);
    assert.is(await nfs.text(file), "text");
    assert.is((await nfs.stat(file)).mode, mode);
    await Promise.all([nfs.text(file), chmod(file, 0o040), nfs.text(file)]);
    assert.equal([(await nfs.stat(file)).mode, (await nfs.stat(outer)).mode], [0o040, mode]);
    assert.is(await statusOf(nfs.lookup({ dir: outer, name: "inner" })), "ACCES");
  }
}

test("on memfs, handles keep working whatever the modes are", async () =>
  withNfs(await inMemory(), {}, (as) => checkHandlesOutlastModes(as(1234))));

testThatNeeds(lackOfOtherUser(), "without root, handles keep working whatever the modes are", () =>
  withoutRoot(SERVER_UID, async (nfs, directory) => {
    await checkHandlesOutlastModes(nfs);
    const file = await nfs.file(await nfs.directory(await nfs.root(), "drop", 0o333), "f", "text");
    const restarted = await startServer(directory, 0, SERVER_UID);
    const again = new NfsCaller(restarted.port, SERVER_UID);
    try {
      assert.is(await again.text(file), "text");
      assert.is(statSync(join(directory, "drop")).mode & 0o777, 0o333);
    } finally {
      again.connection.close();
      await restarted.stop();
    }
  }),
);

testThatNeeds(lackOfOtherUser(), "without root, a writer can truncate another user's set-user-ID file", () =>
  withoutRoot(SERVER_UID, async (nfs, directory) => {
    writeFileSync(join(directory, "f"), "text");
    chmodSync(join(directory, "f"), 0o4666);
    const object = await nfs.at("f");
    assert.is(await statusOf(nfs.setattr({ object, newAttributes: sattr({ size: 0n }), guard: null })), "OK");
    assert.is((await nfs.stat(object)).mode, 0o666);
  }),
);

testThatNeeds(
  lackOfOtherUser(),
  "without root, changing a file's group keeps the owner that is recorded in memory",
  () =>
    withoutRoot(0, async (nfs) => {
      const object = await nfs.file(await nfs.root(), "file");
      assert.is(
        await statusOf(nfs.setattr({ object, newAttributes: sattr({ gid: SERVER_UID }), guard: null })),
        "OK",
      );
      const { uid, gid } = await nfs.stat(object);
      assert.equal([uid, gid], [0, SERVER_UID]);
    }),
);

testThatNeeds(
  lackOfOtherUser(),
  "a directory inherits the set-group-ID bit of a group that the server is not in",
  () =>
    withoutRoot(SERVER_UID, async (nfs, directory) => {
      chownSync(directory, 0, 50);
      chmodSync(directory, 0o2777);
      await nfs.directory(await nfs.root(), "a $b", 0o775);
      assert.is(statSync(join(directory, "a $b")).mode & 0o7777, 0o2775);
    }),
);

test("linking another user's file follows the kernel's protected_hardlinks setting", async () => {
  await withNfs(await inMemory(), {}, async (as) => {
    const [owner, other] = [as(1234), as(54_321)];
    const dir = await owner.root();
    for (const mode of [0o600, 0o644, 0o4666, 0o2676, 0o666]) {
      const file = await as(0).file(dir, `file-${mode}`, "", mode);
      const expected = protectsHardLinks() && mode !== 0o666 ? "PERM" : "OK";
      assert.is(await statusOf(other.link({ file, where: { dir, name: `link-${mode}` } })), expected);
    }
    const file = await owner.file(dir, "own", "", 0o400);
    assert.is(await statusOf(owner.link({ file, where: { dir, name: "link" } })), "OK");
  });
});

testThatNeeds(
  lackOfOtherUser(),
  "without root, the server's group never gets another group's permissions",
  () =>
    withoutRoot(0, async (nfs, directory) => {
      const root = await nfs.root();
      await nfs.file(root, "f", "text", 0o660);
      await nfs.directory(root, "d", 0o660);
      for (const name of ["f", "d"]) {
        const object = await nfs.at(name);
        for (const [changes, shown, stored] of [
          [{}, 0o660, 0o600],
          [{ mode: 0o775 }, 0o775, 0o755],
          [{ gid: SERVER_UID }, 0o775, 0o775],
        ] as const) {
          assert.is(
            await statusOf(nfs.setattr({ object, newAttributes: sattr(changes), guard: null })),
            "OK",
          );
          assert.is((await nfs.stat(object)).mode, shown);
          assert.is(statSync(join(directory, name)).mode & 0o777, stored);
        }
      }
    }),
);

testThatNeeds(lackOfOtherUser(), "only root can use the space that is reserved for root", async () => {
  const directory = scratchDirectory();
  chmodSync(directory, 0o777);
  const statfs = async () => ({ ...(await blockingFs.statfs!(directory)), bavail: 0, bfree: 100 });
  await withNfs(await fromPromises({ ...blockingFs, statfs }, directory), {}, async (as) => {
    const nfs = as(1234);
    const dir = await nfs.root();
    const file = await nfs.file(dir, "f");
    assert.is(await statusOf(nfs.put(file, "text")), "NOSPC");
    assert.is(await statusOf(nfs.mkdir({ where: { dir, name: "d" }, attributes: sattr() })), "NOSPC");
    assert.is(await statusOf(as(0).put(file, "text")), "OK");
    assert.is(await statusOf(nfs.put(file, "over")), "OK");
  });
});

test("the default anonymous user is the server's user, or nobody in place of root", async () => {
  const expected = process.geteuid!() === 0 ? [65_534, 65_534] : [process.geteuid!(), process.getegid!()];
  const files = await inMemory();
  await withNfs(files, {}, async (as) => void (await as(0).directory(await as(0).root(), "shared", 0o777)));
  await withNfs(files, { squash: "all" }, async (as) => {
    const nfs = as(2000);
    const { uid, gid } = await nfs.stat(await nfs.file(await nfs.at("shared"), "file"));
    assert.equal([uid, gid], expected);
  });
});

test.run();
