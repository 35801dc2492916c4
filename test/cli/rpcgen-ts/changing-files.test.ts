/** `--compatible-with`, `--method-prefix`, and the command lines of Makefiles that were written for rpcgen. */
import { existsSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { run } from "../../../src/cli/rpcgen-ts/program.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const directory = scratchDirectory();
const service = (procedures: string) => `program DB { version DB_V1 { ${procedures} } = 1; } = 7;`;
const withPair = (fields: string) => `struct pair { ${fields} };\n${service("int DB_ADD(pair) = 1;")}`;
const OLD = join(directory, "old.x");
writeFileSync(OLD, withPair("int a; int b;"));

/** Runs the program with `text` as its standard input. */
async function rpcgen(text: string, ...args: string[]) {
  const printed = { output: "", error: "" };
  const status = await run(args, {
    readInput: () => Promise.resolve(Buffer.from(text)),
    writeOutput: (more) => {
      printed.output += more;
    },
    writeError: (more) => {
      printed.error += more;
    },
  });
  return { status, ...printed };
}

const compare = (text: string, ...args: string[]) => rpcgen(text, "-", "--compatible-with", OLD, ...args);

test("a break and a changed meaning exit with 1, and a renaming with 0", async () => {
  const output = [
    "<stdin>:1: break: field c was added",
    "  at DB_V1.DB_ADD.args.c",
    "  breaks an old client of a new server, and a new client of an old server",
    "not compatible: 1 break\n",
  ].join("\n");
  assert.equal(await compare(withPair("int a; int b; int c;")), { status: 1, output, error: "" });
  assert.is((await compare(withPair("int b; int a;"))).status, 1);
  assert.is((await compare(withPair("int a; int z;"))).status, 0);
  assert.equal(await compare(withPair("int a; int b;")), {
    status: 0,
    output: "compatible: no changes\n",
    error: "",
  });
});

test("--json prints the changes, and a removal has its place in the old file", async () => {
  const { status, output } = await compare(withPair("int a;"), "--json");
  const place = { file: relative(process.cwd(), OLD).replaceAll("\\", "/"), line: 1 };
  const change = {
    kind: "break",
    message: "field b was removed",
    ...place,
    old: place,
    paths: ["DB_V1.DB_ADD.args.b"],
    affects: ["old-client", "new-client"],
  };
  assert.equal([status, JSON.parse(output)], [1, { compatible: false, changes: [change] }]);
});

test("a comparison that cannot be made exits with 2, and prints no result", async () => {
  for (const [result, error] of [
    [await compare("struct broken {"), /<stdin>:1:.*cannot compare/s],
    [await compare("", "-o", "a.ts"), /cannot be used with/],
    [await compare("", OLD), /compares one file/],
    [await rpcgen("", OLD, "--compatible-with", "missing.x"), /cannot read missing\.x/],
    [await rpcgen("", OLD, "--compatible-with", ""), /--compatible-with is empty/],
    [await rpcgen("", "-", "--compatible-with", "-"), /standard input/],
    [await rpcgen("", OLD, "--json"), /--json needs --compatible-with/],
    [await rpcgen("", OLD, "--old-include", "."), /--old-include needs --compatible-with/],
    [await rpcgen("", OLD, "--shared-include", "."), /--shared-include needs --compatible-with/],
    [await rpcgen("", OLD, "--compatible-with", "-"), /the old file defines nothing/],
    [await rpcgen("/* a */\n", OLD, "--compatible-with", "-"), /the old file defines nothing/],
    [await rpcgen("", OLD, "--compatible-with", relative(".", OLD)), /they are the same file/],
  ] as const) {
    assert.equal([result.status, result.output], [2, ""]);
    assert.match(result.error, error);
  }
});

/** Creates two versions of a project whose `types/pair.x` has a break, and a directory of system headers. */
function twoVersions(head: string) {
  const root = scratchDirectory();
  const main = `${head}\n${service("int DB_ADD(pair) = 1;")}`;
  for (const [version, fields] of [
    ["old", "int a;"],
    ["new", "int a; int b;"],
  ] as const) {
    mkdirSync(join(root, version, "types"), { recursive: true });
    writeFileSync(join(root, version, "db.x"), main);
    writeFileSync(join(root, version, "types/pair.x"), `struct pair { ${fields} };`);
  }
  mkdirSync(join(root, "system"));
  writeFileSync(join(root, "system/limits.h"), "#define NAME_MAX 255\n");
  const at = (path: string) => join(root, path);
  const check = (...args: string[]) =>
    rpcgen("", at("new/db.x"), "--compatible-with", at("old/db.x"), ...args);
  return { main, at, check };
}

function assertOutcome(result: Awaited<ReturnType<typeof rpcgen>>, status: number, printed: RegExp): void {
  assert.is(result.status, status, result.error);
  assert.match(status === 2 ? result.error : result.output, printed);
}

for (const [head, ...imports] of [
  ['#include "pair.x"'],
  ["#include <pair.x>"],
  ['%#include "pair.h"'],
  ["", "--import", "pair.x=./pair.js"],
])
  test(`the old file does not search -I, but --old-include: ${head || imports.join(" ")}`, async () => {
    const { at, check } = twoVersions(head!);
    const flags = ["-I", at("new/types"), ...imports];
    assertOutcome(await check(...flags), 2, /-I applies only to the new file; pass --old-include/);
    assertOutcome(await check(...flags, "--old-include", at("old/types")), 1, /field b was added/);
    assertOutcome(
      await check(...flags, "--old-include", at("new/types")),
      2,
      /both versions read \S*pair\.x/,
    );
  });

test("both versions may read a file only if it is in a --shared-include directory", async () => {
  const { at, check } = twoVersions('#include <limits.h>\n#include "types/pair.x"');
  assertOutcome(await check("--shared-include", at("system")), 1, /field b was added/);
  symlinkSync(at("system"), at("link"));
  assertOutcome(
    await check("-I", at("system"), "--old-include", at("link")),
    2,
    /both versions read \S*limits\.h/,
  );

  const imported = twoVersions("");
  const flags = [
    "--import",
    `${imported.at("new/types/pair.x")}=./pair.js`,
    "--shared-include",
    at("system"),
  ];
  assertOutcome(await imported.check(...flags), 2, /both versions read \S*pair\.x/);
});

test("an old file on standard input does not include the files of the new version", async () => {
  const { main, at } = twoVersions('#include "types/pair.x"');
  const before = process.cwd();
  process.chdir(at("new"));
  try {
    const args = ["db.x", "--compatible-with", "-"];
    assertOutcome(await rpcgen(main, ...args), 2, /both versions read types\/pair\.x/);
    assertOutcome(await rpcgen(main, ...args, "--old-include", "../old"), 1, /field b was added/);
  } finally {
    process.chdir(before);
  }
});

test("with --method-prefix, a method's name depends only on its own procedure, in every language", async () => {
  for (const [target, method, unprefixed] of [
    ["typescript", " getUser(", " ping("],
    ["python", "def get_user(", "def ping("],
    ["go", ") GetUser(", ") Ping("],
  ] as const) {
    const code = async (more: string, ...prefixes: string[]) => {
      const flags = prefixes.flatMap((prefix) => ["--method-prefix", prefix]);
      return (await rpcgen(service(`int DB_GET_USER(int) = 1; ${more}`), "-", "--target", target, ...flags))
        .output;
    };
    assert.not.match(await code("int DB_GET_GROUP(int) = 2;"), method);
    assert.match(await code("int DB_GET_GROUP(int) = 2;", "DB_"), method);
    assert.match(await code("int PING(int) = 2;", "DB"), method);
    assert.match(await code("int PING(int) = 2;", "DB_"), unprefixed);
    assert.match(await code("int DB_ADMIN_PING(int) = 2;", "DB_ADMIN_", "DB_"), unprefixed);
    assert.match(await code("", ""), /db_?get_?user\(/i);
  }
  assert.is((await rpcgen("", OLD, "--method-prefix", "A_,B_")).status, 2);
});

test("-C, -N and -M change nothing", async () => {
  assert.equal(await rpcgen("", "-C", "-NM", OLD), await rpcgen("", OLD));
});

test("an output file of another language, and rpcgen's -h, cause a warning", async () => {
  const python = join(directory, "a.py");
  const mistaken = await rpcgen("", OLD, "-o", python);
  assert.is(mistaken.status, 0);
  assert.match(mistaken.error, /warning: .*pass --target python\n$/);
  assert.is((await rpcgen("", OLD, "-o", python, "--target", "python")).error, "");

  const header = await rpcgen("", "-h", "-o", join(directory, "a.ts"), OLD);
  assert.equal([header.status, existsSync(join(directory, "a.ts"))], [2, false]);
  assert.match(header.error, /-h asks for the help.*--types-only/);
  for (const args of [["-h"], [OLD, "--help"]]) assert.is((await rpcgen("", ...args)).error, "");
});

test.run();
