import * as assert from "uvu/assert";
import { type CommandTests, contents, EXPIRING, exitsWith, file, fill, output } from "./support.ts";

export const EXPORT: CommandTests = {
  async "export marks its first and last lines, unless --plain is given"(site) {
    await fill(site.client(), "x1/", { a: "1", b: "2", c: "3" });
    const lines = (await output(site, "export --prefix x1/")).trimEnd().split("\n");
    assert.equal(
      lines.map((line) => JSON.stringify(JSON.parse(line))),
      [
        '{"key":"x1/a","value":"1","export":{"prefix":"x1/","first":true}}',
        '{"key":"x1/b","value":"2"}',
        '{"key":"x1/c","value":"3","export":{"prefix":"x1/","keys":3,"last":true}}',
      ],
    );
    assert.is(await output(site, "export --prefix x1/a --plain"), '{"key":"x1/a","value":"1"}\n');
  },

  async "a text filter does not find the words of the marks"(site) {
    await fill(site.client(), "x3/", { db: "x", host: "db1", port: "80", user: "ann" });
    const lines = (await output(site, "export --prefix x3/ --exclude-optional *.b\u00e4k"))
      .trimEnd()
      .split("\n");
    const keysWith = (word: string) =>
      lines.filter((line) => line.includes(word)).map((line) => JSON.parse(line).key);
    assert.equal(keysWith("port"), ["x3/port"]);
    for (const word of ["export", "prefix", "first", "last", "exclude", "b\u00e4k", '"x3/"'])
      assert.equal(keysWith(word), [], word);
    assert.equal(JSON.parse(lines[0]!).export.exclude, ["*.b\u00e4k"]);
    await output(
      site,
      `import ${file(lines.filter((line) => !line.includes("port")).join("\n"))} --add-prefix a/`,
    );
    assert.equal(await contents(site.client(), "a/x3/"), ["db=x", "host=db1", "user=ann"]);
  },

  async "export notes that a text filter can match its marks"(site) {
    await fill(site.client(), "x4/", { a: "false", b: "true" });
    assert.match((await exitsWith(0, site, "export --prefix x4/")).stderr, "use --plain");
    for (const line of ["export --prefix x4/ --plain", "export --prefix x4/none"])
      assert.not.match((await exitsWith(0, site, line)).stderr, "--plain");
  },

  async "import reports each filter that keeps a key because of the marks, or that drops one mark"(site) {
    await fill(site.client(), "x5/", { a: "s", debug: "true", host: "db", port: "65", user: "ann" });
    const raw = (await output(site, "export --prefix x5/")).trimEnd().split("\n");
    await fill(site.client(), "x5/", { a: "new", user: "new" });
    const rewritten = raw.map((line) => JSON.stringify(JSON.parse(line)));
    const without = (lines: string[], word: string) => lines.filter((line) => !line.includes(word));
    const only = (lines: string[], word: string) => lines.filter((line) => line.includes(word));
    const notesOf = async (exitCode: number, lines: string[]) =>
      (await exitsWith(exitCode, site, `import ${file(lines.join("\n"))} --dry-run`)).stderr;
    for (const lines of [only(raw, "65"), only(rewritten, "port")])
      assert.match(await notesOf(0, lines), /lines of the export were removed.*"x5\/a", "x5\/user"/);
    for (const lines of [without(rewritten, "first"), only(rewritten, "last")])
      assert.match(await notesOf(2, lines), "its first or last line was removed");
    const uncounted = rewritten.map((line) => line.replace('"keys":5,', ""));
    const fromConsul = ['{"key":"x5/a","flags":0,"value":""}'];
    for (const lines of [raw, rewritten.toReversed(), uncounted, without(uncounted, "db"), fromConsul])
      assert.match(await notesOf(0, lines), /^[^\n]*--if-revision \d+\n$/);
  },

  async "export of an earlier revision knows which keys had a lease, and locks are never imported"(site) {
    const kv = site.client();
    const lease = await kv.leases.grant(EXPIRING.ttlMs);
    const lock = await kv.lock("x2/lock", EXPIRING);
    await kv.put("x2/expired", "", { lease });
    await kv.add("x2/counter", 1, EXPIRING);
    const { revision } = await kv.put("x2/permanent", "");
    const listing = file(await output(site, "range --prefix x2/ --with-locks -o json"));
    await Promise.all([lease.end(), lock.release(), kv.add("x2/counter"), kv.delete("x2/permanent")]);
    const exported = file(await output(site, `export --prefix x2/ --revision ${revision}`));
    await output(site, `import ${exported} --add-prefix a/`);
    assert.equal(await contents(kv, "a/x2/"), ["permanent="]);
    await output(site, `import ${exported} --add-prefix b/ --with-expiring`);
    const unrecorded = `import ${listing} --add-prefix c/`;
    assert.match((await exitsWith(2, site, unrecorded)).stderr, /expiry is unknown/);
    assert.match((await exitsWith(2, site, `${unrecorded} --assume-permanent`)).stderr, "lock keys");
    await output(site, `${unrecorded} --assume-permanent --exclude lock`);
    for (const prefix of ["b/x2/", "c/x2/"])
      assert.equal(await contents(kv, prefix), ["counter=1", "expired=", "permanent="]);
  },
};
