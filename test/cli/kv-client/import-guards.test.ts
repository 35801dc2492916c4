/** The guards of `import --delete-others` accept every valid edit of a file, and stop the mistakes that they are meant for. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { isMarksKey } from "../../../src/kv/document/marks.ts";
import fc from "../../support/fast-check.ts";
import { type LocalServer, withLocalServer } from "../../support/local-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

/** Names that look like comments, and ordinary names that occur inside them. */
const NAMES = [
  ...["//packages.example.com", "//src/api:bin", "/*", "image/*", "src/**/port", "//port", "https://a/b"],
  ...["packages.example.com", "api", "bin", "port", "my port", "image", "timeout"],
];
const COMMENTS = ["// the next one\n", "/* a, b */ ", "/*c*/", "/* one\n two */\n", "// it's 5\" wide\n"];
const PREFIX = "app/";

type Tree = ReadonlyMap<string, string | Tree>;

function trees(values: fc.Arbitrary<string | Tree>): fc.Arbitrary<Tree> {
  const entries = fc.tuple(fc.constantFrom(...NAMES), values);
  return fc.array(entries, { minLength: 1, maxLength: 6 }).map((all) => new Map(all));
}

const scalars = fc.constantFrom("1", "30d", "true");
const files = trees(fc.oneof(scalars, trees(scalars))).filter((tree) => {
  const keys = keysOf(tree);
  return new Set(keys).size === keys.length;
});

function keysOf(tree: Tree, prefix = ""): string[] {
  return [...tree].flatMap(([name, value]) =>
    typeof value === "string" ? [prefix + name] : keysOf(value, `${prefix}${name}/`),
  );
}

/** Without quotes, a name that could be a comment is rejected. */
function quotedIfNeeded(name: string): string {
  return name.includes("/*") ? `'${name}'` : name;
}

function blockStyle(tree: Tree, indent = ""): string {
  const lines = [...tree].map(([name, value]) =>
    typeof value === "string"
      ? `${indent}${quotedIfNeeded(name)}: ${value}`
      : `${indent}${quotedIfNeeded(name)}:\n${blockStyle(value, `${indent}  `)}`,
  );
  return lines.join("\n");
}

function flowStyle(tree: Tree, lineEnd = " "): string {
  const entries = [...tree].map(
    ([name, value]) =>
      `${quotedIfNeeded(name)}: ${typeof value === "string" ? value : flowStyle(value, lineEnd)}`,
  );
  return `{${entries.join(`,${lineEnd}`)}}`;
}

/** @param before  returns the text that precedes the next name */
function jsonStyle(tree: Tree, before: () => string): string {
  const entries = [...tree].map(
    ([name, value]) =>
      ` ${before()}"${name}": ${typeof value === "string" ? `"${value}"` : jsonStyle(value, before)}`,
  );
  return `{\n${entries.join(",\n")}\n }`;
}

const styles = fc.constantFrom(blockStyle, flowStyle, (tree: Tree) => flowStyle(tree, "\n "));
const file = join(scratchDirectory(), "settings.yml");

async function importing(server: LocalServer, text: string, option = `--add-prefix=${PREFIX}`) {
  writeFileSync(file, text);
  const args = ["--timeout=60s", "import", file, "--format=yaml", option, "--delete-others"];
  const { exitCode, stderr } = await runKvClient(server, args);
  const { pairs } = await server.kv.range({ prefix: "" });
  return {
    exitCode,
    stderr,
    keys: pairs.filter(({ key }) => !isMarksKey(key)).map(({ key }) => String(key)),
  };
}

function check<Input>(
  inputs: fc.Arbitrary<Input>,
  holds: (server: LocalServer, input: Input) => Promise<void>,
): Promise<void> {
  return withLocalServer(async (server) => {
    const property = fc.property(inputs, async (input) => {
      await runKvClient(server, ["del", "--prefix", PREFIX]);
      await holds(server, input);
    });
    await fc.assert(property, { numRuns: 30 });
  });
}

test("a valid file replaces any earlier version", () =>
  check(fc.tuple(files, files, styles), async (server, [earlier, later, style]) => {
    await importing(server, style(earlier));
    const { exitCode, stderr, keys } = await importing(server, style(later));
    assert.is(exitCode, 0, stderr);
    assert.equal(keys, keysOf(later, PREFIX).sort());
  }));

test("a section replaces an earlier version that overrode up to half of the file's names", () =>
  check(fc.tuple(trees(scalars), trees(scalars), styles), async (server, [defaults, later, style]) => {
    const earlier = new Map([...defaults].slice(0, Math.ceil(defaults.size / 2)));
    await importing(server, style(new Map([...defaults, ["app", earlier]])), `--prefix=${PREFIX}`);
    const text = style(new Map([...defaults, ["app", later]]));
    const { exitCode, stderr, keys } = await importing(server, text, `--prefix=${PREFIX}`);
    assert.is(exitCode, 0, stderr);
    assert.equal(keys, keysOf(later, PREFIX).sort());
  }));

test("a comment before any name deletes nothing", () =>
  check(fc.tuple(files, fc.constantFrom(...COMMENTS), fc.nat()), async (server, [tree, comment, place]) => {
    const text = jsonStyle(tree, () => "");
    const first = await importing(server, text);
    let namesBefore = place % (text.split('": ').length - 1);
    const second = await importing(
      server,
      jsonStyle(tree, () => (namesBefore-- === 0 ? comment : "")),
    );
    assert.equal(first.keys, keysOf(tree, PREFIX).sort());
    assert.is(second.exitCode, 2);
    assert.equal(second.keys, first.keys);
  }));

test("--prefix in place of --add-prefix deletes nothing", () =>
  check(fc.tuple(files, trees(scalars), styles), async (server, [tree, section, style]) => {
    const text = style(new Map([...tree, ["name", "shop"], ["app", section]]));
    const first = await importing(server, text);
    const second = await importing(server, text, `--prefix=${PREFIX}`);
    assert.is(second.exitCode, 2, second.stderr);
    assert.equal(second.keys, first.keys);
  }));

test.run();
