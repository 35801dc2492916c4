import {
  chmodSync,
  closeSync,
  openSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { withLocalServer } from "../../../support/local-server.ts";
import { runKvClient } from "../../../support/run-kv-client.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";

test("export and snapshot save keep the earlier output of a redirected descriptor", () =>
  withLocalServer(async (server) => {
    await server.kv.put("k", "v");
    const path = join(scratchDirectory(), "output");
    const fd = openSync(path, "w");
    symlinkSync(`/dev/fd/${fd}`, `${path}.link`);
    writeSync(fd, "before\n");
    for (const name of [`/dev/fd/${fd}`, `${path}.link`]) {
      assert.is((await runKvClient(server, ["export", "--plain", name])).exitCode, 0);
      assert.is((await runKvClient(server, ["snapshot", "save", name])).exitCode, 2);
    }
    writeSync(fd, "after\n");
    closeSync(fd);
    assert.is(readFileSync(path, "utf8"), `before\n${'{"key":"k","value":"v"}\n'.repeat(2)}after\n`);
  }));

test("export keeps the permissions of the file that it replaces", () =>
  withLocalServer(async (server) => {
    const path = join(scratchDirectory(), "output");
    writeFileSync(path, "old");
    chmodSync(path, 0o664);
    assert.is((await runKvClient(server, ["export", path])).exitCode, 0);
    assert.is(statSync(path).mode & 0o777, 0o664);
  }));

test("export does not replace a file that an unquoted --exclude pattern may have named", () =>
  withLocalServer(async (server) => {
    await server.kv.put("k", "v");
    const first = join(scratchDirectory(), "a.bak");
    const second = `${first}.bak`;
    for (const path of [first, second]) writeFileSync(path, "precious");
    const args = ["export", "--exclude", first, second];
    assert.is((await runKvClient(server, args)).exitCode, 2);
    assert.is(readFileSync(second, "utf8"), "precious");
    assert.match((await runKvClient(server, ["export", second])).stderr, second);
    assert.is((await runKvClient(server, args)).exitCode, 0);
    assert.match((await runKvClient(server, ["import", second, "--delete-others"])).stderr, "whole store");
  }));

test("export and snapshot save report an unusable path as an output error", () =>
  withLocalServer(async (server) => {
    const file = join(scratchDirectory(), "file");
    writeFileSync(file, "");
    for (const command of [["export"], ["snapshot", "save"]])
      for (const path of [join(file, "x"), file + "x".repeat(300)])
        assert.is((await runKvClient(server, [...command, path])).exitCode, 74);
  }));

test.run();
