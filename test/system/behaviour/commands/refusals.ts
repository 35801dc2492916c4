/** The mistakes that stop a bulk command before its first write, each with the nearest input that passes. */
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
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
  output,
} from "./support.ts";

/** Runs a command that must exit with 2, name the problem, and send no transaction. */
async function refused(site: Site, line: string, problem: string | RegExp): Promise<void> {
  let transactions = 0;
  const { stderr } = await beforeEachTransaction(
    async () => (transactions += 1),
    () => exitsWith(2, site, line),
  );
  assert.match(stderr, problem, `${line}: ${stderr}`);
  assert.is(transactions, 0, line);
}

const pair = (key: string, value: string, fields: object = {}): string =>
  `${JSON.stringify({ key, value, ...fields })}\n`;

export const REFUSALS: CommandTests = {
  async "a hand-written file needs no marks, with or without --strict"(site) {
    const input = file(pair("hand/a", "1") + pair("hand/b", "2"));
    for (const option of ["", " --strict"]) {
      const { stderr } = await exitsWith(0, site, `import ${input} --prefix hand/ --delete-others${option}`);
      assert.not.match(stderr, "mark");
    }
  },

  async "a prefix without a separator is refused only if the plan reaches a sibling"(site) {
    const kv = site.client();
    const start = await fill(kv, "sep/", {
      "cfg/a": "1",
      "cfg-dev/a": "1",
      "one/a": "1",
      job1: "1",
      job2: "1",
    });
    await fill(kv, "sep/", { "cfg/a": "2", job1: "2", job2: "2" });
    await output(site, `rollback --prefix sep/cfg --to ${start}`);
    await output(site, `rollback --prefix sep/job --to ${start}`);
    await output(site, `import ${file(pair("sep/one/b", "1"))} --prefix sep/one --delete-others`);
    await output(site, "mv --prefix sep/one sep/two");
    const last = await fill(kv, "sep/", { "cfg-dev/a": "2" });
    for (const line of [
      `rollback --prefix sep/cfg --to ${start}`,
      `rollback --prefix sep/cfg --undo ${last}`,
      `import ${file(pair("sep/cfg/a", "3"))} --prefix sep/cfg --delete-others`,
      "cp --prefix sep/cfg sep/new",
      "mv --prefix sep/cfg sep/new",
    ])
      await refused(site, line, /separator.*"sep\/cfg-dev\/a"/);
    await output(site, `import ${file(pair("sep/cfg/a", "3"))} --prefix sep/cfg`);
    assert.equal(await contents(kv, "sep/"), ["cfg-dev/a=2", "cfg/a=3", "job1=1", "job2=1", "two/b=1"]);
  },

  async "a prefix without a level of its own has no siblings"(site) {
    const kv = site.client();
    const start = await fill(kv, "month/", { "2026-02-01/a": "1" });
    const last = await fill(kv, "month/", { "2026-01-05/a": "1", "2026-01-06/a": "1" });
    // The queue of a lock is no level.
    await kv.lock("month/2026-01", EXPIRING);
    const exported = file(await output(site, "export --prefix month/2026-01"));
    for (const line of [
      `import ${exported} --delete-others`,
      "cp --prefix month/2026-01 month/copy",
      "del --prefix month/copy",
      `rollback --prefix month/2026-01 --undo ${last} --dry-run`,
      `rollback --prefix month/2026-01 --to ${start} --dry-run`,
      "del --prefix month/2026-01",
    ])
      await output(site, line);
    assert.equal(await contents(kv, "month/2026-02"), ["-01/a=1"]);
    assert.is(await kv.count({ prefix: "month/" }), 1);
  },

  async "del and txn refuse a prefix that has a level of its own and reaches other keys"(site) {
    const kv = site.client();
    const txn = `txn ${file("del --prefix gone/cfg")}`;
    for (const own of ["cfg/a", "cfg:a", "cfg.a"])
      for (const sibling of ["cfg-dev/a", "cfg2", "cfg_old"]) {
        await fill(kv, "gone/", { cfg: "1", [own]: "1", [sibling]: "1" });
        for (const line of ["del --prefix gone/cfg", "del --prefix gone/cfg --dry-run", txn])
          await refused(site, line, new RegExp(`"gone/${sibling}".*--raw-prefix`));
        await kv.delete(`gone/${sibling}`);
        assert.is(await output(site, "del --prefix gone/cfg"), "OK 2 keys are gone\n");
      }
    await fill(kv, "gone/", { "cfg/a": "1" });
    await kv.lock("gone/cfg-dev", EXPIRING);
    await refused(site, "del --prefix gone/cfg --with-locks", "gone/cfg-dev/");
    await output(site, txn);
  },

  async "--raw-prefix reaches siblings on purpose"(site) {
    const kv = site.client();
    const both = { "cfg/a": "1", "cfg-dev/a": "1" };
    const start = await fill(kv, "raw/", { other: "1" });
    for (const line of [
      "del --prefix raw/cfg",
      `txn ${file("del --prefix raw/cfg")}`,
      `rollback --prefix raw/cfg --to ${start}`,
      "mv --prefix raw/cfg raw/new",
    ]) {
      await fill(kv, "raw/", both);
      await refused(site, line, "--raw-prefix");
      await output(site, `${line} --raw-prefix`);
      assert.equal(await contents(kv, "raw/cfg"), [], line);
    }
    const exported = file(await output(site, "export --prefix raw/new --raw-prefix"));
    await kv.put("raw/new-dev/b", "1");
    await output(site, `import ${exported} --delete-others --raw-prefix`);
    await output(site, "mv --prefix raw/new/ raw/joined --raw-prefix");
    assert.equal(await contents(kv, "raw/"), ["joineda=1", "new-dev/a=1", "other=1"]);
  },

  async "a new prefix must not run into the names behind it"(site) {
    await fill(site.client(), "join/from/", { port: "1" });
    for (const command of [
      `import ${directory({ port: "1" })} --prefix`,
      `import ${file("port=1")} --format=env --add-prefix`,
      `import ${file(pair("v/port", "1"))} --strip-prefix v/ --add-prefix`,
      "cp --prefix join/from/",
    ]) {
      await refused(site, `${command} join/to`, '"join/toport"');
      await output(site, `${command} join/to-`);
    }
    await output(site, `import ${file(pair("/port", "1"))} --add-prefix join/to`);
    assert.equal(await contents(site.client(), "join/to"), ["-port=1", "/port=1"]);
  },

  async "neither an export nor the prefix that it records reaches a sibling"(site) {
    const kv = site.client();
    await fill(kv, "rec/", { "cfg/a": "1", "cfg/b": "1" });
    const sync = `import ${file(await output(site, "export --prefix rec/cfg"))} --delete-others`;
    await kv.put("rec/cfg/extra", "1");
    assert.is(await output(site, sync), "OK 0 written, 2 unchanged, 1 deleted\n");
    await kv.put("rec/cfg-dev/a", "1");
    for (const line of [sync, "export --prefix rec/cfg", `export --prefix rec/cfg --dir ${directory({})}`])
      await refused(site, line, /separator.*"rec\/cfg-dev\/a"/);
    await output(site, "export --prefix rec/cfg --exclude cfg-dev");
    await output(site, `${sync} --prefix rec/cfg/`);
    assert.equal(await contents(kv, "rec/"), ["cfg-dev/a=1", "cfg/a=1", "cfg/b=1"]);
    // Only the input shows that the prefix is a level.
    await output(site, "del --prefix rec/");
    await kv.put("rec/cfg2", "1");
    await refused(site, sync, '"rec/cfg2"');
  },

  async "cp and mv make no expiring target permanent, and no permanent target expire"(site) {
    const kv = site.client();
    await fill(kv, "expiry/", { "a/k": "a", "b/k": "b" });
    for (const name of ["c", "d"]) await kv.put(`expiry/${name}/k`, name, EXPIRING);
    for (const name of ["cp", "mv"])
      for (const [options, rest] of [
        ["", "k"],
        [" --prefix", ""],
        [" --prefix --batches", ""],
      ]) {
        const line = (from: string, to: string): string =>
          `${name}${options} expiry/${from}/${rest} expiry/${to}/${rest}`;
        await refused(site, line("a", "c"), /become permanent.*"expiry\/c\/k"/);
        await refused(site, line("c", "a"), /would expire.*"expiry\/a\/k"/);
      }
    await output(site, "cp --prefix expiry/a/ expiry/b/");
    await output(site, "cp --prefix expiry/c/ expiry/d/");
    await kv.put("expiry/a/old/k", "old", EXPIRING);
    await output(site, "mv --prefix expiry/a/ expiry/a/old/");
    assert.equal(await contents(kv, "expiry/"), ["a/old/k=a", "a/old/old/k=old", "b/k=a", "c/k=c", "d/k=c"]);
  },

  async "a new prefix must not double the separator that the old one lacks"(site) {
    await fill(site.client(), "twice/", { "stg/port": "1", job1: "1" });
    const strip = `import ${file(pair("twice/stg/port", "1"))} --strip-prefix`;
    for (const line of [
      (from: string, to: string) => `${strip} ${from} --add-prefix ${to}`,
      (from: string, to: string) => `cp --prefix ${from} ${to}`,
      (from: string, to: string) => `mv --prefix ${from} ${to}`,
    ]) {
      await refused(site, line("twice/stg", "twice/prod/"), '"twice/prod//port"');
      await output(site, `${line("twice/stg", "twice/prod")} --dry-run`);
      await output(site, line("twice/stg/", "twice/prod/"));
    }
    await output(site, "mv --prefix twice/job twice/jobs/");
    assert.equal(await contents(site.client(), "twice/"), ["jobs/1=1", "prod/port=1"]);
  },

  async "--delete-others refuses a directory above or below the one that the prefix stands for"(site) {
    const kv = site.client();
    const tree = directory({ "level/cfg/port": "1", "level/cfg/db/host": "1" });
    const sync = (path: string): string => `import ${tree}/${path} --prefix level/cfg/ --delete-others`;
    await output(site, sync("level/cfg"));
    for (const path of [".", "level", "level/cfg/db"])
      await refused(site, sync(path), /another level.*"level\/cfg\/db\/host"/);
    const renamed = directory({ "new/port": "1", "new/db/host": "1" });
    await output(site, `import ${renamed} --prefix level/cfg/ --delete-others --dry-run`);
    await output(site, `import ${tree}/level --prefix level/cfg/`);
    await output(site, sync("level"));
    assert.equal(await contents(kv, "level/cfg/"), ["cfg/db/host=1", "cfg/port=1"]);
    await output(site, sync("level/cfg"));
    assert.equal(await contents(kv, "level/cfg/"), ["db/host=1", "port=1"]);
  },

  async "a name that two levels share hides no wrong directory, but keys may move if another stays"(site) {
    const kv = site.client();
    const files = { port: "1", "db/port": "2", "db/host": "3", "db/user": "4" };
    await fill(kv, "shared/cfg/", files);
    const sync = (path: string): string => `import ${path} --prefix shared/cfg/ --delete-others`;
    const tree = directory({ port: "0", "cfg/port": "1", "cfg/db/port": "2", "cfg/db/host": "3" });
    for (const path of [tree, `${tree}/cfg/db`]) await refused(site, sync(path), "another level");
    await output(site, sync(directory({ port: "1", "cfg/db/port": "2", "cfg/db/host": "3" })));
    assert.equal(await contents(kv, "shared/cfg/"), ["cfg/db/host=3", "cfg/db/port=2", "port=1"]);
  },

  async "a partial undo takes no equal value for a move, and prints its reversal"(site) {
    const kv = site.client();
    await fill(kv, "half/", { replicas: "2", retries: "3" });
    const { revision } = await kv.txn().delete("half/retries").put("half/replicas", "3").commit();
    const { stderr } = await exitsWith(0, site, `rollback --undo ${revision} half/replicas`);
    assert.match(stderr, /partial undo.*\n.*--undo \d+/);
    assert.equal(await contents(kv, "half/"), ["replicas=2"]);
    await output(site, `rollback --undo ${revision}`);
    assert.equal(await contents(kv, "half/"), ["replicas=2", "retries=3"]);
    assert.match((await exitsWith(0, site, `rollback --undo ${revision}`)).stderr, "nothing is left to undo");
  },

  async "an export is not written to a variant of .env"(site) {
    const command = `export --prefix variant/ ${directory({})}/.env`;
    await refused(site, `${command}.production`, ".jsonl");
    for (const ending of [".jsonl", ".production.jsonl"]) await output(site, command + ending);
  },

  async "an empty prefix is taken for an unset variable"(site) {
    const kv = site.client();
    const command = `import ${directory({ "unset/a": "1" })}`;
    for (const option of ["--prefix=", "--add-prefix=", "--strip-prefix=", "--prefix=unset/ --add-prefix="])
      await refused(site, `${command} ${option}`, "prefix is empty");
    await output(site, command);
    await output(site, `${command} --prefix= --whole-store`);
    await refused(site, "export --prefix=", "prefix is empty");
    await kv.put("nested/unset/a", "2");
    for (const name of ["cp", "mv"]) await refused(site, `${name} --prefix nested/ `, "prefix is empty");
    await output(site, "mv --whole-store --prefix nested/ ");
    assert.equal(await contents(kv, "unset/"), ["a=2"]);
  },

  async "hidden files and backups of other files become keys only with --with-hidden"(site) {
    const kv = site.client();
    const command = `import ${directory({ "app.env": "1", ".env": "secret", "app.env~": "", ".git/HEAD": "" })} --prefix hid/`;
    await refused(site, command, /"hid\/.env", "hid\/app.env~".*--with-hidden/);
    await output(site, `${command} --exclude .env --exclude *~`);
    assert.equal(await contents(kv, "hid/"), ["app.env=1"]);
    await output(site, `${command} --with-hidden`);
    assert.is(await output(site, command), "OK 0 written, 3 unchanged, 0 deleted\n");
    const edited = `import ${directory({ ".env": "new", "mirror.orig": "1" })} --prefix hid/`;
    assert.is(await output(site, edited), "OK 2 written, 0 unchanged, 0 deleted\n");
  },

  async "--trim-newline does not shorten a binary file"(site) {
    const tree = directory({ text: "é\n" });
    const command = `import ${tree} --prefix trim/ --trim-newline`;
    writeFileSync(`${tree}/key`, Buffer.from([0xff, 0x80, 0x0a]));
    await refused(site, command, /not UTF-8.*"trim\/key"/);
    writeFileSync(`${tree}/key`, Buffer.from([0xff, 0x80]));
    await output(site, command);
    assert.equal(await contents(site.client(), "trim/"), ["key=\xff\x80", "text=\xc3\xa9"]);
  },

  async "import does not make an expiring key permanent, and rollback does not skip one silently"(site) {
    const kv = site.client();
    await kv.put("override/a", "override", EXPIRING);
    const start = await fill(kv, "override/", { b: "1" });
    for (const value of ["deployed", "override"])
      await refused(site, `import ${directory({ a: value })} --prefix override/`, /lease.*"override\/a"/);
    await output(site, `import ${directory({ a: "deployed", b: "2" })} --prefix override/ --exclude a`);
    await output(site, `import ${directory({ b: "3" })} --prefix override/ --delete-others`);
    assert.is.not(await output(site, "ttl override/a"), "none\n");
    await kv.put("override/a", "deployed");
    const back = `rollback --prefix override/ --to ${start}`;
    await refused(site, back, /had a lease.*"override\/a"/);
    await output(site, `${back} --exclude a`);
    assert.equal(await contents(kv, "override/"), ["a=deployed", "b=1"]);
  },

  async "the output of range may update permanent keys, but creates keys only with --assume-permanent"(site) {
    const kv = site.client();
    await kv.put("listed/session", "1", EXPIRING);
    await kv.put("listed/port", "80");
    const edited = file((await output(site, "range --prefix listed/ -o json")).replace('"80"', '"81"'));
    assert.is(await output(site, `import ${edited}`), "OK 1 written, 1 unchanged, 0 deleted\n");
    assert.is.not(await output(site, "ttl listed/session"), "none\n");
    await kv.delete("listed/session");
    await refused(site, `import ${edited}`, /"listed\/session".*--assume-permanent/);
    await output(site, `import ${edited} --assume-permanent`);
  },

  async "an expiring key that may be a lock key needs --assume-no-locks"(site) {
    const numbered = (fields: object): string =>
      `import ${file(pair("maybe/0000000000000001", "", { ttlMs: 2000, ...fields }))} --with-expiring`;
    await refused(site, numbered({}), "--assume-no-locks");
    await output(site, `${numbered({})} --assume-no-locks --dry-run`);
    await output(site, numbered({ isLock: false }));
  },

  async "an export with fewer lines is imported, with a note if that writes a marked key"(site) {
    const kv = site.client();
    await fill(kv, "edit/", { a: "1", b: "2", c: "3", d: "4" });
    const lines = await output(site, "export --prefix edit/");
    const shorter = file(lines.replace(pair("edit/b", "2"), "").replace('"3"', '"new"'));
    await output(site, `import ${shorter} --delete-others`);
    await output(site, `import ${shorter} --add-prefix copy/`);
    await kv.put("edit/a", "fresh");
    const quiet = await exitsWith(0, site, `import ${shorter} --assume-complete --dry-run`);
    assert.not.match(quiet.stderr, "--plain");
    assert.match((await exitsWith(0, site, `import ${shorter}`)).stderr, /--plain.*"edit\/a"/);
    await output(site, `import ${file(lines + pair("edit/e", "5"))}`);
    assert.equal(await contents(kv, "edit/"), ["a=1", "b=2", "c=3", "d=4", "e=5"]);
  },

  async "import deletes the keys below an empty directory only with --assume-complete"(site) {
    const kv = site.client();
    await fill(kv, "submodule/", { a: "old", "shared/db/host": "1" });
    const tree = directory({ a: "new" });
    mkdirSync(join(tree, "shared"));
    const command = `import ${tree} --add-prefix submodule/`;
    const sync = `${command} --delete-others`;
    await refused(site, sync, '"submodule/shared/db/host"');
    writeFileSync(join(tree, "shared/.git"), "gitdir: elsewhere");
    await refused(site, sync, '"submodule/shared/db/host"');
    await output(site, command);
    assert.equal(await contents(kv, "submodule/"), ["a=new", "shared/db/host=1"]);
    await output(site, `${sync} --assume-complete`);
    assert.equal(await contents(kv, "submodule/"), ["a=new"]);
  },

  async "a mistake at the end of a large import is found before the first batch"(site) {
    const kv = site.client();
    await kv.put("late/z/host", "1");
    const large = "x".repeat(700_000);
    const tree = directory(Object.fromEntries([..."abcdefgh"].map((name) => [name, large + name])));
    mkdirSync(join(tree, "z"));
    await refused(site, `import ${tree} --prefix late/ --delete-others`, '"late/z/host"');
    symlinkSync("../a", join(tree, "z/host"));
    await refused(site, `import ${tree} --prefix late/`, /symbolic links.*"late\/z\/host"/);
    const dryRun = await exitsWith(2, site, `import ${tree} --prefix late/ --exclude typo --dry-run`);
    assert.match(dryRun.stdout, "put\tlate/h\n");
    assert.match(dryRun.stderr, /"typo".*symbolic links/s);
    await output(site, `import ${tree} --prefix late/ --exclude z`);
    const written = (await contents(kv, "late/")).map((text) => text.replace(large, "large "));
    assert.equal(written, [...[..."abcdefgh"].map((name) => `${name}=large ${name}`), "z/host=1"]);
    await output(site, "del --prefix late/");
  },

  async "a key whose file has become a directory must be deleted first"(site) {
    await fill(site.client(), "nested/", { db: "old", "db/host": "1" });
    const command = `import ${directory({ "db/host": "1" })} --prefix nested/`;
    await refused(site, `${command} --delete-others`, /directory.*"nested\/db"/);
    await output(site, command);
    await output(site, "del nested/db");
    await output(site, `${command} --delete-others --dry-run --exit-code`);
  },

  async "--delete-others refuses a new key that the exclusions of its export would keep forever"(site) {
    await fill(site.client(), "marked/", { a: "1", "x.pem": "1" });
    const tree = directory({});
    const lines = await output(site, "export --prefix marked/ --exclude *.pem");
    await output(site, `export --prefix marked/ --exclude *.pem --dir ${tree}`);
    writeFileSync(join(tree, "y.txt"), "");
    for (const input of [tree, file(pair("marked/y.txt", "") + lines)])
      await output(site, `import ${input} --prefix marked/ --delete-others`);
    writeFileSync(join(tree, "y.pem"), "");
    const added = pair("marked/y.pem", "");
    for (const input of [tree, file(lines + added), file(added + lines)])
      await refused(site, `import ${input} --prefix marked/ --delete-others`, 'delete them: "marked/y.pem"');
  },
};
