import { join } from "node:path";
import * as assert from "uvu/assert";
import { KV_CLIENT, run as runProgram } from "../../../support/child-programs.ts";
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

export const CP_AND_MV: CommandTests = {
  async "a copy, a move and a rollback of large values need no temporary directory"(site) {
    const kv = site.client();
    const values = Array.from({ length: 12 }, (_, at) => Buffer.alloc(500_000, at));
    let revision = 0;
    for (const [at, value] of values.entries()) ({ revision } = await kv.put(`notmp/a/${at}`, value));
    const env = { TMPDIR: join(file(""), "missing"), SUNDIAL_SERVERS: site.engine.addresses.join() };
    for (const line of [
      "cp --prefix notmp/a/ notmp/b/ --batches",
      "mv --prefix notmp/a/ notmp/c/ --batches",
      `rollback --prefix notmp/a/ --to ${revision}`,
    ]) {
      const { code, stderr } = await runProgram(
        [process.execPath, KV_CLIENT, "--timeout=60s", ...line.split(" ")],
        { env },
      );
      assert.is(code, 0, stderr);
    }
    for (const level of ["a", "b", "c"])
      for (const [at, value] of values.entries())
        assert.ok((await kv.get(`notmp/${level}/${at}`))?.value.equals(value));
    await output(site, "del --prefix notmp/");
  },

  async "mv --prefix keeps leases, even if the prefixes overlap"(site) {
    const kv = site.client();
    await fill(kv, "m1/", { b: "2", "x/b": "3" });
    await kv.put("m1/a", "1", EXPIRING);
    const { lease } = (await kv.entry("m1/a"))!;
    assert.is(await output(site, "mv --prefix m1/ m1/x/"), "OK (3 keys)\n");
    assert.equal(await contents(kv, "m1/"), ["x/a=1", "x/b=2", "x/x/b=3"]);
    assert.is((await kv.entry("m1/x/a"))!.lease!.id, lease!.id);
  },

  async "cp --if-absent writes nothing if a target exists"(site) {
    const kv = site.client();
    await fill(kv, "m2/", { "a/1": "1", "a/2": "2", "b/2": "old" });
    for (const args of ["m2/a/2 m2/b/2", "--prefix m2/a/ m2/b/", "--prefix m2/a/ m2/b/ --batches"])
      assert.match((await exitsWith(1, site, `cp ${args} --if-absent`)).stderr, '"m2/b/2" exists');
    assert.equal(await contents(kv, "m2/b/"), ["2=old"]);
  },

  async "mv into a level keeps the name of the key"(site) {
    const kv = site.client();
    await fill(kv, "m3/", { a: "1", b: "2" });
    assert.match(await output(site, "mv m3/a m3/old/ --dry-run"), /^put\tm3\/old\/a\ndelete\tm3\/a\n/);
    for (const key of ["a", "b"]) await output(site, `mv m3/${key} m3/old/`);
    assert.equal(await contents(kv, "m3/"), ["old/a=1", "old/b=2"]);
  },

  async "mv leaves lock keys alone, but moves numbered keys"(site) {
    const kv = site.client();
    const { place } = await kv.lock("m4/a/lock", EXPIRING);
    await kv.put("m4/a/jobs/0000000000000001", "1");
    await kv.put("m4/a/jobs/0000000000000002", "2", EXPIRING);
    const { stdout, stderr } = await exitsWith(0, site, "mv --prefix m4/a/ m4/b/");
    assert.is(stdout, "OK (2 keys)\n");
    assert.match(stderr, String(place));
    await exitsWith(1, site, `mv ${place} m4/c`);
    await exitsWith(2, site, `mv m4/b/jobs/0000000000000001 ${place}`);
    assert.is((await kv.get(place))!.keyVersion, 1);
  },

  async "an atomic mv includes a key that is written while it runs"(site) {
    const kv = site.client();
    await kv.put("m5/a/1", "1");
    await beforeFirstTransaction(
      () => kv.put("m5/a/2", "2"),
      () => output(site, "mv --prefix m5/a/ m5/b/"),
    );
    assert.equal(await contents(kv, "m5/"), ["b/1=1", "b/2=2"]);
  },

  async "a large mv needs --batches, and reports a key that is created behind it"(site) {
    const kv = site.client();
    await fill(kv, "m6/a/", numbered(501));
    assert.match((await exitsWith(4, site, "mv --prefix m6/a/ m6/b/")).stderr, "--batches");
    assert.match((await exitsWith(4, site, "mv --prefix m6/a/ m6/a/b/ --batches")).stderr, "overlap");
    const { stdout, stderr } = await beforeFirstTransaction(
      () => kv.put("m6/a/late", ""),
      () => exitsWith(6, site, "mv --prefix m6/a/ m6/ --batches"),
    );
    assert.is(stdout, "INCOMPLETE (501 keys)\n");
    assert.match(stderr, /not atomic.*"m6\/a\/late"/s);
    assert.equal(await contents(kv, "m6/a/"), ["late="]);
  },

  async "cp --batches does not add keys to the lease of the source"(site) {
    const kv = site.client();
    await kv.put("m7/a/1", "", EXPIRING);
    await output(site, "cp --prefix m7/a/ m7/b/ --batches");
    assert.is.not((await kv.entry("m7/b/1"))!.lease!.id, (await kv.entry("m7/a/1"))!.lease!.id);
  },

  async "a key that is named after its lease is data, and only a gateway has the transaction limit of etcd"(
    site,
  ) {
    const kv = site.client();
    const isGateway = site.engine.addresses.length === 1;
    await kv.put("m8/owner", "", EXPIRING);
    const lease = (await kv.entry("m8/owner"))!.lease!.id!;
    // etcd's clients name a lock key after its lease, without leading zeros.
    const name = lease.replace(/^0+/, "");
    await kv.put(`m8/a/lock/${name}`, "", { lease });
    await fill(kv, "m8/a/", numbered(70));
    const { stderr } = await exitsWith(0, site, "mv --prefix m8/a/ m8/b/ --dry-run");
    assert.equal([stderr.includes("--max-txn-ops"), stderr.includes(name)], [isGateway, false]);
    await output(site, "del --prefix m8/a/");
    assert.is(await kv.count({ prefix: "m8/a/", withLocks: true }), 0);
  },
};
