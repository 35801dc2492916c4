import { execFileSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { CodeCache } from "../../src/cli/code-cache.ts";
import { loadScript } from "../../src/cli/load-script.ts";
import { joinParts, splitParts } from "../../src/cli/script-parts.ts";
import { ROOT } from "../support/child-programs.ts";
import { testThatNeeds } from "../support/needs.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

interface Program {
  readonly word: string;
  later(): { readonly word: string };
}

const OTHER_USER = 12_345;
const LACK_OF_ROOT = process.geteuid?.() === 0 ? undefined : "only root can give a file to another user";

function bundleOf(word: string): string {
  const part = (fields: string) => `(function (module, require) { module.exports = { ${fields} } });`;
  return joinParts([
    { name: "./program.js", text: part(`word: "${word}", later: () => require("./later.js")`) },
    { name: "./later.js", text: part(`word: "${word}"`) },
  ]);
}

/** An installed program, whose parts return the word "text". */
class Installation {
  readonly bundle = join(scratchDirectory(), "script.js");
  readonly url = pathToFileURL(join(dirname(this.bundle), "program.js")).href;
  readonly cache: string;

  constructor() {
    writeFileSync(this.bundle, bundleOf("text"));
    this.cache = new CodeCache(this.bundle).path;
  }

  /** Saves a cache that matches the bundle, but whose code returns "code", so that its use shows. */
  withCache(): this {
    new CodeCache(this.bundle).write(splitParts(Buffer.from(bundleOf("code"))), "script.js");
    const saved = readFileSync(this.cache, "latin1");
    writeFileSync(this.cache, saved.replaceAll('word: "code"', 'word: "text"'), "latin1");
    return this;
  }

  load(): Program {
    return loadScript(this.url) as Program;
  }

  words(): string[] {
    const program = this.load();
    return [program.word, program.later().word];
  }

  /** Runs the program in a process of its own, because the test runner's process has V8 flags. */
  run(env: NodeJS.ProcessEnv = {}): string {
    const launcher = join(dirname(this.bundle), "launcher.mjs");
    const loader = pathToFileURL(join(ROOT, "dist/cli/load-script.js")).href;
    writeFileSync(
      launcher,
      `import { loadScript } from "${loader}"; console.log(loadScript("${this.url}").word);`,
    );
    return execFileSync(process.execPath, [launcher], { env, encoding: "utf8" }).trim();
  }
}

test("each part runs once, from its compiled code", () => {
  const installation = new Installation().withCache();
  assert.equal(installation.words(), ["code", "code"]);
  const program = installation.load();
  assert.is(program.later(), program.later());
});

test("a cache is ignored if it is cut off or damaged, or if the source has changed", () => {
  const cut = new Installation().withCache();
  truncateSync(cut.cache, statSync(cut.cache).size - 1);
  assert.equal(cut.words(), ["code", "text"]);

  const damaged = new Installation().withCache();
  writeFileSync(damaged.cache, Buffer.alloc(500, 1));
  assert.equal(damaged.words(), ["text", "text"]);

  const edited = new Installation().withCache();
  writeFileSync(edited.bundle, bundleOf("edit"));
  assert.equal(edited.words(), ["edit", "edit"]);
});

test("a cache is not loaded from a file or directory that other users can write", () => {
  for (const mode of [0o775, 0o757]) {
    for (const placeOf of [String, dirname]) {
      const installation = new Installation().withCache();
      chmodSync(placeOf(installation.cache), mode);
      assert.equal(installation.words(), ["text", "text"]);
    }
  }
});

test("all users can read a cache that was written under a strict umask", () => {
  const installation = new Installation();
  const umask = process.umask(0o077);
  try {
    installation.withCache();
  } finally {
    process.umask(umask);
  }
  const modes = [dirname(installation.cache), installation.cache].map((path) => statSync(path).mode & 0o777);
  assert.equal(modes, [0o755, 0o644]);
});

testThatNeeds(
  LACK_OF_ROOT,
  "a cache is not loaded from another user, nor written into another user's installation",
  () => {
    for (const placeOf of [String, dirname]) {
      const installation = new Installation().withCache();
      chownSync(placeOf(installation.cache), OTHER_USER, OTHER_USER);
      assert.equal(installation.words(), ["text", "text"]);
    }
    const installation = new Installation();
    chownSync(installation.bundle, OTHER_USER, OTHER_USER);
    assert.is(installation.run(), "text");
    assert.not.ok(existsSync(dirname(installation.cache)));
  },
);

test("the first ordinary run saves the code of all parts, and so does the first after an upgrade", () => {
  const installation = new Installation();
  const isSaved = (word: string) =>
    splitParts(Buffer.from(bundleOf(word))).map(
      (part) => new CodeCache(installation.bundle).read(part) !== undefined,
    );
  installation.run({ NODE_OPTIONS: "--jitless --no-warnings" });
  assert.equal(isSaved("text"), [false, false]);
  installation.run();
  assert.equal(isSaved("text"), [true, true]);
  writeFileSync(installation.bundle, bundleOf("next"));
  assert.is(installation.run(), "next");
  assert.equal(isSaved("next"), [true, true]);
});

test("a program runs, and saves nothing, if other users can write to the cache's directory", () => {
  const installation = new Installation();
  const directory = dirname(installation.cache);
  mkdirSync(directory);
  chmodSync(directory, 0o777);
  assert.is(installation.run(), "text");
  assert.equal(readdirSync(directory), []);
});

test("a running program keeps its own parts when it is upgraded in place or removed", () => {
  const upgraded = new Installation().withCache();
  const running = upgraded.load();
  writeFileSync(upgraded.bundle, bundleOf("next"));
  new CodeCache(upgraded.bundle).write(splitParts(readFileSync(upgraded.bundle)), "script.js");
  assert.is(running.later().word, "text");
  assert.equal(upgraded.words(), ["next", "next"]);

  const removed = new Installation().withCache();
  const orphan = removed.load();
  rmSync(dirname(removed.bundle), { recursive: true });
  assert.is(orphan.later().word, "text");
});

test("a part cannot contain the character that separates the parts", () => {
  assert.throws(() => joinParts([{ name: "./a.js", text: "`\f`" }]), /a\.js contains a form feed/);
});

test.run();
