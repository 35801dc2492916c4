/** The review of a bulk change before it is made, and its reversal afterwards. */
import * as assert from "uvu/assert";
import { type CommandTests, contents, exitsWith, file, fill, numbered, output } from "./support.ts";

function pairsFile(prefix: string, pairs: Readonly<Record<string, string>>): string {
  const lines = Object.entries(pairs).map(([key, value]) => JSON.stringify({ key: prefix + key, value }));
  return file(`${lines.join("\n")}\n`);
}

export const REVIEW: CommandTests = {
  async "import names the revision that undoes it, and none if it wrote nothing"(site) {
    const kv = site.client();
    const start = await fill(kv, "deploy/", { a: "1", b: "2" });
    const sync = `-o json import ${pairsFile("deploy/", { a: "1" })} --prefix deploy/ --delete-others`;
    const { stdout, stderr } = await exitsWith(0, site, sync);
    const { revision, startRevision, atomic } = JSON.parse(stdout);
    assert.ok(atomic && startRevision >= start);
    assert.match(stderr, `--undo ${revision}`);
    assert.is(JSON.parse(await output(site, sync)).revision, null);
    await output(site, `rollback --undo ${revision}`);
    assert.equal(await contents(kv, "deploy/"), ["a=1", "b=2"]);
  },

  async "an import in batches names the revision to roll back to"(site) {
    await site.client().put("batched", "");
    const { stdout, stderr } = await exitsWith(
      0,
      site,
      `-o json import ${pairsFile("batched/", numbered(1_001))}`,
    );
    const { startRevision, atomic } = JSON.parse(stdout);
    assert.is(atomic, false);
    assert.match(stderr, `--to ${startRevision}`);
    await output(site, `rollback --prefix batched/ --to ${startRevision}`);
    assert.equal(await contents(site.client(), "batched/"), []);
  },

  async "a dry run shows a diff, and signals drift by its exit code"(site) {
    const kv = site.client();
    const start = await fill(kv, "drift/", { a: "x\nold", b: "gone" });
    const sync = `import ${pairsFile("drift/", { a: "x\nnew", c: "" })} --prefix drift/ --delete-others`;
    const { stdout } = await exitsWith(1, site, `${sync} --dry-run --diff --exit-code`);
    assert.equal(stdout.split("\n"), [
      ...[
        `--- drift/a\t(revision ${start})`,
        "+++ drift/a\t(planned)",
        "@@ -1,2 +1,2 @@",
        " x",
        "-old",
        "+new",
      ],
      ...["--- drift/c\t(no such key)", "+++ drift/c\t(planned)", "@@ -0,0 +1,1 @@", "+"],
      ...[`--- drift/b\t(revision ${start})`, "+++ drift/b\t(no such key)", "@@ -1,1 +0,0 @@", "-gone"],
      ...["dry run: 2 would be written, 0 unchanged, 1 would be deleted", ""],
    ]);
    const [first] = (await output(site, `-o json ${sync} --dry-run --diff`)).split("\n");
    assert.equal(JSON.parse(first!), {
      change: "put",
      key: "drift/a",
      before: { value: "x\nold", modRevision: start },
      after: { value: "x\nnew" },
    });
    await exitsWith(2, site, `${sync} --diff`);
    await exitsWith(2, site, `${sync} --exit-code`);
    assert.equal(await contents(kv, "drift/"), ["a=x\nold", "b=gone"]);
    await output(site, sync);
    await output(site, `${sync} --dry-run --exit-code`);
    const back = await exitsWith(
      1,
      site,
      `rollback --prefix drift/ --to ${start} --dry-run --diff --exit-code`,
    );
    assert.match(back.stdout, "-new\n+old\n");
  },

  async "export does not read to the end of a large excluded level"(site) {
    const kv = site.client();
    for (let at = 0; at < 8; at++) await kv.put(`bulky/blobs/${at}`, Buffer.alloc(700_000));
    await fill(kv, "bulky/", { a: "1", z: "2" });
    const { stdout, stderr } = await exitsWith(0, site, "export --plain --prefix bulky/ --exclude blobs");
    assert.is(stdout, '{"key":"bulky/a","value":"1"}\n{"key":"bulky/z","value":"2"}\n');
    assert.match(stderr, "bulky/blobs/0");
    assert.not.match(stderr, "bulky/blobs/7");
    await output(site, "del --prefix bulky/");
  },
};
