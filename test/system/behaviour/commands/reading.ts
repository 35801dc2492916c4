import * as assert from "uvu/assert";
import { type CommandTests, exitsWith, fill, output } from "./support.ts";

export const READING: CommandTests = {
  async "history lists puts and deletions, newest first"(site) {
    const kv = site.client();
    const first = await fill(kv, "history/", { a: "", b: "\x1b[2J" });
    const { revision: deleted } = (await kv.delete("history/b"))!;
    assert.is(await output(site, "history history/b"), `${deleted}\tdelete\t\n${first}\tput\t\\x1b[2J\n`);
  },

  async "log works by revision on both engines, and a gateway explains why it rejects a time"(site) {
    const kv = site.client();
    const first = await fill(kv, "log/", { "a\tb": "1" });
    const line = await output(site, `log --prefix log/ --since ${first}`);
    const [revision, time, ...rest] = line.split("\t");
    assert.equal([Number(revision), ...rest], [first, "(unknown)", "put", "log/a\\tb\n"]);
    await exitsWith(4, site, `log --since ${first + 1_000_000}`);
    if (await kv.cluster.recordsStamps()) return assert.ok(Date.parse(time!) > Date.UTC(2020, 0));
    assert.is(time, "(unknown)");
    for (const command of ["get log/a --at now", "log --since 1h", "log --user ann"])
      assert.match((await exitsWith(4, site, command)).stderr, "etcd");
  },

  async "log --patch shows old values that are too large for one response"(site) {
    const kv = site.client();
    for (const key of ["a", "b", "c"]) await kv.put(`patch/${key}`, key.repeat(900_000));
    await kv.txn().delete("patch/a").delete("patch/b").delete("patch/c").commit();
    const [entry] = JSON.parse(await output(site, "-o json log --prefix patch/ --patch --limit 1")).entries;
    const sizes = entry.changes.map(
      (change: { previous: { value: string } }) => change.previous.value.length,
    );
    assert.equal(sizes, [900_000, 900_000, 900_000]);
  },

  async "diff compares a key or a prefix with an earlier revision"(site) {
    const kv = site.client();
    const first = await fill(kv, "h/", { a: "x\ny\n", b: "\x1b[2J" });
    await kv.delete("h/b");
    const { revision: last } = await kv.put("h/a", "x\nz\n");
    const changed = `--- h/a\t(revision ${first})\n+++ h/a\t(revision ${last})\n@@ -1,3 +1,3 @@\n x\n-y\n+z\n \n`;
    assert.is(await output(site, "diff h/a"), changed);
    const deleted = `--- h/b\t(revision ${first})\n+++ h/b\t(no such key)\n@@ -1,1 +0,0 @@\n-\\x1b[2J\n`;
    assert.is(await output(site, `diff --prefix h/ ${first}`), changed + deleted);
  },

  async "get prints several keys, and names a missing one"(site) {
    await site.client().put("get/a", "x\nz\n");
    const { stdout, stderr } = await exitsWith(1, site, "get get/b get/a");
    assert.is(stdout, "get/a\tx\\nz\\n\n");
    assert.match(stderr, '"get/b"');
    assert.is(JSON.parse(await output(site, "get get/ --prefix -w json")).pairs.length, 1);
  },

  async "keys takes a pattern"(site) {
    await fill(site.client(), "pattern/", { a: "", ab: "" });
    assert.is(await output(site, "keys pat*/?"), "pattern/a\n");
  },

  async "whoami shows that a cluster without access rules allows everything"(site) {
    assert.match(await output(site, "whoami"), /^nobody.*\nmay do everything/);
  },
};
