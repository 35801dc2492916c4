import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvClient } from "../../../src/kv/index.ts";
import { withLocalServer } from "../../support/local-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

function fileWith(text: string): string {
  const path = join(scratchDirectory(), "input");
  writeFileSync(path, text);
  return path;
}

async function contents(kv: KvClient): Promise<string[]> {
  return (await kv.range({ prefix: "" })).pairs.map(({ key, value }) => `${key}=${value}`);
}

for (const [format, text, marks] of [
  ["env", "db/host=x\nport=080\n", ['app/.sundial-types={"port":"variable"}']],
  [
    "json",
    '{"db":{"host":"x"},"port":"080"}',
    ['app/.sundial-types={"port":"string"}', 'app/db/.sundial-types={"host":"string"}'],
  ],
  ["yaml", "db:\n  host: x\nport: 080\n", ['app/.sundial-types={"port":"unquoted"}']],
] as const)
  test(`--format=${format} works with --dry-run --diff, --delete-others and the undo`, () =>
    withLocalServer(async (server) => {
      const run = (...args: string[]) => runKvClient(server, ["--timeout=60s", ...args]);
      for (const key of ["app/port", "app/stale", "other"]) await server.kv.put(key, "old");
      const before = await contents(server.kv);
      const args = ["import", `--format=${format}`, fileWith(text), "--add-prefix=app/", "--delete-others"];
      assert.match((await run(...args, "--dry-run", "--diff")).stdout, "-old\n+080\n");
      assert.equal(await contents(server.kv), before);
      const { exitCode, stdout, stderr } = await run(...args, "--strict", "--output=json");
      assert.is(exitCode, 0, stderr);
      assert.equal(await contents(server.kv), [...marks, "app/db/host=x", "app/port=080", "other=old"]);
      await run("rollback", "--undo", String(JSON.parse(stdout).revision));
      assert.equal(await contents(server.kv), before);
    }));

test("a file's name gives its format, and a .json file is a document unless it is a dump", () =>
  withLocalServer(async (server) => {
    const directory = scratchDirectory();
    const imported = async (name: string, text: string): Promise<number> => {
      writeFileSync(join(directory, name), text);
      return (await runKvClient(server, ["import", join(directory, name), `--add-prefix=${name}/`])).exitCode;
    };
    for (const [name, text, key] of [
      ["a.json", '\ufeff// note\n{"header": {"key": 1, "value": 2}, "key": 1,}', "key"],
      ["b.json", '{"key":"k","value":"1"}\n{"key":"l","value":"1"}', "k"],
      ["c.json", '[{"key":"k","flags":0,"value":"MQ=="}]', "k"],
      ["d.json", '{"header":{"revision":1},"kvs":[{"key":"aw==","value":"MQ==","mod_revision":1}]}', "k"],
      ["e.toml", "[db]\nport = 1", "db/port"],
      ["f.properties", "db.port: 1", "db.port"],
    ] as const) {
      assert.is(await imported(name, text), 0, name);
      assert.is(String((await server.kv.get(`${name}/${key}`))?.value), "1", name);
    }
    for (const dump of ['{"key":"k","value":"1","typo":1}', '{"header":{"revision":1},"count":3}'])
      assert.is(await imported("wrong.json", dump), 2);
    assert.is(await server.kv.count({ prefix: "wrong.json/" }), 0);
  }));

const SECTIONS = "db:\n  url: db1\napp:\n  name: shop\n";
const COMMENTED = '{\n  // the port\n  "port": 80\n}\n';

for (const [what, text, option, keys, advice] of [
  [
    "a prefix that filters the file",
    SECTIONS,
    "--prefix=app/",
    ["app/app/name", "app/db/url"],
    "--add-prefix",
  ],
  ["a comment without spaces", "/*note*/port: 80\n", "--add-prefix=app/", ["app/port"], "--format=json"],
  ["a comment in a name", COMMENTED, "--add-prefix=app/", ["app/port"], "--format=json"],
] as const)
  test(`--delete-others writes nothing because of ${what}`, () =>
    withLocalServer(async (server) => {
      for (const key of keys) await server.kv.put(key, "old");
      const args = ["import", "--format=yaml", fileWith(text), option, "--delete-others"];
      const { exitCode, stderr } = await runKvClient(server, args);
      assert.is(exitCode, 2);
      assert.match(stderr, new RegExp(advice));
      assert.equal(
        await contents(server.kv),
        keys.map((key) => `${key}=old`),
      );
    }));

for (const [what, text, options, stale] of [
  ["one section", SECTIONS, ["--prefix=app/"], "app/stale"],
  ["a section as advised", SECTIONS, ["--strip-prefix=app/", "--add-prefix=app/"], "app/db/url"],
  ["a quoted value like a comment", "name: 'shop // ours'\n", ["--add-prefix=app/"], "app/stale"],
] as const)
  test(`--delete-others still works for ${what}`, () =>
    withLocalServer(async (server) => {
      await server.kv.put(stale, "old");
      const args = ["import", "--format=yaml", fileWith(text), ...options, "--delete-others"];
      assert.is((await runKvClient(server, args)).exitCode, 0);
      const pairs = (await contents(server.kv)).filter((pair) => !pair.includes(".sundial-types="));
      assert.match(String(pairs), /^app\/name=[^,]*$/);
    }));

const REGISTRIES = "name: shop\nregistries:\n  '//npm.example':\n    auth: true\n";

for (const [what, text, option, keys, exitCode] of [
  ["a name that the section shared with the file", SECTIONS, "--prefix=app/", ["app/name"], 0],
  ["a file that was imported both ways", SECTIONS, "--prefix=app/", ["app/name", "app/app/name"], 2],
  ["a key beside a map with a name like a comment", REGISTRIES, "--add-prefix=app/", [], 0],
  ["a key inside that map", REGISTRIES, "--add-prefix=app/", ["app/registries/old"], 0],
  ["a section whose only name has changed", SECTIONS, "--prefix=app/", [], 0],
] as const)
  test(`--delete-others exits with ${exitCode} for ${what}`, () =>
    withLocalServer(async (server) => {
      for (const key of ["app/db/url", ...keys]) await server.kv.put(key, "old");
      const args = ["import", "--format=yaml", fileWith(text), option, "--delete-others"];
      assert.is((await runKvClient(server, args)).exitCode, exitCode);
      assert.is((await contents(server.kv)).includes("app/db/url=old"), exitCode !== 0);
    }));

test("--delete-others restores a prefix from an export, even if it holds a copy of the other keys", () =>
  withLocalServer(async (server) => {
    for (const key of ["db/host", "db/port", "staging/mode"]) await server.kv.put(key, "old");
    const before = await contents(server.kv);
    const file = fileWith((await runKvClient(server, ["export"])).stdout);
    for (const key of ["db/host", "db/port", "staging/mode"]) await server.kv.put(`staging/${key}`, "copy");
    const { exitCode, stderr } = await runKvClient(server, [
      "import",
      file,
      "--prefix=staging/",
      "--delete-others",
    ]);
    assert.is(exitCode, 0, stderr);
    assert.equal(await contents(server.kv), before);
  }));

test("a doubtful configuration file writes and deletes nothing", () =>
  withLocalServer(async (server) => {
    await server.kv.put("app/kept", "old");
    const cleaning = ["--add-prefix=app/", "--delete-others"];
    for (const [args, exitCode, message] of [
      [[fileWith("db/host: a\ndb:\n  host: b\n")], 2, /input:3: the key "db\/host" occurs twice/],
      [[fileWith("a: 1\n---\nb: 2\n"), ...cleaning], 2, /input:2: a second document/],
      [[fileWith("# nothing\n")], 1, /the input is empty/],
      [[fileWith("{}"), ...cleaning], 1, /no key to import/],
      [[fileWith("a: 1"), "--delete-others"], 2, /--whole-store/],
      [[fileWith("a: 1"), "--add-prefix=app"], 2, /"appa"/],
      [[scratchDirectory()], 2, /--format needs a file/],
      [["-", ...cleaning], 2, /broken pipe/],
    ] as const) {
      const result = await runKvClient(server, ["--timeout=60s", "import", "--format=yaml", ...args]);
      assert.match(result.stderr, message);
      assert.is(result.exitCode, exitCode, result.stderr);
    }
    assert.equal(await contents(server.kv), ["app/kept=old"]);
  }));

test("without --format, the error for another kind of file shows what import reads", () =>
  withLocalServer(async (server) => {
    const importing = (stdin: string) => runKvClient(server, ["--timeout=60s", "import"], { stdin });
    for (const text of [
      "PORT=80\n",
      "db:\n  host: x\n",
      '{"db":{"host":"x"}}',
      '{"key":"secret"}',
      '{"key":{"id":1},"value":2}',
      '{"header":{"title":"My site"}}',
      '{"header":{"revision":3,"title":"My site"}}',
      '{"header":null}',
      '[{"LockIndex":0,"Key":"a","Flags":0,"Value":"YQ=="}]',
    ]) {
      const { exitCode, stderr } = await importing(text);
      assert.is(exitCode, 2, text);
      for (const advice of ['{"key":"…","value":"…"}', "--format=yaml", "put KEY - < FILE"])
        assert.ok(stderr.includes(advice), stderr);
    }
    const emptyEtcd = '{"header":{"cluster_id":1,"member_id":2,"revision":1,"raft_term":2}}';
    for (const text of [emptyEtcd, '{"header":{"title":"x"},"kvs":[]}'])
      assert.is((await importing(text)).stdout, "OK 0 written, 0 unchanged, 0 deleted\n");
    assert.is((await importing('{"key":"a","value":"b"}')).exitCode, 0);
  }));

test("--document chooses a YAML document", () =>
  withLocalServer(async (server) => {
    const file = fileWith("a: [007]\n---\nb: ['no']\n---\n");
    const importing = (...args: string[]) => runKvClient(server, ["--timeout=60s", "import", file, ...args]);
    for (const [args, exitCode, message] of [
      [["--format=yaml"], 2, /choose one with --document/],
      [["--format=yaml", "--document=1"], 2, /input:1: in a list/],
      [["--format=yaml", "--document=3"], 1, /the input is empty/],
      [["--format=yaml", "--document=4"], 2, /at most 3/],
      [["--format=json", "--document=1"], 2, /with --format=yaml/],
      [["--format=yaml", "--document=2"], 0, /kv_client \S+ rollback/],
    ] as const) {
      const result = await importing(...args);
      assert.match(result.stderr, message);
      assert.is(result.exitCode, exitCode, result.stderr);
    }
    assert.equal(await contents(server.kv), ['b=["no"]']);
  }));

test("a reference in a .env file stops the import until --references says what it means", () =>
  withLocalServer(async (server) => {
    const file = fileWith("A=db1\nB=$A/shop\n");
    for (const [args, exitCode, message, stored] of [
      [["--format=env"], 2, /input:2: .*"B".*--references=expand.*--references=text/, []],
      [["--format=yaml", "--references=text"], 2, /needs --format=env/, []],
      [["--format=env", "--references=text"], 0, /rollback/, ["A=db1", "B=$A/shop"]],
      [["--format=env", "--references=expand"], 0, /rollback/, ["A=db1", "B=db1/shop"]],
    ] as const) {
      const result = await runKvClient(server, ["--timeout=60s", "import", file, ...args]);
      assert.match(result.stderr, message);
      assert.is(result.exitCode, exitCode, result.stderr);
      assert.equal(await contents(server.kv), stored);
    }
  }));

test.run();
