import {
  chmodSync,
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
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
    writeFileSync(path, '{"key":"old","value":""}');
    await server.kv.put("k", "v");
    chmodSync(path, 0o664);
    assert.is((await runKvClient(server, ["export", path])).exitCode, 0);
    assert.is(statSync(path).mode & 0o777, 0o664);
  }));

test("export and snapshot save replace only a file of their own kind, or an empty one", () =>
  withLocalServer(async (server) => {
    await server.kv.put("k", "v");
    const path = join(scratchDirectory(), "output.json");
    const contentAfter = async (command: string[], exitCode: number, before: string | Buffer) => {
      writeFileSync(path, before);
      const result = await runKvClient(server, [...command, path]);
      assert.is(result.exitCode, exitCode, result.stderr);
      return readFileSync(path);
    };
    const save = ["snapshot", "save"];
    const exported = await contentAfter(["export"], 0, "");
    const backup = await contentAfter(save, 0, "");
    const others = ["port: 80\n", '{"key":"secret","region":"eu"}', "{}"].map((text) => Buffer.from(text));
    for (const other of [backup, ...others]) assert.equal(await contentAfter(["export"], 2, other), other);
    for (const other of [exported, ...others]) assert.equal(await contentAfter(save, 2, other), other);
    for (const own of [exported, '{"key":"by/hand","value":""}'])
      assert.equal(await contentAfter(["export"], 0, own), exported);
    await contentAfter(save, 0, backup);
    await contentAfter(["export"], 0, exported);
    assert.match((await runKvClient(server, ["import", path, "--delete-others"])).stderr, "whole store");
  }));

test("export does not create a file whose name states another format", () =>
  withLocalServer(async (server) => {
    const directory = scratchDirectory();
    for (const [name, exitCode] of Object.entries({ "values.yaml": 2, ".env": 2, "env.json": 0, yaml: 0 }))
      assert.is((await runKvClient(server, ["export", join(directory, name)])).exitCode, exitCode, name);
    assert.equal(readdirSync(directory).sort(), ["env.json", "yaml"]);
  }));

test("an export without data replaces no earlier export", () =>
  withLocalServer(async (server) => {
    await server.kv.put("cfg/a", "1");
    await server.kv.lock("jobs/nightly");
    const path = join(scratchDirectory(), "cfg.jsonl");
    const exitCodeOf = async (...args: string[]) => (await runKvClient(server, ["export", ...args])).exitCode;
    assert.is(await exitCodeOf(path, "--prefix=none/", "--strict"), 2);
    assert.not.ok(existsSync(path));
    for (const prefix of ["none/", "none/", "cfg/"])
      assert.is(await exitCodeOf(path, `--prefix=${prefix}`), 0);
    const good = readFileSync(path, "utf8");
    for (const selection of [["--prefix=none/"], ["--prefix=jobs/"], ["--prefix=cfg/", "--exclude=a"]])
      assert.is(await exitCodeOf(path, ...selection), 2);
    assert.is(readFileSync(path, "utf8"), good);
    assert.match(good, "cfg/a");
  }));

test("everything that export --dir creates is private, also in an existing directory", () =>
  withLocalServer(async (server) => {
    for (const key of ["db/password", "folder/", "tmp"]) await server.kv.put(key, "");
    const root = join(scratchDirectory(), "checkout");
    mkdirSync(root);
    assert.is((await runKvClient(server, ["export", "--dir", root, "--exclude=tmp"])).exitCode, 0);
    const names = readdirSync(root, { recursive: true, encoding: "utf8" }).sort();
    assert.equal(
      names.map((name) => `${name} ${(statSync(join(root, name)).mode & 0o777).toString(8)}`),
      [".sundial-export 600", "db 700", "db/password 600", "folder 700"],
    );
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
