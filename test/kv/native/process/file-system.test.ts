import { tmpdir } from "node:os";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fileSystemAt, fileSystemOf, networkRefused } from "../../../../src/kv/native/process/file-system.ts";

test("file systems that other machines see are told from those of this one (statfs(2))", () => {
  assert.equal(fileSystemOf(0x6969), { kind: "network", name: "NFS" });
  assert.equal(fileSystemOf(0xfe534d42), { kind: "network", name: "SMB" });
  assert.equal(fileSystemOf(0xff534d42 | 0), { kind: "network", name: "SMB (CIFS)" }, "with a sign");
  assert.is(fileSystemOf(0x65735546).kind, "ofProgram");
  assert.is(fileSystemOf(0x9123683e).kind, "copyOnWrite");
  // ext4, xfs, tmpfs, overlayfs, ZFS
  for (const type of [0xef53, 0x58465342, 0x01021994, 0x794c7630, 0x2fc12fc1])
    assert.is(fileSystemOf(type).kind, "plain");
});

test("the one of temporary files can be asked about", async () => {
  assert.not.equal((await fileSystemAt(tmpdir())).kind, "network");
});

test("a refusal says why, and what to do", () => {
  const { code, message } = networkRefused("/data", "NFS");
  assert.is(code, "USAGE");
  assert.match(message, /^\/data is on a network file system \(NFS\).*--accept-network-disk/);
});

test.run();
