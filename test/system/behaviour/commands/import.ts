import * as assert from "uvu/assert";
import { StoreReader } from "../../../../src/kv/bulk/reading/store-reader.ts";
import { runKvClient } from "../../../support/run-kv-client.ts";
import {
  beforeFirstTransaction,
  type CommandTests,
  contents,
  EXPIRING,
  exitsWith,
  file,
  fill,
  numbered,
  output,
} from "./support.ts";

export const IMPORT: CommandTests = {
  async "import restores every byte of an export, and skips expiring keys"(site) {
    const kv = site.client();
    for (const text of ["\xff\0", "\xef\xbb\xbf\xef\xbf\xbd", '"\\\r\n\xc2\x9b', "\xf0\x9f\x98\x80"])
      await kv.put(Buffer.from(`i1/${text}`, "latin1"), Buffer.from(text, "latin1"));
    await fill(kv, "i1/", numbered(1_200));
    const before = await contents(kv, "i1/");
    await kv.put("i1/leased", "", EXPIRING);
    const exported = file(await output(site, "export --prefix i1/"));
    await kv.deleteRange({ prefix: "i1/" });
    const { stdout, stderr } = await exitsWith(0, site, `import ${exported}`);
    assert.is(stdout, "OK 1204 written, 0 unchanged, 0 deleted\n");
    assert.match(stderr, /--with-expiring.*"i1\/leased"/);
    assert.equal(await contents(kv, "i1/"), before);
  },

  async "import of an unsorted export writes only differences, and deletes only in the recorded range"(site) {
    const kv = site.client();
    await fill(kv, "i2/", numbered(1_200));
    const before = await contents(kv, "i2/");
    const lines = (await output(site, "export --prefix i2/")).split("\n");
    const shuffled = file(lines.sort((a, b) => a.slice(-3).localeCompare(b.slice(-3))).join("\r\n"));
    await fill(kv, "i2", { "/n7": "changed", "/more": "", "-outside": "" });
    const lock = await kv.lock("i2/lock", EXPIRING);
    assert.is(
      await output(site, `import ${shuffled} --prefix i2 --delete-others --dry-run`),
      "put\ti2/n7\ndelete\ti2/more\ndry run: 1 would be written, 1199 unchanged, 1 would be deleted\n",
    );
    assert.is(
      await output(site, `import ${shuffled} --delete-others`),
      "OK 1 written, 1199 unchanged, 1 deleted\n",
    );
    assert.ok((await kv.get("i2-outside")) && (await kv.get(lock.place)));
    await lock.release();
    assert.equal(await contents(kv, "i2/"), before);
  },

  async "import writes nothing if a key occurs twice"(site) {
    const twice = file('{"key":"i3/1","value":""}\n\n{"key":"i3/1","value":"2"}\n');
    assert.match((await exitsWith(2, site, `import ${twice}`)).stderr, /input:3: .*"i3\/1"/);
    assert.equal(await contents(site.client(), "i3/"), []);
  },

  async "import --delete-others rejects a partial export, and an unmarked file without a prefix"(site) {
    const kv = site.client();
    await fill(kv, "i4/", { a: "", b: "", c: "" });
    const [first, middle, last] = (await output(site, "export --prefix i4/")).split("\n").map(file);
    for (const part of [first, last]) await exitsWith(2, site, `import ${part} --prefix i4/ --delete-others`);
    assert.match((await exitsWith(2, site, `import ${middle} --delete-others`)).stderr, "--whole-store");
    for (const part of [first, last])
      assert.match((await exitsWith(2, site, `import ${part}`)).stderr, "cut short");
    assert.is(await kv.count({ prefix: "i4/", withLocks: true }), 3);
    await output(site, `import ${first} --delete-others --assume-complete`);
    assert.equal(await contents(kv, "i4/"), ["a="]);
  },

  async "import renames the recorded ranges, and does not delete excluded keys"(site) {
    const kv = site.client();
    await fill(kv, "i5/old/", { "a/1": "new", "a/secret": "new", "c/1": "new", "c/x.bak": "new" });
    await fill(kv, "i5/new/", { "a/2": "", "a/secret": "", "b/1": "", "c/2": "", "c/y.bak": "" });
    const both =
      (await output(site, "export --prefix i5/old/a/ --exclude secret")) +
      (await output(site, "export --prefix i5/old/c/"));
    await output(
      site,
      `import ${file(both)} --strip-prefix i5/old/ --add-prefix i5/new/ --exclude *.bak --delete-others`,
    );
    assert.equal(await contents(kv, "i5/new/"), ["a/1=new", "a/secret=", "b/1=", "c/1=new", "c/y.bak="]);
  },

  async "import fails on empty input and on a value that is too large"(site) {
    await exitsWith(1, site, "import");
    await exitsWith(1, site, `import ${file("\ufeff\r\n")}`);
    await output(site, "import --assume-complete");
    const large = file(`{"key":"i7/a","value":""}\n{"key":"i7/b","value":"${"v".repeat(2 ** 20 + 1)}"}`);
    assert.match((await exitsWith(2, site, `import ${large}`)).stderr, '"i7/b"');
    assert.equal(await contents(site.client(), "i7/"), []);
    assert.match(await output(site, `import ${large} --exclude b`), "1 written");
  },

  async "--exclude rejects an empty pattern and unsupported wildcards"(site) {
    const line = `import ${file('{"key":"v/a","value":"2"}')} --add-prefix slash/`;
    for (const pattern of ["[a-z]", "{a,b}", ""])
      assert.match((await exitsWith(2, site, `${line} --exclude-optional=${pattern}`)).stderr, "--exclude");
    await output(site, `${line} --exclude-optional=?a-z?`);
  },

  async "import accepts the longest key, and deletes others under --add-prefix"(site) {
    await fill(site.client(), "i8/", { a: "", b: "" });
    const longest = file(`{"key":"${"k".repeat(4_093)}","value":""}`);
    assert.is(
      await output(site, `import ${longest} --add-prefix i8/ --delete-others`),
      "OK 1 written, 0 unchanged, 2 deleted\n",
    );
  },

  async "import does not trust the recorded prefix of an export whose keys were renamed"(site) {
    const kv = site.client();
    await fill(kv, "i9/", { "prod/a": "1", "test/b": "2" });
    const renamed = file((await output(site, "export --prefix i9/prod/")).replace("prod/a", "test/a"));
    await exitsWith(2, site, `import ${renamed} --delete-others`);
    await output(site, `import ${renamed} --delete-others --prefix i9/test/`);
    assert.equal(await contents(kv, "i9/"), ["prod/a=1", "test/a=1"]);
  },

  async "renaming keys in an export does not widen what --delete-others deletes"(site) {
    const kv = site.client();
    await fill(kv, "i11/", { "p/web/a": "", "p/web/b": "", "p/web/c": "", "s/db": "", "s/web/old": "" });
    const exported = await output(site, "export --prefix i11/p/web/");
    const flags = "--strip-prefix i11/p/ --add-prefix i11/s/ --delete-others";
    await exitsWith(2, site, `import ${file(exported.replace(/web.([abc])/g, "x/$1"))} ${flags}`);
    const partly = `import ${file(exported.replace(/web.([ac])/g, "x/$1"))} ${flags}`;
    assert.match((await exitsWith(2, site, partly)).stderr, '"i11/s/x/a", "i11/s/x/c"');
    await output(site, `${partly} --exclude x`);
    const partial = await output(site, "export --prefix i11/p/ --exclude-optional p/db");
    await exitsWith(
      2,
      site,
      `import ${file(partial.replaceAll("p/web", "s/web"))} --prefix i11/s/ --delete-others`,
    );
    assert.equal(await contents(kv, "i11/s/"), ["db=", "web/b="]);
  },

  async "import does not recreate a key that another client deletes while it runs"(site) {
    const kv = site.client();
    await kv.put("i12", "old");
    await beforeFirstTransaction(
      () => kv.delete("i12"),
      () => exitsWith(1, site, `import ${file('{"key":"i12","value":"new"}')}`),
    );
    assert.not.ok(await kv.get("i12"));
  },

  async "import does not overwrite a key that changes while it waits for a pipe"(site) {
    const kv = site.client();
    const { revisionWithoutKey } = StoreReader.prototype;
    const started = new Promise((resolve) => {
      StoreReader.prototype.revisionWithoutKey = function () {
        StoreReader.prototype.revisionWithoutKey = revisionWithoutKey;
        const revision = this.revisionWithoutKey();
        resolve(revision);
        return revision;
      };
    });
    const stdin = started.then(() => kv.put("i14/a", "fresh")).then(() => '{"key":"i14/a","value":"old"}');
    assert.is((await runKvClient(site.engine, ["--timeout=60s", "import"], { stdin })).exitCode, 1);
    assert.equal(await contents(kv, "i14/"), ["a=fresh"]);
  },

  async "--exclude matches zero or more levels with **, and has no other special characters"(site) {
    const kv = site.client();
    await fill(kv, "i15/", { pw: "", "a/b/pw": "", "not-pw": "", "top/a": "" });
    const flags = "--prefix i15/ --exclude i15/**/pw --exclude **/i15/top/**";
    for (const command of ["export", `import ${file('{"key":"i15/k","value":""}')} --delete-others`]) {
      const { stderr } = await exitsWith(2, site, `${command} ${flags} --exclude ^a`);
      assert.match(stderr, 'matches no key: "^a";');
      await output(site, `${command} ${flags}`);
    }
    assert.equal(await contents(kv, "i15/"), ["a/b/pw=", "k=", "pw=", "top/a="]);
  },

  async "import --with-expiring makes an unchanged key permanent"(site) {
    await site.client().put("i13", "1", EXPIRING);
    await output(site, `import ${file(await output(site, "export --prefix i13"))} --with-expiring`);
    assert.is(await output(site, "ttl i13"), "none\n");
  },

  async "import fails on a key that may be a lock key, unless --assume-no-locks is given"(site) {
    const input = file(
      '{"key":"i10/a","value":""}\n{"key":"i10/000000000000002a","value":"","isExpiryUnknown":true}',
    );
    await exitsWith(2, site, `import ${input} --assume-permanent`);
    assert.is(
      await output(site, `import ${input} --assume-no-locks`),
      "OK 2 written, 0 unchanged, 0 deleted\n",
    );
  },
};
