/** The server over the adapter, call by call, on a real directory and on memfs. */
import { promises } from "node:fs";
import { memfs } from "memfs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MountV3Client } from "../../src/nfs/gen/mount.ts";
import {
  ACCESS3_MODIFY,
  Createmode3,
  NFSPROC3_NULL,
  readdirplus3resCodec,
  StableHow,
  TimeHow,
} from "../../src/nfs/gen/nfs.ts";
import { blockingFs, fromPromises, type NfsServer, serveNfs } from "../../src/nfs/index.ts";
import { AcceptStat, type RpcAcceptedError } from "../../src/oncrpc/index.ts";
import { encodeXdr } from "../../src/xdr/index.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { seededRandom } from "../support/seeded-random.ts";
import { ADMIT_TESTS, cookieverf, NfsCaller, resok, sattr, statusOf, withNfs } from "./support.ts";

interface Served {
  readonly nfs: NfsCaller;
  readonly root: Uint8Array;
  /** Behind the server's back. The export is `path`, and beside it lies the file `secret`. */
  readonly fs: typeof promises;
  readonly path: string;
  as(uid: number): NfsCaller;
  /** A server that remembers nothing. */
  restart(options?: { readOnly: boolean }): Promise<NfsCaller>;
}

function onBoth(
  name: string,
  body: (served: Served) => Promise<void>,
  kinds = ["a directory", "blockingFs", "memfs"],
): void {
  for (const kind of kinds)
    test(`${name} (${kind})`, async () => {
      const fs = kind === "memfs" ? (memfs().fs.promises as unknown as typeof promises) : promises;
      const path = `${kind === "memfs" ? "" : scratchDirectory()}/export`;
      await fs.mkdir(path, 0o755);
      await fs.writeFile(`${path}/../secret`, "secret", { mode: 0o600 });
      const [servers, callers, errors] = [[] as NfsServer[], [] as NfsCaller[], [] as unknown[]];
      const as = (uid: number): NfsCaller =>
        callers[callers.push(new NfsCaller(servers.at(-1)!.port, uid)) - 1]!;
      const restart: Served["restart"] = async (options) => {
        servers.push(
          await serveNfs(await fromPromises(kind === "blockingFs" ? blockingFs : fs, path, options), {
            ...ADMIT_TESTS,
            onError: (error) => errors.push(error),
          }),
        );
        return as(0);
      };
      try {
        const nfs = await restart();
        await body({ nfs, root: await nfs.root(), fs, path, as, restart });
        assert.equal(errors, []);
      } finally {
        for (const { connection } of callers) connection.close();
        await Promise.all(servers.map((server) => server.close()));
      }
    });
}

const move = (
  nfs: NfsCaller,
  dir: Uint8Array,
  name: string,
  to: Uint8Array,
  newName: string,
): Promise<string> => statusOf(nfs.rename({ from: { dir, name }, to: { dir: to, name: newName } }));

onBoth(
  "a handle follows its file through renames and a restart, and never names another",
  async ({ nfs, root, restart }) => {
    const [one, two] = [await nfs.directory(root, "one"), await nfs.directory(root, "two")];
    const file = await nfs.file(one, "tmp", "A");
    assert.is(await move(nfs, one, "tmp", two, "a"), "OK");
    const replaced = await nfs.file(one, "tmp", "B");
    assert.is(await move(nfs, root, "two", one, "moved"), "OK");
    assert.is(await nfs.text(file), "A");
    assert.is(await move(nfs, two, "a", one, "tmp"), "OK");
    for (const server of [nfs, await restart()]) {
      assert.is(await server.text(file), "A");
      assert.equal(await server.at("one/tmp"), file);
      assert.is(await statusOf(server.getattr(replaced)), "STALE");
      assert.equal((await resok(server.lookup({ dir: two, name: ".." }))).object, one);
    }
  },
);

onBoth(
  "the handle of a removed file is stale although its name and number are used again at once",
  async ({ nfs, root }) => {
    let old = await nfs.file(root, "f");
    for (let i = 0; i < 30; i++) {
      await nfs.remove({ dir: root, name: "f" });
      const file = await nfs.file(root, "f");
      assert.is(await statusOf(nfs.put(old, "lost")), "STALE");
      old = file;
    }
  },
);

onBoth(
  "a file is found by its other link, and where somebody else has moved it",
  async ({ nfs, root, fs, path }) => {
    const [one, two] = [await nfs.directory(root, "one"), await nfs.directory(root, "two")];
    const file = await nfs.file(one, "log", "text");
    assert.is(await statusOf(nfs.link({ file, where: { dir: two, name: "link" } })), "OK");
    await nfs.remove({ dir: two, name: "link" });
    assert.is(await nfs.text(file), "text");
    await nfs.at("one/log");
    await fs.rename(`${path}/one/log`, `${path}/one/log.1`);
    await fs.rename(`${path}/one`, `${path}/other`);
    assert.is(await nfs.text(file), "text");
    await fs.rename(`${path}/other/log.1`, `${path}/../gone`);
    assert.is(await statusOf(nfs.getattr(file)), "STALE");
  },
);

onBoth("no name and no link leads out of the export", async ({ nfs, root, fs, path }) => {
  const file = await nfs.file(root, "f");
  for (const name of ["../secret", "a/b", "", "a\0b"]) {
    assert.is(await statusOf(nfs.lookup({ dir: root, name })), "ACCES");
    assert.is(await statusOf(nfs.remove({ dir: root, name })), "ACCES");
    assert.is(await move(nfs, root, "f", root, name), "ACCES");
    assert.is(await statusOf(nfs.link({ file, where: { dir: root, name } })), "ACCES");
  }
  assert.is(await move(nfs, root, "..", root, "up"), "INVAL");
  assert.is(await statusOf(nfs.mkdir({ where: { dir: root, name: ".." }, attributes: sattr() })), "EXIST");
  assert.is(await statusOf(nfs.lookup({ dir: root, name: "ä".repeat(128) })), "NAMETOOLONG");
  assert.equal(await nfs.at("../.."), root);

  const link = async (name: string, data: string): Promise<Uint8Array> =>
    (await resok(nfs.symlink({ where: { dir: root, name }, attributes: sattr(), data }))).object!;
  const [up, secret] = [await link("up", ".."), await link("secret", "../secret")];
  assert.is((await resok(nfs.readlink(secret))).data, "../secret");
  assert.is(await statusOf(nfs.lookup({ dir: up, name: "secret" })), "NOTDIR");
  assert.is((await new MountV3Client(nfs.connection).mnt("/up")).fhsStatus, 20);
  assert.is(await statusOf(nfs.read({ file: secret, offset: 0n, count: 9 })), "INVAL");
  assert.is(await statusOf(nfs.put(secret, "x")), "INVAL");
  const how = { mode: Createmode3.UNCHECKED, attributes: sattr({ size: 0n }) };
  assert.is(await statusOf(nfs.create({ where: { dir: root, name: "secret" }, how })), "EXIST");
  await nfs.setattr({ object: secret, newAttributes: sattr({ mode: 0o777 }), guard: null });

  const inner = await nfs.file(await nfs.directory(root, "d"), "secret", "inner");
  await fs.rm(`${path}/d`, { recursive: true });
  await fs.symlink("..", `${path}/d`);
  assert.is(await statusOf(nfs.put(inner, "x")), "STALE");
  assert.is(await fs.readFile(`${path}/../secret`, "utf8"), "secret");
  assert.is((await fs.stat(`${path}/../secret`)).mode & 0o777, 0o600);
});

onBoth("a link is renamed, and not what it leads to", async ({ nfs, root, fs, path }) => {
  await nfs.file(root, "taken");
  for (const data of ["../secret", "nowhere", "."]) {
    const { object } = await resok(
      nfs.symlink({ where: { dir: root, name: "l" }, attributes: sattr(), data }),
    );
    assert.is(await move(nfs, root, "l", root, "taken"), "OK");
    assert.equal([await nfs.names(root), (await resok(nfs.readlink(object!))).data], [["taken"], data]);
  }
  assert.is(await fs.readFile(`${path}/../secret`, "utf8"), "secret");
});

onBoth("a directory replaces none with files, and does not move into itself", async ({ nfs, root }) => {
  const [full] = [await nfs.directory(root, "full"), await nfs.directory(root, "empty")];
  const inner = await nfs.directory(full, "inner");
  assert.is(await move(nfs, root, "empty", root, "full"), "NOTEMPTY");
  assert.is(await move(nfs, full, "inner", root, "full"), "NOTEMPTY");
  for (const into of [full, inner]) assert.is(await move(nfs, root, "full", into, "x"), "INVAL");
  assert.is(await move(nfs, root, "full", root, "empty"), "OK");
  assert.equal([await nfs.names(root), await nfs.at("empty/inner")], [["empty"], inner]);
});

onBoth("a link does not bring back what was moved out of the export", async ({ nfs, root, fs, path }) => {
  const inner = await nfs.directory(await nfs.directory(root, "d"), "inner");
  const file = await nfs.file(inner, "f");
  await fs.rename(`${path}/d`, `${path}/../away`);
  await resok(nfs.symlink({ where: { dir: root, name: "d" }, attributes: sattr(), data: "../away" }));
  for (const handle of [file, inner]) assert.is(await statusOf(nfs.getattr(handle)), "STALE");
});

onBoth(
  "names that are not UTF-8 keep their bytes",
  async ({ nfs, root, fs, path }) => {
    await nfs.file(root, "caf\udce9", "text");
    assert.equal(await fs.readdir(path, "latin1"), ["caf\xe9"]);
    assert.equal(await nfs.names(root), ["caf\udce9"]);
  },
  ["a directory"],
);

onBoth(
  "a listing has each name once while names go and come, and across a restart",
  async ({ nfs, root, fs, path, restart }) => {
    const names = Array.from({ length: 250 }, (_, i) => `file-${i}`).sort();
    for (const name of names) await fs.writeFile(`${path}/${name}`, "");
    const { entries } = await nfs.page(root, 0n, 8_000);
    const first = entries.map(({ name }) => name);
    assert.equal(first.splice(0, 2), [".", ".."]);
    await nfs.remove({ dir: root, name: first.at(-1)! });
    const { cookie } = entries.at(-1)!;
    const rest = await (await restart()).names(root, cookie);
    assert.equal([...first, ...rest].sort(), names);
    assert.ok(
      rest.includes((await resok(nfs.readdir({ dir: root, cookie, cookieverf, count: 200 }))).entries!.name),
    );

    const seen: string[] = [];
    for await (const { name } of nfs.entries(root)) {
      if (!name.startsWith("file-")) continue;
      seen.push(name);
      assert.is(await move(nfs, root, name, root, `new-${name}`), "OK");
    }
    assert.is(seen.length, 249);
  },
);

onBoth("RFC 1813 §3.3.17: a page is no larger than was asked for", async ({ nfs, root }) => {
  for (let i = 1; i < 12; i++) await nfs.file(root, "ä".repeat(i));
  for (let maxcount = 0; maxcount < 800; maxcount += 4) {
    const call = nfs.readdirplus({ dir: root, cookie: 0n, cookieverf, dircount: 0, maxcount });
    assert.is(await statusOf(call), maxcount < 260 ? "TOOSMALL" : "OK");
    assert.ok(encodeXdr(readdirplus3resCodec, await call).length <= Math.max(8, maxcount));
  }
});

onBoth(
  "wrong handles, huge offsets and counts, and unknown procedures are refused",
  async ({ nfs, root }) => {
    const file = await nfs.file(root, "f", "text");
    const random = seededRandom(45);
    for (let length = 0; length <= 64; length++) {
      const handle = Uint8Array.from({ length }, () => random() * 256);
      assert.is(await statusOf(nfs.getattr(handle)), length === file.length ? "STALE" : "BADHANDLE");
    }
    assert.is(await statusOf(nfs.getattr(file.with(9, 0x55))), "STALE");
    const last = 2n ** 64n - 1n;
    assert.is(await nfs.text(file, last), "");
    assert.is(await statusOf(nfs.put(file, "x", last)), "FBIG");
    assert.is(
      await statusOf(nfs.setattr({ object: file, newAttributes: sattr({ size: last }), guard: null })),
      "FBIG",
    );
    const short = {
      file,
      offset: 0n,
      count: 2 ** 32 - 1,
      stable: StableHow.FILE_SYNC,
      data: new Uint8Array(1),
    };
    assert.is(await statusOf(nfs.write(short)), "INVAL");
    assert.equal(await nfs.page(root, last, 2 ** 32 - 1), { entries: [], eof: true });
    assert.is(await statusOf(nfs.read({ file: root, offset: 0n, count: 1 })), "ISDIR");
    const unknown = await nfs.connection
      .call({ ...NFSPROC3_NULL, proc: 22 }, undefined)
      .catch((error) => error);
    assert.is((unknown as RpcAcceptedError).acceptStat, AcceptStat.PROC_UNAVAIL);
    await nfs.setattr({ object: file, newAttributes: sattr({ size: 3_000_000n }), guard: null });
    assert.is((await nfs.text(file)).length, 1024 * 1024);
  },
);

onBoth(
  "RFC 1813 §3.3.8: an exclusive CREATE knows its own file, also after a restart",
  async ({ nfs, root, restart }) => {
    const create = (by: NfsCaller, text: string): ReturnType<NfsCaller["create"]> =>
      by.create({
        where: { dir: root, name: "lock" },
        how: { mode: Createmode3.EXCLUSIVE, verf: Buffer.from(text) },
      });
    const { object } = await resok(create(nfs, "verifier"));
    const restarted = await restart();
    assert.equal((await resok(create(restarted, "verifier"))).object, object);
    assert.is(await statusOf(create(restarted, "another!")), "EXIST");
  },
);

onBoth(
  "changes tell what was before them, one after the other; a restart changes the verifier",
  async ({ nfs, root, restart }) => {
    const file = await nfs.file(root, "f");
    const writes = await Promise.all([0n, 1n, 2n].map((offset) => resok(nfs.put(file, "x", offset))));
    assert.equal(
      writes.map(({ wcc }) => `${wcc.before!.size}→${wcc.after!.size}`),
      ["0→1", "1→2", "2→3"],
    );
    assert.equal((await resok(nfs.commit({ file, offset: 0n, count: 0 }))).verf, writes[0]!.verf);
    assert.not.equal(
      (await resok((await restart()).commit({ file, offset: 0n, count: 0 }))).verf,
      writes[0]!.verf,
    );
    const guard = { seconds: 1, nseconds: 0 };
    assert.is(
      await statusOf(nfs.setattr({ object: file, newAttributes: sattr({ size: 0n }), guard })),
      "NOT_SYNC",
    );
  },
);

onBoth(
  "callers are held to the modes",
  async ({ nfs, root, as }) => {
    const [user, other] = [as(1234), as(1235)];
    const secret = await nfs.file(root, "secret", "text", 0o600);
    const change = (
      by: NfsCaller,
      object: Uint8Array,
      changes: Parameters<typeof sattr>[0],
    ): Promise<string> => statusOf(by.setattr({ object, newAttributes: sattr(changes), guard: null }));
    assert.is((await resok(user.access({ object: secret, access: 0x3f }))).access, 0);
    assert.is(await statusOf(user.read({ file: secret, offset: 0n, count: 1 })), "ACCES");
    assert.is(await statusOf(user.put(secret, "x")), "ACCES");
    assert.is(await statusOf(user.remove({ dir: root, name: "secret" })), "ACCES");
    assert.is(await change(user, secret, { mode: 0o666 }), "PERM");
    assert.is(await change(user, secret, { mtime: { setIt: TimeHow.SET_TO_SERVER_TIME } }), "ACCES");

    const sticky = await nfs.directory(root, "tmp", 0o1777);
    const own = await user.file(sticky, "own", "written all the same", 0o444);
    assert.is(await other.text(own), "written all the same");
    assert.is(await statusOf(other.remove({ dir: sticky, name: "own" })), "PERM");
    assert.is(await change(user, own, { uid: 0 }), "PERM");
    assert.is(await change(user, own, { mode: 0o4777 }), "OK");
    assert.is((await resok(other.put(own, "x"))).wcc.after!.mode, 0o777);
  },
  ["memfs"],
);

onBoth(
  "a hole that would have to be filled with memory is FBIG",
  async ({ nfs, root }) => {
    const [file, size] = [await nfs.file(root, "f"), 2n ** 28n + 1n];
    assert.is(await statusOf(nfs.put(file, "x", size)), "FBIG");
    assert.is(
      await statusOf(nfs.setattr({ object: file, newAttributes: sattr({ size }), guard: null })),
      "FBIG",
    );
  },
  ["memfs"],
);

onBoth("with readOnly every change is ROFS", async ({ nfs, root, restart }) => {
  const file = await nfs.file(root, "f", "text");
  const reader = await restart({ readOnly: true });
  for (const handle of [root, file]) assert.not.ok(await reader.isGranted(handle, ACCESS3_MODIFY));
  assert.is(await statusOf(reader.put(file, "x")), "ROFS");
  assert.is(await statusOf(reader.remove({ dir: root, name: "f" })), "ROFS");
  assert.is(await reader.text(file), "text");
});

onBoth(
  "a link that another process leaves for a moved directory is not followed",
  async ({ nfs, root, fs, path }) => {
    const inner = await nfs.directory(await nfs.directory(root, "d"), "inner");
    const file = await nfs.file(inner, "f");
    await fs.rename(`${path}/d`, `${path}/../away`);
    await fs.symlink("../away", `${path}/d`);
    for (const handle of [file, inner]) assert.is(await statusOf(nfs.getattr(handle)), "STALE");
  },
);

onBoth(
  "READDIRPLUS returns only names if the caller may not search the directory",
  async ({ nfs, root, as }) => {
    const dir = await nfs.directory(root, "d", 0o744);
    await nfs.file(dir, "f");
    const { entries } = await as(54_321).page(dir, 0n, 8_000);
    assert.equal(
      entries.map(({ name, nameHandle, nameAttributes }) => [name, nameHandle, nameAttributes]),
      [".", "..", "f"].map((name) => [name, null, null]),
    );
  },
);

onBoth("a rename unlinks the file that it replaces", async ({ nfs, root }) => {
  const dir = await nfs.directory(root, "d");
  const file = await nfs.file(dir, "f");
  await nfs.link({ file, where: { dir: root, name: "link" } });
  await nfs.file(dir, "new");
  assert.is(await move(nfs, dir, "new", dir, "f"), "OK");
  await nfs.remove({ dir, name: "f" });
  assert.is(await statusOf(nfs.rmdir({ dir: root, name: "d" })), "OK");
  assert.is((await nfs.stat(file)).nlink, 1);
});

onBoth(
  "chmod keeps the modification time, and a link has the size of its target path",
  async ({ nfs, root }) => {
    const object = await nfs.file(root, "f");
    const time = { seconds: 981_173_106, nseconds: 123_000_000 };
    for (const changes of [{ mtime: { setIt: TimeHow.SET_TO_CLIENT_TIME, time } }, { mode: 0o400 }])
      await nfs.setattr({ object, newAttributes: sattr(changes), guard: null });
    const { mtime } = await nfs.stat(object);
    assert.equal([mtime.seconds, Math.floor(mtime.nseconds / 1000)], [time.seconds, 123_000]);
    const link = await resok(
      nfs.symlink({ where: { dir: root, name: "l" }, attributes: sattr(), data: "café" }),
    );
    assert.is(link.attributes!.size, 5n);
  },
);

onBoth(
  "names that are not UTF-8 are rejected instead of merged",
  async ({ nfs, root }) => {
    const file = await nfs.file(root, "caf\ufffd", "text");
    const where = { dir: root, name: "caf\udce9" };
    const attributes = sattr({ size: 0n });
    assert.is(await statusOf(nfs.remove(where)), "NOENT");
    for (const call of [
      nfs.create({ where, how: { mode: Createmode3.UNCHECKED, attributes } }),
      nfs.mkdir({ where, attributes }),
      nfs.link({ file, where }),
      nfs.rename({ from: { dir: root, name: "caf\ufffd" }, to: where }),
      nfs.symlink({ where: { dir: root, name: "l" }, attributes, data: where.name }),
    ])
      assert.is(await statusOf(call), "INVAL");
    assert.is(await nfs.text(file), "text");
  },
  ["memfs"],
);

test("attributes contain the allocated space and the device numbers", async () => {
  const lstat: typeof blockingFs.lstat = async (...args) => ({
    ...(await blockingFs.lstat(...args)),
    blocks: 3n,
    rdev: 0x0011_032cn,
  });
  await withNfs(await fromPromises({ ...blockingFs, lstat }, scratchDirectory()), {}, async (as) => {
    const nfs = as(0);
    const { used, rdev } = await nfs.stat(await nfs.root());
    assert.equal([used, rdev], [1536n, { specdata1: 259, specdata2: 300 }]);
  });
});

test.run();
