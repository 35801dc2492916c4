// test-budget-s: 45
// test-limit-ms: 300000
/** Looking at keys, editing them, and moving data, with the real command. */
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvClient } from "../../src/kv/index.ts";
import { KV_CLIENT, run } from "../support/child-programs.ts";
import { onBothEngines, type Site } from "./site.ts";

const DIRECTORY = mkdtempSync(join(tmpdir(), "sundial-"));
process.on("exit", () => rmSync(DIRECTORY, { recursive: true, force: true }));

function file(text: string | Buffer): string {
  const path = join(mkdtempSync(join(DIRECTORY, "in-")), "input");
  writeFileSync(path, text);
  return path;
}

const outcome = (site: Site, ...args: string[]) => site.command("--timeout=60s", ...args).ended;

async function said(site: Site, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await outcome(site, ...args);
  assert.is(code, 0, stderr);
  return stdout;
}

async function all(kv: KvClient, prefix: string): Promise<string[]> {
  const pairs = [];
  for await (const { key, value } of kv.scan({ prefix }))
    pairs.push(`${key.toString("latin1").slice(prefix.length)}=${value.toString("latin1")}`);
  return pairs;
}

onBothEngines({
  async "the time to live is shown, kept by put, cp and mv, and given to a new counter"(site) {
    const kv = site.client();
    await said(site, "txn", file(`set t/a 'one #1' --ttl 10m\nput t/b "it's"\nput t/d/x ''\n`));
    await said(site, "put", "t/a", "two", "--keep-ttl");
    assert.match(
      await said(site, "get", "t/a", "--metadata"),
      /\nsize: +3\nexpires in: +\d{3}s\nlease: +[0-9a-f]{16}\n$/,
    );
    assert.match(
      await said(site, "ls", "-l", "t/"),
      /^3\t\d+\t\d+\t2\t\d{3}s\tt\/a\n4\t\d+\t\d+\t1\tnone\tt\/b\n(-\t){5}t\/d\/\n$/,
    );
    const { lease } = (await kv.entry("t/a"))!;
    assert.is(await said(site, "mv", "--prefix", "t/", "t/t/"), "OK (3 keys)\n");
    assert.equal(await all(kv, "t/"), ["t/a=two", "t/b=it's", "t/d/x="]);
    assert.is((await kv.entry("t/t/a"))!.lease!.id, lease!.id);
    assert.match((await outcome(site, "cp", "t/t/a", "t/t/b", "--if-absent")).stderr, /"t\/t\/b" exists/);
    assert.is(await said(site, "ttl", "t/t/b"), "none\n");
    assert.is((await outcome(site, "txn", file("if t/t/b missing\nput t/t/b x --ttl 1d"))).code, 1);
    assert.not.match(await said(site, "lease", "list"), "86400s");
    const sums = await Promise.all([1, 2, 3, 4].map(() => kv.add("rate", 1, { ttlMs: 600_000 })));
    assert.equal(sums.sort(), [1, 2, 3, 4]);
    assert.is(await said(site, "incr", "rate", "--ttl", "1d"), "5\n");
    assert.match(await said(site, "ttl", "rate"), /^\d{3}s\n$/);
  },

  async "history, diff, several keys, a dry run and patterns"(site) {
    const kv = site.client();
    const { revision: first } = await kv.txn().put("h/a", "x\ny\n").put("h/b", "\x1b[2J").commit();
    const { revision: gone } = (await kv.delete("h/b"))!;
    const { revision: last } = await kv.put("h/a", "x\nz\n");
    assert.is(await said(site, "history", "h/b"), `${gone}\tdelete\t\n${first}\tput\t\\x1b[2J\n`);
    const ofA = `--- h/a\t(revision ${first})\n+++ h/a\t(revision ${last})\n@@ -1,3 +1,3 @@\n x\n-y\n+z\n \n`;
    assert.is(await said(site, "diff", "h/a"), ofA);
    const ofB = `--- h/b\t(revision ${first})\n+++ h/b\t(no such key)\n@@ -1,1 +0,0 @@\n-\\x1b[2J\n`;
    assert.is(await said(site, "diff", "--prefix", "h/", String(first)), ofA + ofB);
    const several = await outcome(site, "get", "h/b", "h/a");
    assert.equal(
      [several.code, several.stdout, several.stderr],
      [1, "h/a\tx\\nz\\n\n", 'kv_client: key not found: "h/b"\n'],
    );
    assert.is(JSON.parse(await said(site, "get", "h/", "--prefix", "-w", "json")).pairs.length, 1);
    assert.is(await said(site, "del", "--prefix", "h/", "--dry-run"), "h/a\n");
    assert.is(await said(site, "keys", "h*/?"), "h/a\n");
    assert.match(await said(site, "whoami"), /^nobody.*\nmay do everything/);
  },

  async "edit writes what was typed, or keeps it when somebody else was faster"(site) {
    const kv = site.client();
    const edit = (script: string) => {
      const editor = file(`#!/bin/sh\n${script}\n`);
      chmodSync(editor, 0o755);
      const env = { VISUAL: editor, TMPDIR: dirname(editor), SUNDIAL_SERVERS: site.engine.addresses.join() };
      return run([process.execPath, KV_CLIENT, "--timeout=60s", "edit", "e"], { env }).then((end) => ({
        ...end,
        left: readdirSync(dirname(editor)).length - 1,
      }));
    };
    await kv.put("e", "one", { ttlMs: 600_000 });
    assert.is((await edit(`echo >> "$1"`)).stdout, "not changed\n");
    assert.match((await edit(`echo typed > "$1.swp"; exit 1`)).stderr, /left files in/);
    const written = await edit(`echo ' two' >> "$1"`);
    assert.equal([written.stdout, written.left, await all(kv, "e")], ["OK\n", 0, ["=one two"]]);
    assert.ok((await kv.entry("e"))!.lease);
    for (const trouble of [`'${process.execPath}' '${KV_CLIENT}' --timeout=60s put e other`, "exit 1"]) {
      const { code, stderr } = await edit(`echo mine > "$1"; ${trouble}`);
      assert.equal([code, await all(kv, "e")], [1, ["=other"]]);
      assert.is(readFileSync(/what you typed is in (.*)/.exec(stderr)![1]!, "utf8"), "mine\n");
    }
  },

  async "export and import lose no byte, and write only what differs"(site) {
    const kv = site.client();
    const odd = ["\xff\0", "\xef\xbb\xbf\xef\xbf\xbd", '"\\\r\n\xc2\x9b', "\xf0\x9f\x98\x80"].map((text) =>
      Buffer.from(text, "latin1"),
    );
    for (const bytes of odd) await kv.put(Buffer.concat([Buffer.from("x/"), bytes]), bytes);
    await Promise.all(Array.from({ length: 1_200 }, (_, at) => kv.put(`x/n${at}`, String(at))));
    const before = await all(kv, "x/");
    await kv.put("x/leased", "", { ttlMs: 600_000 });
    const exported = file(await said(site, "export", "--prefix", "x/"));
    await kv.deleteRange({ prefix: "x/" });
    const first = await outcome(site, "import", exported);
    assert.is(first.stdout, "OK 1204 written, 0 unchanged, 0 deleted\n");
    assert.match(first.stderr, /left out what had a lease .*"x\/leased"/);
    assert.equal(await all(kv, "x/"), before);
    await kv.txn().put("x/n7", "changed").put("x/more", "").put("y", "outside").commit();
    const lock = await kv.lock("x/lock");
    const shuffled = file(
      readFileSync(exported, "utf8")
        .split("\n")
        .sort((a, b) => a.at(-3)?.localeCompare(b.at(-3) ?? "") ?? 1)
        .join("\r\n"),
    );
    const args = ["import", shuffled, "--prefix", "x/", "--delete-others"];
    assert.is(
      await said(site, ...args, "--dry-run"),
      "put\tx/n7\ndelete\tx/more\ndry run: 1 would be written, 1203 unchanged, 1 would be deleted\n",
    );
    assert.is(await said(site, ...args), "OK 1 written, 1203 unchanged, 1 deleted\n");
    assert.ok((await kv.get("y")) && (await kv.get(lock.place)));
    await lock.release();
    assert.equal(await all(kv, "x/"), before);
    const broken = await outcome(
      site,
      "import",
      file('{"key":"z/1","value":""}\n\n{"key":"z/1","value":"2"}\n'),
    );
    assert.match(broken.stderr, /input:3: the key "z\/1" is there twice/);
    assert.equal([broken.code, await all(kv, "z/")], [2, []]);
  },

  async "no key leads outside a directory, and a directory comes back as its keys"(site) {
    const kv = site.client();
    for (const name of ["../out", "/abs", ".git/hooks/x", "a", "a/b", "c//d", "n".repeat(300), "ok"])
      await kv.put(`d/${name}`, name);
    const root = mkdtempSync(join(DIRECTORY, "tree-"));
    const tree = join(root, "tree");
    mkdirSync(join(tree, ".git"), { recursive: true });
    assert.match(
      (await outcome(site, "export", "--prefix", "d/", "--dir", tree)).stderr,
      /directory, too: "d\/a"\n.*exported 2 keys/s,
    );
    assert.equal(readdirSync(root, { recursive: true }).sort(), [
      "tree",
      "tree/.git",
      "tree/a",
      "tree/a/b",
      "tree/ok",
    ]);
    assert.is((await outcome(site, "export", "--dir", tree)).code, 2);
    symlinkSync(file("secret"), join(tree, "link"));
    assert.match(
      (await outcome(site, "import", tree, "--prefix", "i/")).stderr,
      /link or a device: "i\/link"/,
    );
    assert.equal(await all(kv, "i/"), ["a/b=a/b", "ok=ok"]);
    assert.match(
      await said(site, "import", tree, "--prefix", "d/", "--delete-others"),
      /^OK 0 written, 2 unchanged, 0 deleted/,
    );
    const longest = file(`{"key":"${"k".repeat(4_094)}","value":""}`);
    assert.is(
      await said(site, "import", longest, "--add-prefix", "i/", "--delete-others"),
      "OK 1 written, 0 unchanged, 2 deleted\n",
    );
  },
});

test.run();
