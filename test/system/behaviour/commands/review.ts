/** The review of a bulk change before it is made, and its reversal afterwards. */
import { readFileSync } from "node:fs";
import * as assert from "uvu/assert";
import { runKvClient } from "../../../support/run-kv-client.ts";
import {
  beforeEachTransaction,
  type CommandTests,
  contents,
  exitsWith,
  file,
  fill,
  numbered,
  output,
} from "./support.ts";

function pairsFile(prefix: string, pairs: Readonly<Record<string, string>>): string {
  const lines = Object.entries(pairs).map(([key, value]) => JSON.stringify({ key: prefix + key, value }));
  return file(`${lines.join("\n")}\n`);
}

export const REVIEW: CommandTests = {
  async "import names the revision that undoes it, and none if it wrote nothing"(site) {
    const kv = site.client();
    const start = await fill(kv, "deploy/", { a: "1", b: "2" });
    const sync = `-o json import ${pairsFile("deploy/", { a: "1" })} --prefix deploy/ --delete-others`;
    const { stdout, stderr } = await exitsWith(0, site, sync);
    const { revision, startRevision, atomic } = JSON.parse(stdout);
    assert.ok(atomic && startRevision >= start);
    assert.match(stderr, `--undo ${revision}`);
    assert.is(JSON.parse(await output(site, sync)).revision, null);
    await output(site, `rollback --undo ${revision}`);
    assert.equal(await contents(kv, "deploy/"), ["a=1", "b=2"]);
  },

  async "import --check sees the resulting document, and its failure stops the import"(site) {
    const kv = site.client();
    await fill(kv, "judged/", { kept: "1", "db/port": "1" });
    const seen = file("");
    const importWith = (check: string, ...options: string[]) =>
      runKvClient(site.engine, [
        ...["--timeout=60s", "import", file('db: {port: "2"}'), "--format=yaml", "--add-prefix=judged/"],
        ...[`--check=cat > ${seen}; ${check}`, ...options],
      ]);
    const failed = await importWith("exit 3");
    assert.equal([failed.exitCode, readFileSync(seen, "utf8")], [1, '{"db":{"port":"2"},"kept":1}\n']);
    assert.match(failed.stderr, "nothing written: the check ended with exit code 3");
    assert.is((await importWith("true", "--delete-others", "--dry-run")).exitCode, 0);
    assert.is(readFileSync(seen, "utf8"), '{"db":{"port":"2"}}\n');
    assert.equal(await contents(kv, "judged/"), ["db/port=1", "kept=1"]);
    assert.is((await importWith("true")).exitCode, 0);
    assert.is(await output(site, "get judged/db/port"), "2\n");
  },

  async "import --check writes nothing if the document changes meanwhile, also before batches"(site) {
    const kv = site.client();
    for (const count of [1, 1_001]) {
      const prefix = `raced-${count}/`;
      await kv.put(`${prefix}old`, "1");
      const line = `import ${file(JSON.stringify(numbered(count)))} --format=json --add-prefix=${prefix} --check=true`;
      await beforeEachTransaction(
        () => kv.put(`${prefix}new`, "1"),
        () => exitsWith(1, site, line),
      );
      assert.equal(await contents(kv, prefix), ["new=1", "old=1"]);
      await output(site, line);
    }
  },

  async "cp and mv keep a document whole, but ordinary keys may have keys below them"(site) {
    const kv = site.client();
    const text = 'db: {host: "a"}\ntag: "1"\nnotes: {example.com/team: "2"}\nlabels: {app: b}';
    await output(site, `import ${file(text)} --format=yaml --add-prefix=whole/`);
    for (const line of ["mv whole/tag whole/db", "cp --prefix whole/db/ whole/tag/"])
      assert.match((await exitsWith(2, site, line)).stderr, "both a value and keys below it");
    await output(site, "mv whole/db/host whole/db");
    await output(site, "mv whole/notes/example.com/team whole/labels/example.com/team");
    assert.equal(JSON.parse(await output(site, "export --prefix=whole/ --format=json")), {
      db: "a",
      labels: { app: "b", "example.com/team": "2" },
      tag: "1",
    });
    await fill(kv, "loose/", { a: "1", "b/c": "1" });
    assert.match((await exitsWith(0, site, "mv loose/a loose/b")).stderr, "no document");
  },

  async "an import in batches names the revision to roll back to"(site) {
    await site.client().put("batched", "");
    const { stdout, stderr } = await exitsWith(
      0,
      site,
      `-o json import ${pairsFile("batched/", numbered(1_001))}`,
    );
    const { startRevision, atomic } = JSON.parse(stdout);
    assert.is(atomic, false);
    assert.match(stderr, `--to ${startRevision}`);
    await output(site, `rollback --prefix batched/ --to ${startRevision}`);
    assert.equal(await contents(site.client(), "batched/"), []);
  },

  async "a dry run shows a diff, and signals drift by its exit code"(site) {
    const kv = site.client();
    const start = await fill(kv, "drift/", { a: "x\nold", b: "gone" });
    const sync = `import ${pairsFile("drift/", { a: "x\nnew", c: "" })} --prefix drift/ --delete-others`;
    const { stdout } = await exitsWith(1, site, `${sync} --dry-run --diff --exit-code`);
    assert.equal(stdout.split("\n"), [
      ...[
        `--- drift/a\t(revision ${start})`,
        "+++ drift/a\t(planned)",
        "@@ -1,2 +1,2 @@",
        " x",
        "-old",
        "+new",
      ],
      ...["--- drift/c\t(no such key)", "+++ drift/c\t(planned)", "@@ -0,0 +1,1 @@", "+"],
      ...[`--- drift/b\t(revision ${start})`, "+++ drift/b\t(no such key)", "@@ -1,1 +0,0 @@", "-gone"],
      ...["dry run: 2 would be written, 0 unchanged, 1 would be deleted", ""],
    ]);
    const [first] = (await output(site, `-o json ${sync} --dry-run --diff`)).split("\n");
    assert.equal(JSON.parse(first!), {
      change: "put",
      key: "drift/a",
      before: { value: "x\nold", modRevision: start },
      after: { value: "x\nnew" },
    });
    await exitsWith(2, site, `${sync} --diff`);
    await exitsWith(2, site, `${sync} --exit-code`);
    assert.equal(await contents(kv, "drift/"), ["a=x\nold", "b=gone"]);
    await output(site, sync);
    await output(site, `${sync} --dry-run --exit-code`);
    const back = await exitsWith(
      1,
      site,
      `rollback --prefix drift/ --to ${start} --dry-run --diff --exit-code`,
    );
    assert.match(back.stdout, "-new\n+old\n");
  },

  async "export does not read to the end of a large excluded level"(site) {
    const kv = site.client();
    for (let at = 0; at < 8; at++) await kv.put(`bulky/blobs/${at}`, Buffer.alloc(700_000));
    await fill(kv, "bulky/", { a: "1", z: "2" });
    const { stdout, stderr } = await exitsWith(0, site, "export --plain --prefix bulky/ --exclude blobs");
    assert.is(stdout, '{"key":"bulky/a","value":"1"}\n{"key":"bulky/z","value":"2"}\n');
    assert.match(stderr, "bulky/blobs/0");
    assert.not.match(stderr, "bulky/blobs/7");
    await output(site, "del --prefix bulky/");
  },
};
