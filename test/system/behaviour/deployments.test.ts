/** The commands of a pipeline that deploys configuration from a repository, on both engines. */
import { mkdirSync, readdirSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  beforeEachTransaction,
  beforeFirstTransaction,
  contents,
  directory,
  EXPIRING,
  exitsWith,
  fill,
  numbered,
  output,
} from "./commands/support.ts";
import { onBothEngines } from "./site.ts";

const SYNC = "--delete-others";

onBothEngines({
  async "diff names an --exclude pattern that matches nothing, and continues"(site) {
    const start = await fill(site.client(), "list/", { a: "1", local: "1" });
    await fill(site.client(), "list/", { a: "2", local: "2" });
    const line = `diff --at ${start} --prefix list/ --exclude local --exclude secrets`;
    assert.match((await exitsWith(0, site, line)).stderr, 'matches no key: "secrets";');
  },

  async "every command writes nothing if an --exclude pattern matches nothing"(site) {
    const kv = site.client();
    const start = await fill(kv, "typo/", { a: "1" });
    const last = await fill(kv, "typo/", { a: "2", "secrets/pw": "1" });
    const tree = directory({ a: "3", "secrets/pw": "sample" });
    const exported = directory({});
    const commands = [
      `import ${directory({ a: "3" })} --delete-others`,
      `import ${tree}`,
      `rollback --to ${start}`,
      `rollback --undo ${last}`,
      "export",
      `export ${exported}/file`,
      `export --dir ${exported}`,
    ];
    for (const command of commands) {
      const mistyped = `${command} --prefix typo/ --exclude secerts`;
      const { stdout, stderr } = await exitsWith(2, site, mistyped);
      assert.match(stderr, /nothing written.*"secerts"/);
      assert.is(stdout, "");
    }
    assert.equal(await contents(kv, "typo/"), ["a=2", "secrets/pw=1"]);
    assert.equal(readdirSync(exported), []);
    for (const command of [commands[0], commands[1], commands[2], "export"])
      await output(site, `${command} --prefix typo/ --exclude secrets`);
    assert.equal(await contents(kv, "typo/"), ["a=1", "secrets/pw=1"]);
  },

  async "one list of patterns, of which some are optional, works for every command"(site) {
    const kv = site.client();
    const start = await fill(kv, "same/", { a: "1", "secrets/pw": "1" });
    const list = "--exclude-optional .gitignore --exclude secrets";
    const tree = directory({ a: "2", ".gitignore": "" });
    for (const command of [`import ${tree} --delete-others`, "export --plain", `rollback --to ${start}`]) {
      const { stderr } = await exitsWith(0, site, `${command} --prefix same/ ${list}`);
      assert.not.match(stderr, "matches no key");
      await exitsWith(2, site, `${command} --prefix same/ ${list}s`);
    }
    assert.equal(await contents(kv, "same/"), ["a=1", "secrets/pw=1"]);
    await kv.put("same/secrets/pw", "2");
    assert.is(await output(site, `diff --prefix same/ --at ${start} --exclude-optional secrets`), "");
  },

  async "a rollback that writes nothing reports no revision to undo"(site) {
    const kv = site.client();
    const start = await fill(kv, "idle/", { a: "1" });
    await kv.put("idle-other", "1");
    const back = `rollback --prefix idle/ --to ${start} --output json`;
    assert.is(JSON.parse(await output(site, back)).revision, null);
    await kv.put("idle/a", "2");
    assert.is(JSON.parse(await output(site, back)).revision, (await kv.get("idle/a"))!.modRevision);
  },

  async "--delete-others rejects an empty directory if it would delete any key"(site) {
    const kv = site.client();
    await fill(kv, "moved/", { a: "1", "db/host": "1" });
    const tree = directory({ a: "1" });
    mkdirSync(`${tree}/common`);
    const sync = `import ${tree} --prefix moved/ ${SYNC}`;
    assert.match((await exitsWith(2, site, sync)).stderr, /empty directories.*"moved\/common\/"/);
    assert.equal(await contents(kv, "moved/"), ["a=1", "db/host=1"]);
    for (const option of ["--exclude common", "--assume-complete"]) await output(site, `${sync} ${option}`);
    assert.match((await exitsWith(0, site, sync)).stderr, /empty directories.*"moved\/common\/"/);
  },

  async "import rejects a pattern that matches only through the directory's path"(site) {
    await fill(site.client(), "cfg/", { "secrets/pw": "1" });
    const sync = `import ${directory({ "cfg/a": "1" })}/cfg ${SYNC} --exclude cfg/secrets`;
    assert.match((await exitsWith(2, site, `${sync} --prefix prod/`)).stderr, 'write "prod/secrets"');
    await output(site, `${sync} --prefix cfg/`);
  },

  async "import keeps a key that export --dir skipped"(site) {
    const kv = site.client();
    await fill(kv, "from/", { "sub/a": "new" });
    await kv.put("from/sub/x", "override", EXPIRING);
    await fill(kv, "to/", { "sub/x": "kept", "sub/gone/x": "" });
    const tree = directory({});
    await output(site, `export --prefix from/ --dir ${tree}`);
    for (const level of ["", "sub/"])
      await output(site, `import ${tree}/${level} --prefix to/${level} ${SYNC}`);
    assert.equal(await contents(kv, "to/"), ["sub/a=new", "sub/x=kept"]);
  },

  async "an atomic change conflicts with a change of a key that it does not write"(site) {
    const kv = site.client();
    const start = await fill(kv, "race/", { x: "on", y: "off" });
    await kv.put("race/x", "off");
    const tree = directory({ x: "on", y: "off" });
    for (const command of [`import ${tree} --delete-others`, `rollback --to ${start}`])
      for (const interfere of [
        () => kv.put("race/y", "on"),
        () => kv.delete("race/y"),
        () => kv.put("race/z", "new"),
      ]) {
        await beforeFirstTransaction(interfere, () => exitsWith(1, site, `${command} --prefix race/`));
        assert.equal(await contents(kv, "race/x"), ["=off"]);
        await kv.txn().put("race/y", "off").delete("race/z").commit();
      }
  },

  async "a large, busy prefix can be changed atomically, and no overlap goes unreported"(site) {
    const kv = site.client();
    await kv.put("busy/secrets/token", "");
    const start = await fill(kv, "busy/", numbered(1100));
    const back = `rollback --prefix busy/ --to ${start} --exclude secrets --output json`;
    let last = 0;
    let locks = 0;
    const churn = async (index: number): Promise<void> => {
      last = Math.max(last, index);
      await kv.lock(`busy/jobs/${locks++}`);
      await kv.put("busy/secrets/token", String(index));
    };
    await kv.put("busy/n0", "bad");
    assert.ok(JSON.parse(await beforeEachTransaction(churn, () => output(site, back))).atomic);
    for (const [overlapAt, exitCode] of [
      [0, 1],
      [last, 6],
    ] as const) {
      await fill(kv, "busy/", { n0: "bad", n1: "1" });
      await beforeEachTransaction(
        (index) => (index === overlapAt ? kv.put("busy/n1", "other") : churn(index)),
        () => exitsWith(exitCode, site, back),
      );
    }
  },

  async "the dry run of a refused rollback prints the diff first"(site) {
    const start = await fill(site.client(), "t/", { a: "1" });
    await fill(site.client(), "t-eu/", { a: "1" });
    const back = `rollback --prefix t --to ${start}`;
    assert.match((await exitsWith(2, site, back)).stderr, "separator");
    assert.match((await exitsWith(2, site, `${back} --dry-run --diff`)).stdout, "t-eu/a");
  },

  async "the patterns of an exported directory do not apply to a sibling whose name starts alike"(site) {
    const kv = site.client();
    await fill(kv, "sibling/", { "web/port": "1", "web/tmp/a": "1", "webhooks/tmp/a": "1" });
    const tree = directory({ "webhooks/url": "1" });
    await output(site, `export --prefix sibling/web/ --dir ${tree}/web --exclude tmp`);
    await output(site, `import ${tree} --prefix sibling/ ${SYNC}`);
    assert.equal(await contents(kv, "sibling/"), ["web/port=1", "web/tmp/a=1", "webhooks/url=1"]);
  },

  async "a diff escapes both values if one of them is not plain text"(site) {
    await fill(site.client(), "escape/", { a: "C:\\a\nx", b: "x\\r", c: "C:\\a" });
    const tree = directory({ a: "C:\\a\nx\r", b: "x\r", c: "C:\\b" });
    const diff = await output(site, `import ${tree} --prefix escape/ --dry-run --diff`);
    assert.equal(diff.match(/^[-+ ][Cx].*/gm), [
      " C:\\\\a",
      "-x",
      "+x\\r",
      "-x\\\\r",
      "+x\\r",
      "-C:\\a",
      "+C:\\b",
    ]);
  },

  async "the printed advice reverses an atomic change whose old values need several transactions"(site) {
    const kv = site.client();
    const start = await fill(kv, "shrink/", { port: "1" });
    for (const name of "abcde") await kv.put(`shrink/${name}`, "x".repeat(700_000));
    for (const command of [`import ${directory({ port: "1" })} ${SYNC}`, `rollback --to ${start}`]) {
      const { stderr } = await exitsWith(0, site, `${command} --prefix shrink/`);
      assert.is(await kv.count({ prefix: "shrink/" }), 1);
      await output(site, `rollback --prefix shrink/ ${/back with (--undo [^;\n]+)/.exec(stderr)![1]}`);
      assert.is(await kv.count({ prefix: "shrink/" }), 6);
    }
  },

  async "the advice for a file that has become a directory includes the way back"(site) {
    const kv = site.client();
    const start = await fill(kv, "split/", { db: "old" });
    const sync = `import ${directory({ "db/host": "new" })} --prefix split/ ${SYNC}`;
    assert.match((await exitsWith(2, site, sync)).stderr, /with del.*--to and a revision before the del/);
    for (const command of ["del split/db", sync, `rollback --prefix split/ --strict --to ${start}`])
      await output(site, command);
    assert.equal(await contents(kv, "split/"), ["db=old"]);
  },

  async "diff and log suggest --prefix for a key that they do not find"(site) {
    const start = await fill(site.client(), "q/", { a: "1" });
    for (const command of [`diff q/ --at ${start}`, "log q/"])
      assert.match((await exitsWith(0, site, command)).stderr, "--prefix");
    assert.is((await exitsWith(0, site, `diff q/a --at ${start}`)).stderr, "");
  },

  async "rollback --undo explains that its revision was compacted"(site) {
    const kv = site.client();
    const { revision } = await kv.put("compacted", "1");
    await kv.put("compacted", "2");
    await output(site, `compact ${(await kv.put("compacted", "3")).revision}`);
    assert.match((await exitsWith(4, site, `rollback --undo ${revision}`)).stderr, "from a backup");
  },
});

test.run();
