import * as assert from "uvu/assert";
import { type CommandTests, contents, EXPIRING, exitsWith, file, fill, output } from "./support.ts";

export const EXPORT: CommandTests = {
  async "export marks its first and last lines, unless --plain is given"(site) {
    await fill(site.client(), "x1/", { a: "1", b: "2", c: "3" });
    assert.equal((await output(site, "export --prefix x1/")).split("\n"), [
      '{"key":"x1/a","value":"1","export":{"prefix":"x1/","first":true}}',
      '{"key":"x1/b","value":"2"}',
      '{"key":"x1/c","value":"3","export":{"prefix":"x1/","last":true}}',
      "",
    ]);
    assert.is(await output(site, "export --prefix x1/a --plain"), '{"key":"x1/a","value":"1"}\n');
  },

  async "export of an earlier revision knows which keys had a lease, and locks are never imported"(site) {
    const kv = site.client();
    const lease = await kv.leases.grant(EXPIRING.ttlMs);
    const lock = await kv.lock("x2/lock", EXPIRING);
    await kv.put("x2/expired", "", { lease });
    await kv.add("x2/counter", 1, EXPIRING);
    const { revision } = await kv.put("x2/permanent", "");
    const listing = file(await output(site, "range --prefix x2/ -o json"));
    await Promise.all([lease.end(), lock.release(), kv.add("x2/counter"), kv.delete("x2/permanent")]);
    const exported = file(await output(site, `export --prefix x2/ --revision ${revision}`));
    await output(site, `import ${exported} --add-prefix a/`);
    assert.equal(await contents(kv, "a/x2/"), ["permanent="]);
    await output(site, `import ${exported} --add-prefix b/ --with-expiring`);
    assert.match((await exitsWith(6, site, `import ${listing} --add-prefix c/`)).stderr, "expiry is unknown");
    for (const prefix of ["b/x2/", "c/x2/"])
      assert.equal(await contents(kv, prefix), ["counter=1", "expired=", "permanent="]);
  },
};
