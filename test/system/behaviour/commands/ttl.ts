import * as assert from "uvu/assert";
import { type CommandTests, contents, EXPIRING, exitsWith, file, output } from "./support.ts";

export const TTL: CommandTests = {
  async "put --keep-ttl keeps the expiry, and get, ls and ttl show it"(site) {
    await output(site, `txn ${file(`set t/a 'one #1' --ttl 10m\nput t/b "it's"\nput t/d/x ''\n`)}`);
    await output(site, "put t/a two --keep-ttl");
    assert.equal(await contents(site.client(), "t/"), ["a=two", "b=it's", "d/x="]);
    assert.match(
      await output(site, "get t/a --metadata"),
      /\nsize: +3\nexpires in: +\d{3}s\nlease: +[0-9a-f]{16}\n$/,
    );
    assert.match(
      await output(site, "ls -l t/"),
      /^3\t\d+\t\d+\t2\t\d{3}s\tt\/a\n4\t\d+\t\d+\t1\tnone\tt\/b\n(-\t){5}t\/d\/\n$/,
    );
    assert.is(await output(site, "ttl t/b"), "none\n");
  },

  async "--keep-ttl creates no key, and its transaction writes nothing"(site) {
    await exitsWith(1, site, "put unkept/a late --keep-ttl");
    await exitsWith(1, site, `txn ${file("put unkept/b x --ttl 2d\nput unkept/a late --keep-ttl")}`);
    assert.equal(await contents(site.client(), "unkept/"), []);
    assert.not.match(await output(site, "lease list"), "172800s");
  },

  async "txn leaves no lease behind when its condition fails"(site) {
    await site.client().put("taken", "");
    await exitsWith(1, site, `txn ${file("if taken missing\nput taken x --ttl 1d")}`);
    assert.not.match(await output(site, "lease list"), "86400s");
  },

  async "incr --ttl sets the expiry only of a new counter"(site) {
    const kv = site.client();
    const sums = await Promise.all([1, 2, 3, 4].map(() => kv.add("rate", 1, EXPIRING)));
    assert.equal(sums.sort(), [1, 2, 3, 4]);
    assert.is(await output(site, "incr rate --ttl 1d"), "5\n");
    assert.match(await output(site, "ttl rate"), /^\d{3}s\n$/);
  },
};
