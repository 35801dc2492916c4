import * as assert from "uvu/assert";
import { Keys } from "../../../../src/cli/kv-client/mount/keys.ts";
import { eventually } from "../../../support/eventually.ts";
import { printed } from "../site.ts";
import { type CommandTests, contents, EXPIRING, exitsWith, file, fill, numbered, output } from "./support.ts";

const NUMBER = "0001798442000000";

export const LOCK_KEYS: CommandTests = {
  async "reads leave out lock keys, but not data of the same form"(site) {
    const kv = site.client();
    const { place } = await kv.lock("lk1/a", EXPIRING);
    await kv.put(`lk1/b/${NUMBER}`, "", EXPIRING);
    for (const command of ["range --prefix", "range --keys-only --prefix", "get --prefix", "ls", "ls -l"]) {
      assert.match(await output(site, `${command} lk1/ --with-locks`), "lk1/a/", command);
      assert.equal((await output(site, `${command} lk1/`)).match(/lk1\/\w/g), ["lk1/b"], command);
    }
    assert.match(await output(site, "export --prefix lk1/"), "lk1/a/");
    assert.not.match(await output(site, "export --prefix lk1/ --without-locks"), "lk1/a/");
    assert.is(await output(site, "count --prefix lk1/"), "1\n");
    assert.is(await output(site, "count --prefix lk1/ --without-locks"), "1\n");
    assert.is(await output(site, "count --prefix lk1/ --with-locks"), "2\n");
    const { keys } = JSON.parse(await output(site, "ls -lR lk1/ --with-locks -o json"));
    assert.equal([keys[0].isLock, keys[1].isLock], [true, undefined]);
    assert.is(JSON.parse(await output(site, `get ${place} -o json`)).isLock, true);
    const watch = site.command("watch", "--prefix=lk1/", "--with-state");
    assert.is((await printed(watch, /lk1\/\w/))[0], "lk1/b");
    const mounted = new Keys(kv, Buffer.alloc(0), () => {});
    assert.is(await mounted.entry(String(place), 0), undefined);
    assert.equal([await mounted.hasLevel("lk1/a/", 0), await mounted.hasLevel("lk1/b/", 0)], [false, true]);
  },

  async "--without-locks is rejected where it cannot apply"(site) {
    for (const command of ["get k", "del k", "del --prefix k --with-locks", "ls --with-locks"])
      await exitsWith(2, site, `${command} --without-locks`);
    for (const line of ["del k", "range --prefix k"])
      await exitsWith(2, site, `txn ${file(`${line} --without-locks`)}`);
  },

  async "a range deletion keeps every lock, unless --with-locks is given"(site) {
    const kv = site.client();
    const { place } = await kv.lock("lk2/a", EXPIRING);
    for (const command of [
      `txn ${file("del --prefix lk2/")}`,
      "del --prefix lk2/ --without-locks",
      `txn ${file("del --prefix lk2/ --without-locks")}`,
      `txn ${file("del --without-locks --range lk2/ lk20")}`,
    ]) {
      await kv.put(`lk2/b/${NUMBER}`, "", EXPIRING);
      await output(site, command);
      assert.is(await output(site, "ls -R lk2/ --with-locks"), `${place}\n`, command);
    }
    await output(site, `txn ${file("del --prefix lk2/ --with-locks")}`);
    assert.equal(await contents(kv, "lk2/"), []);
  },

  async "no command removes a lock's holder or waiter by default"(site) {
    const kv = site.client();
    const { revision } = await kv.put("lk3", "");
    const lock = await kv.lock("lk3", EXPIRING);
    const waiter = site.client().lock("lk3", EXPIRING);
    await eventually(
      "the waiter has joined",
      async () => (await kv.count({ prefix: "lk3/", withLocks: true })) === 2 || undefined,
    );
    const queue = await contents(kv, "lk3/");
    // These keys sort before, among and after the possible keys of waiters.
    const data = { "!": "", "001": "", z: "" };
    for (const command of [
      "del --prefix lk3/",
      `rollback --prefix lk3/ --to ${revision} --replace-expiring`,
      "mv --prefix lk3/ lk3-moved/",
      `import ${file('{"key":"lk3","value":""}')} --prefix lk3 --delete-others --exclude lk3-moved`,
    ]) {
      await fill(kv, "lk3/", data);
      await output(site, command);
      assert.equal(await contents(kv, "lk3/"), queue, command);
    }
    await fill(kv, "lk3/", data);
    const listed = await output(site, "del --prefix lk3/ --with-locks --dry-run");
    assert.match(listed, `lk3/!\n${lock.place}\n`);
    const text = `del --prefix lk3/\ndel --prefix ${lock.place}\nadd lk3-count 7`;
    const { results } = JSON.parse(await output(site, `txn -o json ${file(text)}`));
    assert.equal([results[0].deleted, results[1].deleted, results[2].number], [3, 0, 7]);
    await fill(kv, "lk3/", numbered(1_001));
    await output(site, "del --prefix lk3/");
    assert.equal(await contents(kv, "lk3/"), queue);
    await lock.release();
    await waiter;
    assert.is(await output(site, "del --prefix lk3/ --with-locks"), "OK 1 key is gone\n");
  },

  async "a plain export marks holders and waiters, and import --with-expiring skips them"(site) {
    const kv = site.client();
    const lock = await kv.lock("lk9/job", EXPIRING);
    const waiter = site.client().lock("lk9/job", EXPIRING);
    await eventually(
      "the waiter is queued",
      async () => (await contents(kv, "lk9/")).length === 2 || undefined,
    );
    await kv.put(`lk9/numbered/${NUMBER}`, "data", EXPIRING);
    const plain = file(await output(site, "export --plain --prefix lk9/"));
    await output(
      site,
      `import ${plain} --with-expiring --assume-no-locks --strip-prefix lk9/ --add-prefix lk9-copy/`,
    );
    assert.equal(await contents(kv, "lk9-copy/"), [`numbered/${NUMBER}=data`]);
    await lock.release();
    await (await waiter).release();
  },
};
