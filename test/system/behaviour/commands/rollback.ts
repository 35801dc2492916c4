import * as assert from "uvu/assert";
import {
  beforeFirstTransaction,
  type CommandTests,
  contents,
  EXPIRING,
  exitsWith,
  fill,
  numbered,
  output,
} from "./support.ts";

export const ROLLBACK: CommandTests = {
  async "rollback --to restores a prefix in one revision, which watchers see and which can be undone"(site) {
    const kv = site.client();
    const good = await fill(kv, "r1/", { changed: "1", deleted: "2", same: "3" });
    const bad = await kv.txn().put("r1/changed", "x").delete("r1/deleted").put("r1/new", "x").commit();
    assert.is(
      await output(site, `rollback --prefix r1/ --to ${good} --dry-run`),
      "put\tr1/changed\nput\tr1/deleted\ndelete\tr1/new\ndry run: 2 would be written, 1 unchanged, 1 would be deleted\n",
    );
    const { revision } = JSON.parse(await output(site, `rollback --prefix r1/ --to ${good} -o json`));
    assert.equal(await contents(kv, "r1/"), ["changed=1", "deleted=2", "same=3"]);
    for await (const { changes } of kv.watchBatches({ prefix: "r1/", from: bad.revision + 1 })) {
      if (changes.length === 0) continue;
      assert.is(changes.length, 3);
      break;
    }
    await output(site, `rollback --undo ${revision}`);
    assert.equal(await contents(kv, "r1/"), ["changed=x", "new=x", "same=3"]);
  },

  async "a large deletion prints the revision that restores all of its keys"(site) {
    await fill(site.client(), "r8/", numbered(1_001));
    const [, start] = /after revision (\d+)/.exec((await exitsWith(0, site, "del --prefix r8/")).stderr)!;
    const { stdout, stderr } = await exitsWith(0, site, `rollback --prefix r8/ --to ${start}`);
    assert.match(stdout, "1001 written");
    assert.match(stderr, "earlier run");
  },

  async "rollback KEY changes only that key"(site) {
    const kv = site.client();
    const good = await fill(kv, "r2/", { a: "1", ab: "1" });
    await fill(kv, "r2/", { a: "2", ab: "2" });
    await output(site, `rollback r2/a --to ${good}`);
    await exitsWith(1, site, `rollback r2/typo --to ${good}`);
    assert.equal(await contents(kv, "r2/"), ["a=1", "ab=2"]);
  },

  async "rollback --undo refuses if a key has changed again, before or while it runs"(site) {
    const kv = site.client();
    await kv.put("r3/a", "1");
    const { revision } = await kv.txn().delete("r3/a").put("r3/b", "1").commit();
    await beforeFirstTransaction(
      () => kv.put("r3/a", "2"),
      () => exitsWith(1, site, `rollback --undo ${revision}`),
    );
    await kv.delete("r3/a");
    assert.match((await exitsWith(1, site, `rollback --undo ${revision}`)).stderr, '"r3/a"');
    await exitsWith(1, site, `rollback --undo ${revision} --prefix other/`);
    assert.equal(await contents(kv, "r3/"), ["b=1"]);
  },

  async "rollback --undo --batches finishes a partial undo"(site) {
    const kv = site.client();
    await fill(kv, "r4/", numbered(200));
    const before = await contents(kv, "r4/");
    const { revision } = JSON.parse(await output(site, "del --prefix r4/ -o json"));
    await output(site, `rollback --undo ${revision} --prefix r4/n2`);
    assert.is(
      await output(site, `rollback --undo ${revision} --batches`),
      "OK 189 written, 11 unchanged, 0 deleted\n",
    );
    assert.equal(await contents(kv, "r4/"), before);
  },

  async "rollback skips and lists locks and expiring keys"(site) {
    const kv = site.client();
    const released = await kv.lock("r5/lock", EXPIRING);
    await kv.put("r5/dead", "", EXPIRING);
    const good = await fill(kv, "r5/", { a: "1", b: "1" });
    await Promise.all([released.release(), kv.delete("r5/dead"), kv.delete("r5/a")]);
    const held = await kv.lock("r5/lock", EXPIRING);
    for (const key of ["r5/b", "r5/live"]) await kv.put(key, "2", EXPIRING);
    const back = `rollback --prefix r5/ --to ${good}`;
    assert.match((await exitsWith(2, site, back)).stderr, /"r5\/b".*--replace-expiring/);
    assert.not.ok(await kv.get("r5/a"));
    const { stderr } = await exitsWith(0, site, `${back} --exclude b`);
    for (const key of [released.place, held.place, "r5/dead", "r5/b", "r5/live"])
      assert.match(stderr, `"${key}"`);
    const lockKey = `${held.place.subarray(3)}=`;
    assert.equal(await contents(kv, "r5/"), ["a=1", "b=2", "live=2", lockKey]);
    await output(site, `rollback --prefix r5/ --to ${good} --replace-expiring`);
    assert.equal(await contents(kv, "r5/"), ["a=1", "b=1", lockKey]);
  },

  async "rollback changes nothing for a compacted or future revision, or without a clear scope"(site) {
    const kv = site.client();
    const old = await fill(kv, "r6/", { a: "1" });
    const latest = await fill(kv, "r6/", { a: "2", b: "2" });
    await kv.compact(latest);
    for (const flag of ["--to 0", `--to ${old}`, `--undo ${old}`, `--undo ${latest}`])
      assert.match((await exitsWith(4, site, `rollback --prefix r6/ ${flag}`)).stderr, "compacted");
    await exitsWith(4, site, `rollback --undo ${latest + 1_000}`);
    for (const args of [
      "--to 1",
      "--prefix= --to 1",
      "r6/a",
      "r6/a --to 1 --undo 1",
      "r6/a --prefix r6/ --to 1",
    ])
      await exitsWith(2, site, `rollback ${args}`);
    assert.equal(await contents(kv, "r6/"), ["a=2", "b=2"]);
  },

  async "rollback of a move keeps the only copy of an expiring value, and warns of a partial undo"(site) {
    const kv = site.client();
    await kv.put("r7/a/session", "1", EXPIRING);
    const good = await fill(kv, "r7/a/", { port: "80" });
    const { revision } = JSON.parse(await output(site, "mv --prefix r7/a/ r7/b/ -o json"));
    assert.match(
      (await exitsWith(0, site, `rollback --undo ${revision} --prefix r7/a/ --dry-run`)).stderr,
      /partial undo.*2 in all/,
    );
    for (const args of [`--undo ${revision}`, `--prefix r7/ --to ${good}`]) {
      assert.match(
        (await exitsWith(0, site, `rollback ${args} --dry-run`)).stderr,
        /did not delete.*"r7\/b\/session"/,
      );
    }
    await output(site, `rollback --undo ${revision}`);
    assert.equal(await contents(kv, "r7/"), ["a/port=80", "b/session=1"]);
  },

  async "--replace-expiring deletes an expiring key whose value another one had"(site) {
    const kv = site.client();
    const { revision } = await kv.put("r7s/web1", "up", EXPIRING);
    await kv.delete("r7s/web1");
    await kv.put("r7s/web2", "up", EXPIRING);
    await output(site, `rollback --prefix r7s/ --to ${revision} --replace-expiring`);
    assert.equal(await contents(kv, "r7s/"), []);
  },
};
