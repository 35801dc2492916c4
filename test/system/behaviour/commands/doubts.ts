import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import {
  type CommandTests,
  contents,
  directory,
  EXPIRING,
  exitsWith,
  file,
  fill,
  output,
} from "./support.ts";

export const DOUBTS: CommandTests = {
  async "import deletes the keys below an empty directory only with --assume-complete"(site) {
    const kv = site.client();
    await fill(kv, "submodule/", { a: "old", "shared/db/host": "1" });
    const tree = directory({ a: "new" });
    mkdirSync(join(tree, "shared"));
    const sync = `import ${tree} --add-prefix submodule/ --delete-others`;
    assert.match((await exitsWith(2, site, sync)).stderr, '"submodule/shared/db/host"');
    writeFileSync(join(tree, "shared/.git"), "gitdir: elsewhere");
    await exitsWith(2, site, sync);
    assert.equal(await contents(kv, "submodule/"), ["a=old", "shared/db/host=1"]);
    await output(site, `${sync} --assume-complete`);
    assert.equal(await contents(kv, "submodule/"), ["a=new"]);
    await kv.put("submodule/shared/session", "", EXPIRING);
    assert.match((await exitsWith(0, site, sync)).stderr, "empty directories");
  },

  async "a doubt at the end of a large import is reported before the first batch"(site) {
    const kv = site.client();
    await kv.put("late/z/host", "1");
    const large = "x".repeat(700_000);
    const tree = directory({ a: large, b: large, c: large, d: large, e: large });
    mkdirSync(join(tree, "z"));
    await exitsWith(2, site, `import ${tree} --prefix late/ --delete-others`);
    symlinkSync("../a", join(tree, "z/host"));
    assert.match(
      (await exitsWith(2, site, `import ${tree} --prefix late/ --strict`)).stderr,
      '"late/z/host"',
    );
    assert.equal(await contents(kv, "late/"), ["z/host=1"]);
    const { stderr } = await exitsWith(
      6,
      site,
      `import ${tree} --prefix late/ --delete-others --exclude typo --dry-run`,
    );
    assert.match(stderr, /symbolic links.*"typo".*not atomic/s);
    assert.not.match(stderr, /symbolic links.*symbolic links/s);
  },

  async "import --strict writes nothing if its input is doubtful"(site) {
    const kv = site.client();
    await fill(kv, "strict/", { a: "old", "secrets/pw": "1" });
    const clean = directory({ a: "80\n" });
    const withLink = directory({ a: "new" });
    symlinkSync("a", join(withLink, "b"));
    const cutShort = file('{"key":"strict/a","value":"new","export":{"prefix":"strict/","first":true}}');
    const inputs = [
      withLink,
      cutShort,
      directory({ "a~": "" }),
      `${clean} --delete-others --exclude ${clean}/secrets`,
    ];
    for (const input of inputs)
      assert.match(
        (await exitsWith(2, site, `import ${input} --prefix strict/ --strict`)).stderr,
        "nothing written",
      );
    assert.equal(await contents(kv, "strict/"), ["a=old", "secrets/pw=1"]);
    await output(site, `import ${clean} --prefix strict/ --strict --delete-others --exclude secrets`);
    assert.equal(await contents(kv, "strict/"), ["a=80\n", "secrets/pw=1"]);
  },

  async "import and rollback report an expiring value that is replaced permanently"(site) {
    const kv = site.client();
    await kv.put("override/a", "override", EXPIRING);
    const start = await fill(kv, "override/", { b: "1" });
    const deploy = `import ${directory({ a: "deployed" })} --prefix override/`;
    await exitsWith(2, site, `${deploy} --strict`);
    assert.match((await exitsWith(0, site, deploy)).stderr, /lease.*"override\/a"\n.*does not restore/);
    const back = `rollback --prefix override/ --to ${start}`;
    await exitsWith(1, site, `${back} --dry-run --exit-code`);
    await exitsWith(2, site, `${back} --strict`);
    assert.match((await exitsWith(0, site, back)).stderr, /kept the current value.*"override\/a"/);
  },

  async "a key whose file has become a directory counts as a difference"(site) {
    await fill(site.client(), "nested/", { db: "old", "db/host": "1" });
    const sync = `import ${directory({ "db/host": "1" })} --prefix nested/ --delete-others`;
    assert.match(
      (await exitsWith(1, site, `${sync} --dry-run --exit-code`)).stderr,
      /directory.*"nested\/db"/,
    );
    await exitsWith(2, site, `${sync} --strict`);
    await output(site, "del nested/db");
    await output(site, `${sync} --strict --dry-run --exit-code`);
  },

  async "import warns of a new key that the exclusions of its export would keep forever"(site) {
    await fill(site.client(), "marked/", { a: "1", "x.pem": "1" });
    const tree = directory({});
    const lines = await output(site, "export --prefix marked/ --exclude *.pem");
    await output(site, `export --prefix marked/ --exclude *.pem --dir ${tree}`);
    await output(site, `import ${tree} --prefix marked/ --delete-others --strict`);
    writeFileSync(join(tree, "y.pem"), "");
    for (const input of [tree, file(`${lines}{"key":"marked/y.pem","value":""}`)]) {
      const sync = `import ${input} --prefix marked/ --delete-others`;
      await exitsWith(2, site, `${sync} --strict`);
      assert.match((await exitsWith(0, site, sync)).stderr, 'never delete them: "marked/y.pem"');
    }
  },
};
