import { execFileSync } from "node:child_process";
import { existsSync, promises, readdirSync } from "node:fs";
import { join } from "node:path";
import { memfs } from "memfs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { blockingFs, fromPromises, serveNfs } from "../../src/nfs/index.ts";
import { RecordReader } from "../../src/oncrpc/index.ts";
import { ROOT, run } from "../support/child-programs.ts";
import { lackOf, testThatNeeds } from "../support/needs.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";

const LACK = lackOf(
  Object.entries({
    "libnfs-dev": "/usr/include/nfsc",
    "libnfs-utils": "/usr/bin/nfs-cat",
    gcc: "/usr/bin/gcc",
  })
    .filter(([, path]) => !existsSync(path))
    .map(([name]) => name),
);

testThatNeeds(
  LACK,
  "RFC 1813: libnfs calls each of the 22 procedures of NFS and the 6 of MOUNT",
  async () => {
    const [program, directory] = [join(scratchDirectory(), "libnfs"), scratchDirectory()];
    execFileSync("gcc", ["-Wall", "-Werror", join(ROOT, "test/nfs/libnfs.c"), "-lnfs", "-o", program]);
    const server = await serveNfs(await fromPromises(blockingFs, directory));
    const proxy = await TcpProxy.listen(server.port);
    const { code, stdout } = await run([program, String(proxy.port)]);
    await Promise.all([proxy.close(), server.close()]);
    assert.equal([stdout, code, readdirSync(directory)], ["", 0, []]);
    const reader = new RecordReader();
    const calls = proxy.passed.flatMap(({ from, bytes }) =>
      from === "client" ? [...reader.push(bytes)] : [],
    );
    // Program, version and procedure.
    assert.is(new Set(calls.map((call) => call.subarray(12, 24).join())).size, 22 + 6);
  },
);

testThatNeeds(LACK, "nfs-cp, nfs-ls and nfs-cat use a directory of memfs", async () => {
  const { fs } = memfs({ "/d/hello": "Hello World\n" });
  const server = await serveNfs(await fromPromises(fs.promises, "/"));
  const url = (path: string): string =>
    `nfs://127.0.0.1${path}?nfsport=${server.port}&mountport=${server.port}`;
  await run(["nfs-cp", join(ROOT, "package.json"), url("/d/copy")]);
  const [listing, hello] = [await run(["nfs-ls", url("/d")]), await run(["nfs-cat", url("/d/hello")])];
  await server.close();
  assert.is(fs.readFileSync("/d/copy", "utf8"), await promises.readFile(join(ROOT, "package.json"), "utf8"));
  assert.match(listing.stdout, / 12 hello$/m);
  assert.is(hello.stdout, "Hello World\n");
});

test.run();
