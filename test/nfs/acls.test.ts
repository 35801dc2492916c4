/** Exports that contain files with POSIX ACLs. */
import { spawnSync } from "node:child_process";
import { chownSync, existsSync, mkdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ACL_PROGRAMS, AclReader } from "../../src/nfs/adapter/acl-reader.ts";
import { HelperProcess } from "../../src/nfs/adapter/helper-process.ts";
import {
  ACCESS3_EXECUTE,
  ACCESS3_LOOKUP,
  ACCESS3_MODIFY,
  ACCESS3_READ,
  Createmode3,
  TimeHow,
} from "../../src/nfs/gen/nfs.ts";
import { blockingFs, fromPromises } from "../../src/nfs/index.ts";
import { testThatNeeds } from "../support/needs.ts";
import { lackOfOtherUser } from "../support/other-user.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { SERVER_UID, startExport } from "./exports.ts";
import { cookieverf, NfsCaller, resok, sattr, statusOf, withNfs } from "./support.ts";

const CALLER = 2000;
/** Sets `user::rwx,user:3000:rwx,group::RIGHTS,mask::rwx,other::---`. */
const SET_ACL = `
import os, struct, sys
kind, rights, *paths = sys.argv[1:]
entries = [(1, 7, -1), (2, 7, 3000), (4, int(rights), -1), (16, 7, -1), (32, 0, -1)]
value = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
for path in paths:
    os.setxattr(path, "system.posix_acl_" + kind, value)`;

function setAcl(kind: "access" | "default", groupRights: number, ...paths: string[]): boolean {
  return spawnSync("python3", ["-c", SET_ACL, kind, String(groupRights), ...paths]).status === 0;
}

const lack =
  lackOfOtherUser() ??
  (setAcl("access", 0, scratchDirectory())
    ? undefined
    : "ACLs need python3 and a file system that supports them");

async function checkRights(nfs: NfsCaller, rights: number): Promise<void> {
  const file = await nfs.at("file");
  const dir = await nfs.at("dir");
  for (const [needed, object, access, call] of [
    [4, file, ACCESS3_READ, () => nfs.read({ file, offset: 0n, count: 1 })],
    [2, file, ACCESS3_MODIFY, () => nfs.put(file, "x")],
    [
      2,
      file,
      ACCESS3_MODIFY,
      () => nfs.setattr({ object: file, newAttributes: sattr({ size: 1n }), guard: null }),
    ],
    [4, dir, ACCESS3_READ, () => nfs.readdir({ dir, cookie: 0n, cookieverf, count: 4096 })],
    [1, dir, ACCESS3_LOOKUP, () => nfs.lookup({ dir, name: "." })],
    [3, dir, ACCESS3_MODIFY, () => nfs.mkdir({ where: { dir, name: "new" }, attributes: sattr() })],
  ] as const) {
    const isAllowed = (rights & needed) === needed;
    assert.is(await nfs.isGranted(object, access), isAllowed, `${rights}: ACCESS for ${call}`);
    assert.is(await statusOf(call()), isAllowed ? "OK" : "ACCES", `${rights}: ${call}`);
  }
  assert.is(await nfs.isGranted(file, ACCESS3_EXECUTE), (rights & 1) !== 0);
}

for (const [setup, kind] of [
  ["plain-root", "nfsd-ts"],
  ["plain-user", "nfsd-ts"],
  ["plain-user", "serveNfs"],
] as const)
  testThatNeeds(lack, `${kind}, ${setup}: callers get exactly the access that the ACLs give`, async () => {
    const { directory, port, stop } = await startExport(setup, kind);
    const named = new NfsCaller(port, 3000);
    const nfs = new NfsCaller(port, CALLER);
    try {
      const paths = [join(directory, "file"), join(directory, "dir")] as const;
      writeFileSync(paths[0], "text");
      mkdirSync(paths[1]);
      for (const path of paths) chownSync(path, SERVER_UID, CALLER);
      for (const rights of [7, 0, 5, 6]) {
        assert.ok(setAcl("access", rights, ...paths));
        await checkRights(nfs, rights);
      }
      // The mode denies everything to this user, but the ACL has an entry for it.
      assert.is(await named.text(await named.at("file")), "x");
      const own = await nfs.directory(await nfs.root(), "own");
      assert.is((await nfs.stat(await nfs.file(own, "before", "", 0o666))).mode, 0o666);
      assert.ok(setAcl("default", 0, join(directory, "own")));
      assert.is((await nfs.stat(await nfs.file(own, "after", "", 0o666))).mode, 0o660);
    } finally {
      for (const { connection } of [nfs, named]) connection.close();
      await stop();
    }
  });

testThatNeeds(lack, "by default, fromPromises lets no ACL entry grant more than the mode shows", async () => {
  const directory = scratchDirectory();
  writeFileSync(join(directory, "file"), "text");
  assert.ok(setAcl("access", 0, join(directory, "file")));
  await withNfs(await fromPromises(blockingFs, directory), {}, async (as) => {
    const file = await as(0).at("file");
    assert.is(await statusOf(as(3000).read({ file, offset: 0n, count: 1 })), "ACCES");
  });
});

testThatNeeds(lack, "each installed program reads ACLs, and without a program they are unknown", async () => {
  const directory = scratchDirectory();
  assert.ok(setAcl("access", 5, directory));
  for (const program of ACL_PROGRAMS.filter(([path]) => existsSync(path))) {
    const reader = new AclReader([program]);
    const acl = await reader.read(directory, "access");
    assert.equal(acl?.map(({ tag, rights }) => `${tag}:${rights}`).join(), "1:7,2:7,4:5,16:7,32:0");
    assert.equal(await reader.read(directory, "default"), []);
    assert.is(await reader.read(join(directory, "missing"), "access"), undefined);
  }
  for (const programs of [[], [["/bin/false", []] as const]])
    assert.is(await new AclReader(programs).read(directory, "access"), undefined);
});

test("a killed helper makes the client retry, and is replaced at once", async () => {
  const script = 'read line; [ "$line" = stop ] && kill $$; echo "$line"; read line';
  const helper = new HelperProcess(["/bin/sh", ["-c", script]]);
  assert.is(await helper.ask("stop").catch((error) => error.code), "EAGAIN");
  assert.is(await helper.ask("again"), "again");
  assert.is(await new HelperProcess([join(scratchDirectory(), "missing"), []]).ask(""), undefined);
});

for (const kind of ["nfsd-ts", "serveNfs"] as const)
  testThatNeeds(
    lack,
    `${kind}: a default ACL limits the mode that follows an exclusive create, but no chmod`,
    async () => {
      const { directory, port, stop } = await startExport("plain-root", kind);
      const nfs = new NfsCaller(port);
      try {
        for (const name of ["plain", "private"]) mkdirSync(join(directory, name));
        assert.ok(setAcl("default", 5, join(directory, "private")));
        const now = { setIt: TimeHow.SET_TO_SERVER_TIME };
        const modes: number[] = [];
        for (const name of ["plain", "private"]) {
          const how = { mode: Createmode3.EXCLUSIVE, verf: new Uint8Array(8).fill(7) };
          const where = { dir: await nfs.at(name), name: "copy" };
          const object = (await resok(nfs.create({ where, how }))).object!;
          for (const newAttributes of [
            sattr({ mode: 0o644, atime: now, mtime: now }),
            sattr({ mode: 0o644 }),
          ]) {
            await nfs.setattr({ object, newAttributes, guard: null });
            modes.push(statSync(join(directory, name, "copy")).mode & 0o777);
          }
        }
        assert.equal(modes, [0o644, 0o644, 0o640, 0o644]);
      } finally {
        nfs.connection.close();
        await stop();
      }
    },
  );

test.run();
