/** What a power loss leaves of files: all that was synced, and of the rest any part. */
import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { run } from "../../../support/child-programs.ts";
import { lackOf, testThatNeeds } from "../../../support/needs.ts";
import { isInstalled } from "../../../support/program.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { seededRandom } from "../../../support/seeded-random.ts";
import { Power } from "./power.ts";
import { preloading } from "./preloaded.ts";

const lack = lackOf(isInstalled("gcc", ["--version"]) ? [] : ["gcc"]);
const library = lack === undefined ? Power.buildLibrary(scratchDirectory()) : "";
const SECTOR_BYTES = 512;

const NOTHING = () => 0;
const ALL = () => 0.99;
/** About half of what was not synced arrives. */
function half(seed: number): () => number {
  const random = seededRandom(seed);
  let isFirst = true;
  return () => {
    if (!isFirst) return random();
    isFirst = false;
    return 0.5;
  };
}

/** What scripts have beside Node's `fs`. */
const PRELUDE = `
  const fs = require("node:fs");
  const { O_RDWR, O_WRONLY, O_CREAT, O_DSYNC } = fs.constants;
  const path = (name) => process.argv[1] + "/" + name;
  const use = (name, flags, body) => { const file = fs.openSync(path(name), flags); body(file); fs.closeSync(file); };
  const put = (name, text, at = 0, how = 0) => use(name, O_RDWR | O_CREAT | how, (file) => fs.writeSync(file, text, at));
  const sync = (...names) => names.forEach((name) => use(name, "r", fs.fsyncSync));
  const rename = (from, to) => fs.renameSync(path(from), path(to));`;

/**
 * Runs scripts one after the other, each in a process that is killed at its end. Then the power fails.
 * @returns what is in the directory then, by name
 */
async function left(random: () => number, ...scripts: string[]): Promise<Record<string, string>> {
  const directory = scratchDirectory();
  const dataDir = join(directory, "data");
  mkdirSync(dataDir);
  const power = new Power(library, dataDir, join(directory, "state"));
  for (const script of scripts) {
    const program = `${PRELUDE}\n${script}\nprocess.kill(process.pid, "SIGKILL");`;
    const { signal, stderr } = await run([...preloading(power), process.execPath, "-e", program, dataDir]);
    assert.is(signal, "SIGKILL", stderr);
  }
  power.fail(random);
  const names = readdirSync(dataDir).sort();
  return Object.fromEntries(names.map((name) => [name, readFileSync(join(dataDir, name), "latin1")]));
}

testThatNeeds(
  lack,
  "what was written is there if it was synced afterwards, and may be gone if not",
  async () => {
    const script = `
    put("synced", "old old"); put("not", "old old"); sync("synced", "not", ".");
    put("synced", "new", 4); fs.truncateSync(path("not"), 5); put("not", "new new", 3); sync("synced");
    use("appended", "a", (file) => { fs.writeSync(file, "1"); fs.fdatasyncSync(file); fs.writevSync(file, [Buffer.from("2"), Buffer.from("3")]); });
    sync(".");`;
    assert.equal(await left(NOTHING, script), { appended: "1", not: "old old", synced: "old new" });
    assert.equal(await left(ALL, script), { appended: "123", not: "oldnew new", synced: "old new" });
  },
);

testThatNeeds(lack, "any sectors of a write may have arrived", async () => {
  const script = `put("file", "a".repeat(64 * 512)); sync("file", "."); put("file", "b".repeat(63 * 512), 100);`;
  const { file = "" } = await left(half(1), script);
  assert.is(file.length, 64 * SECTOR_BYTES);
  assert.match(file, /^(a{512}|a{100}b{412})((a{512})|(b{512}))*(a{512}|b{100}a{412})$/);
  assert.ok(/b{512}/.test(file) && file.slice(SECTOR_BYTES, -SECTOR_BYTES).includes("a"), "all or nothing");
});

testThatNeeds(
  lack,
  "a write to a file that is open with O_DSYNC is synced, and no other one with it",
  async () => {
    const script = `
    put("file", "....."); sync("file", ".");
    put("file", "12", 0); put("file", "ab", 1, O_DSYNC); put("file", "34", 3);
    use("file", O_WRONLY | O_DSYNC, (file) => fs.writeSync(file, "c", 4));`;
    assert.equal(await left(NOTHING, script), { file: ".ab.c" });
    const alone = `put("file", "....."); sync("file", "."); put("file", "ab", 1, O_DSYNC); put("file", "34", 2);`;
    assert.equal(await left(NOTHING, alone), { file: ".ab.." });
  },
);

testThatNeeds(lack, "names last when their directory was synced after them", async () => {
  const script = `
    for (const name of ["a", "b", "c", "d"]) { put(name, name); sync(name); }
    sync("."); fs.unlinkSync(path("a")); sync(".");
    put("e", "e"); sync("e"); rename("e", "b"); rename("c", "f"); fs.unlinkSync(path("d")); put("g", ""); sync("g");`;
  assert.equal(await left(NOTHING, script), { b: "b", c: "c", d: "d" });
  assert.equal(await left(ALL, script), { b: "e", f: "c", g: "" });
});

testThatNeeds(
  lack,
  "what a process finds after kill -9 is no more durable than before, until it syncs it",
  async () => {
    const write = `put("file", "old"); sync("file", "."); put("file", "new");`;
    assert.equal(await left(NOTHING, write, `put("other", "");`), { file: "old" });
    assert.equal(await left(NOTHING, write, `sync("file"); put("other", "");`), { file: "new" });
  },
);

test.run();
