import { mkdirSync, readdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { Findings } from "../../../../src/kv/bulk/base/findings.ts";
import { TreeWriter } from "../../../../src/kv/bulk/files/tree-writer.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { type CommandTests, contents, directory, exitsWith, file, fill, output } from "./support.ts";

export const DIRECTORIES: CommandTests = {
  async "export --dir skips keys that are not paths, and import does not delete them"(site) {
    const kv = site.client();
    for (const name of ["../out", "/abs", ".git/hooks/x", "a", "a/b", "c//d", "n".repeat(300), "ok"])
      await kv.put(`d1/${name}`, name);
    const root = scratchDirectory();
    const tree = join(root, "tree");
    mkdirSync(join(tree, ".git"), { recursive: true });
    assert.match(
      (await exitsWith(6, site, `export --prefix d1/ --dir ${tree}`)).stderr,
      /"d1\/a"\n.*exported 2 keys/s,
    );
    assert.equal(readdirSync(root, { recursive: true }).sort(), [
      "tree",
      "tree/.git",
      "tree/a",
      "tree/a/b",
      "tree/ok",
    ]);
    await exitsWith(2, site, `export --dir ${tree}`);
    await output(site, "del d1/a");
    assert.is(
      await output(site, `import ${tree} --prefix d1/ --delete-others`),
      "OK 0 written, 2 unchanged, 0 deleted\n",
    );
  },

  async "import follows no link, and deletes nothing behind one"(site) {
    const kv = site.client();
    await fill(kv, "d2/", { "shared/dns": "1", "gone/a": "" });
    const tree = directory({ port: "80" });
    symlinkSync(file("secret"), join(tree, "link"));
    symlinkSync(directory({}), join(tree, "shared"));
    const sync = `import ${tree} --prefix d2/ --delete-others`;
    assert.match((await exitsWith(2, site, sync)).stderr, '"d2/link", "d2/shared"');
    await output(site, `${sync} --exclude link --exclude shared`);
    assert.equal(await contents(kv, "d2/"), ["port=80", "shared/dns=1"]);
  },

  async "import reads a mounted ConfigMap"(site) {
    const tree = directory({ "..2026_01_01/port": "80" });
    symlinkSync("..2026_01_01", join(tree, "..data"));
    symlinkSync("..data/port", join(tree, "port"));
    await output(site, `import ${tree} --prefix d3/`);
    assert.equal(await contents(site.client(), "d3/"), ["port=80"]);
  },

  async "import of a directory reports stray files and newlines"(site) {
    const tree = directory({ port: "80\n", "port~": "", ".idea/x": "" });
    const dryRun = `import ${tree} --prefix d4/ --dry-run`;
    assert.match((await exitsWith(2, site, dryRun)).stderr, /"d4\/.idea\/x", "d4\/port~".*--exclude/);
    assert.match((await exitsWith(0, site, `${dryRun} --with-hidden`)).stderr, /--trim-newline.*"d4\/port"/);
    await output(site, `import ${tree} --prefix d4/ --exclude .* --exclude *~ --trim-newline`);
    assert.equal(await contents(site.client(), "d4/"), ["port=80"]);
  },

  async "export --dir writes an empty folder key as a directory, and import keeps that key"(site) {
    const kv = site.client();
    await fill(kv, "folders/", { "": "", "empty/": "", "full/": "", "full/x": "1" });
    const tree = directory({});
    await output(site, `export --prefix folders/ --dir ${tree}`);
    assert.equal(readdirSync(tree, { recursive: true }).sort(), ["empty", "full", "full/x"]);
    await output(site, `import ${tree} --prefix folders/ --delete-others`);
    assert.equal(await contents(kv, "folders/"), ["=", "empty/=", "full/=", "full/x=1"]);
    await output(site, `export --prefix folders/empty/ --dir ${directory({})}`);

    await kv.put("folders/empty/", "a value that no directory can hold");
    await exitsWith(6, site, `export --prefix folders/empty --dir ${directory({})}`);
    await fill(kv, "folders/full/", { "x/": "" });
    const withClash = directory({});
    await exitsWith(6, site, `export --prefix folders/full/ --dir ${withClash}`);
    assert.is(readFileSync(join(withClash, "x"), "utf8"), "1");
  },

  async "an --exclude pattern that relies on the path of the imported directory is refused"(site) {
    const kv = site.client();
    await fill(kv, "tar/secret/", { a: "kept", b: "kept" });
    const tree = join(directory({ "conf/secret/a": "local", "conf/sub/secret": "1" }), "conf");
    const sync = `import ${tree} --prefix tar/ --delete-others --exclude`;
    for (const pattern of ["conf/secret", `${tree}/secret/*`])
      assert.match((await exitsWith(2, site, `${sync} ${pattern}`)).stderr, 'write "tar/secret');
    await output(site, `${sync} tar/secret`);
    assert.equal(await contents(kv, "tar/"), ["secret/a=kept", "secret/b=kept", "sub/secret=1"]);
  },

  async "import deletes no key that an interrupted or filtered export --dir left out"(site) {
    const kv = site.client();
    await fill(kv, "d5/", { "sub/a": "", "sub/b": "" });
    const interrupted = scratchDirectory();
    const writer = new TreeWriter(interrupted, { prefix: Buffer.from("d5/"), exclude: [] }, new Findings());
    writer.add((await kv.entry("d5/sub/a"))!);
    const filtered = scratchDirectory();
    await output(site, `export --prefix d5/ --dir ${filtered} --exclude d5/sub/b`);
    for (const level of ["", "sub/"]) {
      await exitsWith(2, site, `import ${interrupted}/${level} --prefix d5/${level} --delete-others`);
      await output(site, `import ${filtered}/${level} --prefix d5/${level} --delete-others`);
    }
    assert.equal(await contents(kv, "d5/"), ["sub/a=", "sub/b="]);
  },

  async "an export --dir that fails before its first key is not taken for an empty prefix"(site) {
    const tree = directory({ a: "" });
    await exitsWith(4, site, `export --prefix d6/b/ --dir ${tree}/b --revision 999999999`);
    const sync = `import ${tree} --prefix d6/ --delete-others`;
    assert.match((await exitsWith(2, site, sync)).stderr, "cut short");
    await site.client().put("d6/b/c", "");
    await output(site, `export --prefix d6/b/ --dir ${tree}/b`);
    await output(site, sync);
  },
};
