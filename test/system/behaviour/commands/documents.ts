/** Configuration files go into the store and come out again. */
import { deepStrictEqual } from "node:assert";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { StoreReader } from "../../../../src/kv/bulk/reading/store-reader.ts";
import fc from "../../../support/fast-check.ts";
import { anyDocument } from "../../../support/generated-documents.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import type { Site } from "../site.ts";
import {
  beforeEachTransaction,
  type CommandTests,
  contents,
  directory,
  EXPIRING,
  exitsWith,
  file,
  fill,
  numbered,
  output,
  run,
} from "./support.ts";

function importOf(prefix: string, document: object): string {
  return `import --format=json ${file(JSON.stringify(document))} --add-prefix=${prefix}`;
}

async function assertDocument(site: Site, prefix: string, expected: object): Promise<void> {
  deepStrictEqual(JSON.parse(await output(site, `export --format=json --prefix=${prefix}`)), expected);
}

async function reviewedRevision(site: Site, line: string): Promise<string> {
  return /--if-revision (\d+)/.exec((await exitsWith(0, site, `${line} --dry-run`)).stderr)![1]!;
}

export const DOCUMENTS: CommandTests = {
  async "each generated document replaces the previous one, and comes out as it went in"(site) {
    await fc.assert(
      fc.asyncProperty(anyDocument, async (document) => {
        await output(site, `${importOf("doc1/", document)} --delete-others`);
        await assertDocument(site, "doc1/", document);
        const yaml = file(await output(site, "export --format=yaml --prefix=doc1/"));
        await output(
          site,
          `import --format=yaml ${yaml} --add-prefix=doc1/ --delete-others --dry-run --exit-code`,
        );
      }),
      { numRuns: 15 },
    );
  },

  async "the marks of quotes alone do not make a change too large for one transaction"(site) {
    // The values fit in a move on a gateway or a native cluster, but not together with a key of marks for each map.
    const count = (await new StoreReader(site.client()).isGateway()) ? 22 : 200;
    const tenants = Object.fromEntries(
      Array.from({ length: count }, (_, at) => [`t${at}`, { host: `h${at}`, plan: "free" }]),
    );
    await output(site, importOf("quoted1/", { ...tenants, version: "1.10" }));
    await output(site, "mv --prefix quoted1/ quoted2/");
    await output(site, "put quoted2/t7/host 1234");
    await assertDocument(site, "quoted2/", {
      ...tenants,
      t7: { host: "1234", plan: "free" },
      version: "1.10",
    });
    assert.is(await site.client().count({ prefix: "quoted1/" }), 0);
  },

  async "only exceptions have marks, a put takes effect, and a dry run sees a changed type"(site) {
    const kv = site.client();
    await output(site, importOf("doc2/", { db: { port: 1, tls: false }, web: { on: "false", cpu: null } }));
    assert.equal(await contents(kv, "doc2/"), [
      "db/port=1",
      "db/tls=false",
      'web/.sundial-types={"cpu":"null","on":"string"}',
      "web/cpu=",
      "web/on=false",
    ]);
    for (const change of [{ db: { tls: "false" } }, { web: { on: false } }, { web: { cpu: "" } }])
      await exitsWith(1, site, `${importOf("doc2/", change)} --dry-run --exit-code`);
    await kv.put("doc2/web/cpu", "2");
    await assertDocument(site, "doc2/web/", { on: "false", cpu: 2 });
    await output(site, `${importOf("doc2/", { db: { port: 1 } })} --delete-others`);
    assert.equal(await contents(kv, "doc2/"), ["db/port=1"]);
  },

  async "marks that a put or a deletion has left without effect are no difference"(site) {
    const kv = site.client();
    await output(site, importOf("doc13/", { url: null, tag: "1", id: "2", old: { "a/b": "3" } }));
    await kv.txn().put("doc13/url", "x").put("doc13/tag", "latest").delete("doc13/old/a/b").commit();
    const syncing = (id: unknown): string =>
      `${importOf("doc13/", { url: "x", tag: "latest", id })} --delete-others`;
    await exitsWith(0, site, `${syncing("2")} --dry-run --exit-code`);
    await exitsWith(1, site, `${syncing(2)} --dry-run --exit-code`);
    await output(site, syncing(2));
    assert.equal(await contents(kv, "doc13/"), [
      '.sundial-types={"tag":"string","url":"string"}',
      "id=2",
      "tag=latest",
      "url=x",
    ]);
  },

  async "a put keeps the quotes of the file, and --type states another type"(site) {
    await output(
      site,
      `import --format=yaml ${file('tag: "a3f9"\nplain: a3f9\nid: a3f9\n')} --add-prefix=doc30/`,
    );
    for (const line of [
      "tag 1234e56",
      "plain 5",
      "id 61e9540",
      "pin 1 --type=string",
      "cpu null --type=null",
    ])
      await output(site, `put doc30/${line}`);
    const others = { id: "61e9540", pin: "1", cpu: null };
    await assertDocument(site, "doc30/", { tag: "1234e56", plain: 5, ...others });
    await output(site, "put doc30/tag 2 --type=number --if-exists");
    await exitsWith(2, site, "put doc30/tag two --type=number");
    await exitsWith(1, site, "put doc30/plain 6 --type=string --if-absent");
    await assertDocument(site, "doc30/", { tag: 2, plain: 5, ...others });
  },

  async "names and strings come out of a YAML file with the quotes that they had"(site) {
    const text = '200:\n  on: "a"\n404: "5"\n"500": b\n';
    await output(site, `import --format=yaml ${file(text)} --add-prefix=doc31/a/`);
    await output(site, "mv --prefix doc31/a/ doc31/b/");
    assert.is(await output(site, "export --format=yaml --prefix=doc31/b/"), text);
    await assertDocument(site, "doc31/", { b: { 200: { on: "a" }, 404: "5", 500: "b" } });
    assert.equal(await contents(site.client(), "doc31/a/"), []);
  },

  async "a file that release 2.0 imported shows no drift, and gets its quotes from the next import"(site) {
    await fill(site.client(), "doc32/", { tag: "a3f9", 404: "x" });
    const line = `import --format=yaml ${file('tag: "a3f9"\n404: x\n')} --add-prefix=doc32/ --delete-others`;
    await exitsWith(0, site, `${line} --dry-run --exit-code`);
    assert.is(await output(site, line), "OK 0 written, 2 unchanged, 0 deleted\n");
    await output(site, "put doc32/tag 1.10");
    assert.is(await output(site, "export --format=yaml --prefix=doc32/"), '404: x\ntag: "1.10"\n');
  },

  async "a change of marks alone, as release 2.0 made it, can be undone and fails a review"(site) {
    const kv = site.client();
    await kv.put("doc33/port", "80");
    const line = importOf("doc33/", { port: 81 });
    const reviewed = await reviewedRevision(site, line);
    const { revision } = await kv.put("doc33/.sundial-types", '{"port":"string"}');
    await exitsWith(1, site, `${line} --if-revision=${reviewed}`);
    await output(site, `rollback --undo ${revision}`);
    await assertDocument(site, "doc33/", { port: 80 });
  },

  async "imports of different names conflict neither with each other nor with a review"(site) {
    const line = importOf("doc34/", { reviewed: "0" });
    const reviewed = await reviewedRevision(site, line);
    const documents = Array.from({ length: 6 }, (_, at) => ({ [`build${at}`]: `${at}` }));
    await Promise.all(documents.map((document) => output(site, importOf("doc34/", document))));
    await output(site, `${line} --if-revision=${reviewed}`);
    await assertDocument(site, "doc34/", Object.assign({ reviewed: "0" }, ...documents));
  },

  async "dry runs, counts, differences and the log name a setting whose type changes"(site) {
    const { revision } = JSON.parse(
      await output(site, `${importOf("doc35/", { "-a": 1, b: 1, c: 1 })} -o json`),
    );
    const line = importOf("doc35/", { "-a": "1", b: "1", c: 1 });
    assert.match(
      await output(site, `${line} --dry-run`),
      /^put\tdoc35\/-a\nput\tdoc35\/b\ndry run: 2 would be written, 1 unchanged/,
    );
    const texts = [await output(site, `${line} --dry-run --diff`)];
    await output(site, line);
    texts.push(
      await output(site, `diff --prefix doc35/ ${revision}`),
      await output(site, "log --prefix doc35/ --patch"),
    );
    for (const text of texts)
      for (const name of ["-a", "b"])
        assert.match(text, new RegExp(`--- doc35/${name}\t.*, number\\)\n\\+.*, string\\)`));
    assert.not.match(texts.join() + (await output(site, "log --prefix doc35/")), "sundial-types");
  },

  async "an input that cannot have contained the marks leaves them as they are"(site) {
    await output(site, importOf("doc36/", { tag: "1.10", id: "1" }));
    await output(site, `import ${file('{"key":"doc36/tag","value":"1.20"}\n')}`);
    await output(
      site,
      `import ${file(await output(site, "export --prefix doc36/ --exclude .sundial-types"))}`,
    );
    await assertDocument(site, "doc36/", { tag: "1.20", id: "1" });
  },

  async "each batch of a large directory brings the marks of its values"(site) {
    const names = Array.from({ length: 1_200 }, (_, at) => `${at}`.padEnd(150, "x"));
    const document = Object.fromEntries(names.map((name) => [name, "1"]));
    const checkTypes = async (): Promise<void> =>
      assert.not.match((await run(site, "export --format=json --prefix=doc37/")).stdout, ": 1");
    await beforeEachTransaction(checkTypes, () => output(site, importOf("doc37/a/", document)));
    await beforeEachTransaction(checkTypes, () => output(site, "mv --prefix doc37/a/ doc37/b/ --batches"));
    await assertDocument(site, "doc37/", { b: document });
    assert.equal(await contents(site.client(), "doc37/a/"), []);
  },

  async "an import keeps the marks of the keys that stay"(site) {
    await output(site, importOf("doc3/", { a: "1", b: "2", "x/y": 3, old: { secret: "4", gone: "5" } }));
    await output(site, importOf("doc3/", { a: 1, c: null, x: { y: 3 } }));
    const rest = { a: 1, b: "2", c: null, x: { y: 3 } };
    await assertDocument(site, "doc3/", { ...rest, old: { secret: "4", gone: "5" } });
    await output(site, `${importOf("doc3/", { a: 1 })} --delete-others --exclude=secret --exclude=b`);
    await assertDocument(site, "doc3/", { a: 1, b: "2", old: { secret: "4" } });
    assert.is(await output(site, "get doc3/old/.sundial-types"), '{"secret":"string"}\n');
  },

  async "an import does not make a name both a value and a map"(site) {
    await output(site, importOf("doc11/", { db: "url", web: { port: 1 }, none: {}, "a/b": 1 }));
    await site.client().lock("doc11/job", EXPIRING);
    for (const [change, key] of [
      [{ db: { host: "x" } }, '"doc11/db"'],
      [{ web: 1, z: 1 }, '"doc11/web/port"'],
    ] as const)
      assert.match((await exitsWith(2, site, importOf("doc11/", change))).stderr, key);
    await output(site, importOf("doc11/", { none: { x: 1 }, web: null, a: 1, job: 1, "db/x": 1 }));
    await output(site, `${importOf("doc11/", { db: { host: "x" }, web: 1 })} --delete-others`);
    await assertDocument(site, "doc11/", { db: { host: "x" }, web: 1 });
  },

  async "marks follow a section, a copy, a directory and an undo, and can be excluded"(site) {
    const section = { tag: "1.10", "a/b": null };
    const input = importOf("doc4/a/", { other: "1", web: section });
    await output(site, `${input} --strip-prefix=web/`);
    await output(site, "cp --prefix doc4/a/ doc4/b/");
    const tree = scratchDirectory();
    await output(site, `export --prefix=doc4/b/ --dir=${tree}`);
    await output(site, `import ${tree} --prefix=doc4/c/`);
    const { revision } = JSON.parse(await output(site, `${importOf("doc4/c/", { tag: 2 })} --output=json`));
    await output(site, `rollback --undo ${revision}`);
    await assertDocument(site, "doc4/c/", section);
    await output(
      site,
      `${importOf("doc4/d/", { other: "1", web: section })} --prefix=doc4/d/web/ --delete-others`,
    );
    await assertDocument(site, "doc4/d/", { web: section });
    await output(site, `${importOf("doc4/e/", { tag: "1" })} --exclude=.sundial-types`);
    assert.equal(await contents(site.client(), "doc4/e/"), ["tag=1"]);
  },

  async "a copy into a directory keeps the types of the keys that it does not replace"(site) {
    await output(site, importOf("doc20/from/", { tag: "1.10", size: 2 }));
    await output(site, importOf("doc20/to/", { size: "1", pin: "1234" }));
    await output(site, "cp --prefix doc20/from/ doc20/to/");
    await assertDocument(site, "doc20/to/", { tag: "1.10", size: 2, pin: "1234" });
  },

  async "a copy from a directory without marks drops those of the keys that it replaces"(site) {
    await output(site, importOf("doc21/from/", { port: 8080, same: 1, db: { proxy: "" } }));
    for (const [to, command] of [
      ["doc21/a/", "cp"],
      ["doc21/b/", "cp --batches"],
      ["doc21/c/", "mv"],
    ] as const) {
      await output(site, importOf(to, { port: "80", same: "1", pin: "1234", db: { proxy: null } }));
      await output(site, `${command} --prefix doc21/from/ ${to}`);
      await assertDocument(site, to, { port: 8080, same: 1, pin: "1234", db: { proxy: "" } });
    }
  },

  async "a prefix that ends inside a name takes its marks along"(site) {
    await output(site, importOf("doc22/", { db_pin: "1234", db_port: 1, pg_port: "2", tag: "1.10" }));
    await output(site, "mv --prefix doc22/db_ doc22/pg_");
    await output(site, "cp --prefix doc22/pg_ doc22/pg/");
    const pg = { pin: "1234", port: 1 };
    await assertDocument(site, "doc22/", { pg_pin: "1234", pg_port: 1, tag: "1.10", pg });
    assert.is(await output(site, "get doc22/.sundial-types"), '{"pg_pin":"string","tag":"string"}\n');
  },

  async "a rollback of some keys restores their types, and keeps those of the others"(site) {
    const deploy = async (document: object): Promise<number> =>
      JSON.parse(await output(site, `${importOf("doc23/", document)} --delete-others --output=json`))
        .revision;
    const old = { tag: "1.10", cpu: null, port: 1, "a/b": { c: 1 }, id: "1", kept: 1 };
    const before = await deploy(old);
    const changed = await deploy({ tag: 2, cpu: 4, port: "2", id: 2, kept: "2" });
    await output(site, `rollback doc23/tag --to ${before}`);
    await output(site, `rollback doc23/cpu --undo ${changed}`);
    await output(site, `rollback doc23/port --undo ${changed}`);
    await output(site, `rollback --prefix doc23/a/b/ --to ${before}`);
    await assertDocument(site, "doc23/", { ...old, id: 2, kept: "2" });
    await output(site, `rollback --prefix doc23/ --to ${before} --exclude kept`);
    await assertDocument(site, "doc23/", { ...old, kept: "2" });
  },

  async "a move that is undone key by key keeps its type, also after another move"(site) {
    await output(site, importOf("doc24/", { a: "1", b: "2" }));
    const { revision } = JSON.parse(await output(site, "mv doc24/a doc24/x --output=json"));
    await output(site, "mv doc24/b doc24/y");
    for (const key of ["doc24/a", "doc24/x"]) await output(site, `rollback --undo ${revision} ${key}`);
    assert.equal(await contents(site.client(), "doc24/"), [
      '.sundial-types={"a":"string","y":"string"}',
      "a=1",
      "y=2",
    ]);
  },

  async "cp and mv of one key carry its mark"(site) {
    await output(site, importOf("doc12/", { tag: "1.10", n: 1, db: { pw: "123", ca: null }, "a/b": "2" }));
    for (const line of [
      "mv doc12/tag doc12/version",
      "cp doc12/db/ca doc12/db/ca2",
      "mv doc12/db/pw doc12/new/",
      "cp doc12/a/b doc12/a/c",
      "cp doc12/version doc12/old",
      "cp doc12/n doc12/old",
    ])
      await output(site, line);
    const rest = { version: "1.10", n: 1, old: 1, db: { ca: null, ca2: null }, "a/b": "2", "a/c": "2" };
    await assertDocument(site, "doc12/", { ...rest, new: { pw: "123" } });
    await output(site, "mv doc12/new/pw doc12/pw");
    await assertDocument(site, "doc12/", { ...rest, pw: "123" });
    assert.equal(await contents(site.client(), "doc12/new/"), []);
  },

  async "marks that exceed one value continue in further keys"(site) {
    const names = Array.from({ length: 50 }, (_, at) => `${at}`.padEnd(3_000, "x"));
    const document = Object.fromEntries(names.map((name) => [name, null]));
    await output(site, importOf("doc5/", document));
    assert.is(await output(site, "count --prefix doc5/.sundial-types"), "3\n");
    await output(site, importOf("doc5/", { a: "1" }));
    await assertDocument(site, "doc5/", { ...document, a: "1" });
    await output(site, `${importOf("doc5/", { a: "1" })} --delete-others`);
    assert.equal(await contents(site.client(), "doc5/"), ['.sundial-types={"a":"string"}', "a=1"]);
  },

  async "an export leaves out locks and expiring keys, and fails without a document"(site) {
    const kv = site.client();
    await fill(kv, "doc6/", { "db/host": "db1", "db/port": "80" });
    await kv.lock("doc6/db", EXPIRING);
    await kv.put("doc6/web1", "up", EXPIRING);
    const exporting = "export --format=env --prefix=doc6/";
    const { stdout, stderr } = await exitsWith(0, site, exporting);
    assert.is(stdout, "DB_HOST=db1\nDB_PORT=80\n");
    assert.match(stderr, /--with-expiring.*doc6\/web1/);
    assert.is(await output(site, `${exporting} --with-expiring`), `${stdout}WEB1=up\n`);
    await kv.put("doc6/db", "x");
    for (const [exitCode, line, problem] of [
      [2, exporting, 'the key "doc6/db" has a value'],
      [2, "export --format=env --prefix=doc6", "separator"],
      [1, `${exporting}none/`, "no values"],
    ] as const) {
      const result = await exitsWith(exitCode, site, line);
      assert.match(result.stderr, problem);
      assert.is(result.stdout, "");
    }
  },

  async "an export replaces an earlier export, but no file that someone wrote"(site) {
    const path = join(scratchDirectory(), "values.yaml");
    for (const port of [1, 2]) {
      await site.client().put("doc7/port", `${port}`);
      await output(site, `export --format=yaml --prefix=doc7/ ${path}`);
      assert.is(readFileSync(path, "utf8"), `port: ${port}\n`);
    }
    writeFileSync(path, "port: 3 # ours\n");
    await exitsWith(2, site, `export --format=yaml --prefix=doc7/ ${path}`);
    assert.is(readFileSync(path, "utf8"), "port: 3 # ours\n");
    await exitsWith(2, site, `export --format=json --prefix=doc7/ ${path}.yaml`);
  },

  async "layers are written as one revision, and each file's name states its format"(site) {
    const root = directory({
      "base.yaml": "db: {host: a, port: '1'}\nzones: [a, b]\n",
      "prod.json": '{"db": {"port": 2}, "zones": ["c"]}',
      "bad.yaml": "a: 1\nb: !include x\n",
      "blank.yaml": "",
      "app.properties": "title=Shop #1\n",
      "app.toml": "port = 80\n",
      "old.yaml": '{"key":"exported","value":"1"}\n',
    });
    const importing = (names: string): string =>
      `import ${names.replace(/\w+\.\w+/g, (name) => join(root, name))} --add-prefix=doc8/`;
    for (const [names, problem] of [
      ["base.yaml bad.yaml", "bad.yaml:2:"],
      ["base.yaml blank.yaml", "blank.yaml:1: the file is empty"],
      ["base.yaml old.yaml", "only configuration files"],
      ["app.properties --format=env", "is a .properties file"],
      ["app.toml --format=env", "is a .toml file"],
    ] as const)
      assert.match((await exitsWith(2, site, importing(names))).stderr, problem);
    const result = JSON.parse(await output(site, `${importing("base.yaml prod.json")} --output=json`));
    assert.equal([result.written, result.atomic], [3, true]);
    await output(site, importing("old.yaml"));
    await assertDocument(site, "doc8/", { db: { host: "a", port: 2 }, zones: ["c"], exported: 1 });
  },

  async "--if-revision writes nothing if a key of the import has changed since the dry run"(site) {
    const kv = site.client();
    const line = `${importOf("doc9/", { a: 2, b: 1 })} --delete-others`;
    for (const interfere of [
      () => kv.put("doc9/a", "3"),
      () => kv.put("doc9/a", "2"),
      () => kv.delete("doc9/b"),
      () => kv.put("doc9/new", "1"),
      () => output(site, importOf("doc9/", { b: "1" })),
    ]) {
      await output(site, `${importOf("doc9/", { a: 1, b: 1 })} --delete-others`);
      const revision = await reviewedRevision(site, line);
      await interfere();
      const before = await contents(kv, "doc9/");
      assert.match(
        (await exitsWith(1, site, `${line} --if-revision=${revision}`)).stderr,
        /changed after.*doc9/,
      );
      assert.equal(await contents(kv, "doc9/"), before);
    }
    const revision = await reviewedRevision(site, line);
    await exitsWith(4, site, `${line} --if-revision=${Number(revision) + 1_000}`);
    const large = importOf("doc9/", { ...numbered(1_001), a: 2 });
    await exitsWith(1, site, `${large} --if-revision=0`);
    await kv.put("doc9-other", "1");
    await kv.put("doc9/registered", "1", EXPIRING);
    await output(site, `${line} --if-revision=${revision}`);
    assert.equal(await contents(kv, "doc9/"), ["a=2", "b=1", "registered=1"]);
  },

  async "--diff shows the changed item of a list"(site) {
    await output(site, importOf("doc10/", { routes: [{ id: "a", uri: "old" }] }));
    const diff = await output(
      site,
      `${importOf("doc10/", { routes: [{ id: "a", uri: "new" }] })} --dry-run --diff`,
    );
    assert.match(diff, '     "id": "a",\n-    "uri": "old"\n+    "uri": "new"\n');
  },
};
