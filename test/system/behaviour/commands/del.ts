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

export const DEL: CommandTests = {
  async "del --prefix skips and lists lock keys, unless --with-locks is given"(site) {
    const kv = site.client();
    await fill(kv, "del1/", { a: "", z: "" });
    const { place } = await kv.lock("del1/lock", EXPIRING);
    assert.is(await output(site, "del --prefix del1/ --dry-run"), "del1/a\ndel1/z\n");
    await fill(kv, "del1/", numbered(200));
    const { stdout, stderr } = await exitsWith(0, site, "del --prefix del1/");
    assert.is(stdout, "OK 202 keys are gone\n");
    assert.match(stderr, String(place));
    assert.match((await exitsWith(1, site, "del --prefix del1/")).stderr, "--with-locks");
    assert.is(await output(site, "del --prefix del1/ --with-locks"), "OK 1 key is gone\n");
  },

  async "del --prefix keeps a lock that is taken while it runs"(site) {
    const kv = site.client();
    await fill(kv, "del2/", { a: "", ...numbered(200) });
    await beforeFirstTransaction(
      () => kv.lock("del2/lock", EXPIRING),
      () => output(site, "del --prefix del2/"),
    );
    assert.match((await contents(kv, "del2/")).join(), /^lock\/\w+=$/);
  },
};
