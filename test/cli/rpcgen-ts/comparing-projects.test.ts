/** `--compatible-with` for a directory, and `--ignore`. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { run } from "../../../src/cli/rpcgen-ts/program.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

/** The texts of `.x` files, by their names without the extension. */
type Files = Readonly<Record<string, string>>;

const service = (procedures: string) => `program DB { version DB_V1 { ${procedures} } = 1; } = 7;`;
const ADD = service("int ADD(pair) = 1;");
const PAIR = "const MAX = 4; struct pair { int a; string b<MAX>; };";
const INCLUDE = '#include "types.x"\n';

function directoryWith(files: Files): string {
  const directory = scratchDirectory();
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, `${name}.x`), text);
  return directory;
}

async function compare(old: Files, current: Files, ...args: string[]) {
  const directory = directoryWith(current);
  const files = Object.keys(current).map((name) => join(directory, `${name}.x`));
  const output: string[] = [];
  const errors: string[] = [];
  const status = await run([...files, "--compatible-with", directoryWith(old), ...args], {
    readInput: () => Promise.resolve(new Uint8Array(0)),
    writeOutput: (text) => output.push(text),
    writeError: (text) => errors.push(text),
  });
  return { status, output: output.join(""), error: errors.join("") };
}

async function summaryOf(old: Files, current: Files): Promise<string> {
  const { output, error } = await compare(old, current);
  return error || output.trimEnd().split("\n").at(-1)!;
}

test("definitions can move between files, be included by several, and be merged", async () => {
  const layouts: Files[] = [
    { db: PAIR + ADD },
    { db: ADD, types: PAIR },
    { db: INCLUDE + ADD, other: INCLUDE, types: PAIR },
    { one: PAIR, two: PAIR + ADD },
  ];
  for (const old of layouts)
    for (const current of layouts) assert.is(await summaryOf(old, current), "compatible: no changes");
});

test("a change in a file that several files include is reported once", async () => {
  const project = (types: string) => ({ a: `${INCLUDE}struct s { pair p; };`, db: INCLUDE + ADD, types });
  assert.is(await summaryOf(project(PAIR), project(PAIR.replace("int", "hyper"))), "not compatible: 1 break");
  assert.is(await summaryOf(project(PAIR), project(PAIR.replace("4", "8"))), "compatible: 1 addition");
});

test("unrelated definitions with one name are not confused", async () => {
  const a = `typedef int id; const FLAG = 1; ${service("void F(id) = 1;")}`;
  const b = `typedef hyper id; const FLAG = 2; ${service("void G(id) = 2;")}`;
  assert.is(await summaryOf({ a, b }, { b, z: a }), "compatible: no changes");
  assert.is(
    await summaryOf({ a, b }, { b, z: a.replace("FLAG = 1", "FLAG = 2") }),
    "not compatible: 1 meaning",
  );
});

test("a removed file is a break, whether it has a program or a storage format", async () => {
  const db = PAIR + ADD;
  const log = "struct entry { hyper index; };";
  for (const current of [{ db }, { log }]) assert.match(await summaryOf({ db, log }, current), "1 break");
});

test("sets that cannot be compared exit with 2", async () => {
  for (const [result, error] of [
    [await compare({}, { a: PAIR }), /has no \.x files/],
    [await compare({ a: PAIR, b: "struct {" }, { a: PAIR }), /b\.x:1/],
    [await compare({ a: PAIR }, { a: PAIR }, "elsewhere/b.x"), /several directories/],
  ] as const) {
    assert.equal([result.status, result.output], [2, ""]);
    assert.match(result.error, error);
  }
});

const IGNORABLE = `const FLAG = 1; enum op { GET, PUT, OP_MAX }; enum mode { FAST, SAFE };
  union request switch (op which) { case GET: int key; default: void; };
  struct inner { int x; }; struct other { hyper x; }; struct outer { inner in; };
  struct stored { struct { float f; } nested<>; }; ${service("void SEND(outer) = 1; void PING(void) = 2;")}`;

for (const [from, to, accepting, others] of [
  ["FLAG = 1", "FLAG = 2", "FLAG", "DB"],
  ["PUT,", "PUT, DEL,", "OP_MAX op", "PUT request MAX"],
  [", OP_MAX", "", "OP_MAX", "request"],
  ["FAST, SAFE", "SAFE, FAST", "mode", "FAST SAFE"],
  ["default:", "case PUT: int value; default:", "request", "PUT op"],
  ["int x;", "int x; int y;", "inner", "outer SEND DB y"],
  ["inner in", "other in", "outer", "inner other"],
  ["float f", "double f", "stored", "nested"],
  ["SEND(outer)", "SEND(other)", "SEND DB_V1 DB", "outer other PING"],
  ["void PING(void) = 2;", "", "PING DB_V1 DB", "SEND"],
  ["= 7", "= 8", "DB_V1 DB", "SEND"],
] as const)
  test(`--ignore accepts "${to}" for "${from}" under the names ${accepting}, but not ${others}`, async () => {
    const statusWith = async (name: string) =>
      (await compare({ a: IGNORABLE }, { a: IGNORABLE.replace(from, to) }, "--ignore", name)).status;
    for (const name of accepting.split(" ")) assert.is(await statusWith(name), 0, name);
    for (const name of others.split(" ")) assert.is(await statusWith(name), 1, name);
  });

const ALIAS = ["A, B, OP_MAX = B", "A, B, C, OP_MAX = C"] as const;
const RENAMED_ALIAS = [ALIAS[0], "A, B2, C, OP_MAX = C"] as const;
const COUNT = ["A, B, OP_MAX", "A, B, C, OP_MAX"] as const;
const COUNT_FIRST = ["OP_MAX = 2, A = 0, B = 1", COUNT[1]] as const;

const requestWith = (members: string, arms: string) => ({
  a: `enum op { ${members} }; struct x { int n; }; struct y { hyper n; };
    union request switch (op which) { case A: int a; ${arms} }; ${service("void SEND(request) = 1;")}`,
});

for (const [[oldMembers, members], oldArms, arms, expected] of [
  [ALIAS, "case B: void;", "case B: void; case C: int c;", 0],
  [ALIAS, "case B: void;", "case B: int b;", 1],
  [ALIAS, "case B: int b;", "case C: void;", 1],
  [ALIAS, "case B: int b;", "case B: hyper b;", 1],
  [RENAMED_ALIAS, "case B: void;", "case B2: int b;", 1],
  [COUNT, "default: int e;", "case C: string c<>; default: int e;", 0],
  [COUNT, "default: x e;", "case C: y c; default: x e;", 0],
  [COUNT, "default: x e;", "case C: struct { hyper h; } c; default: x e;", 0],
  [COUNT, "case B: y b; default: x e;", "case B: case C: y b; default: x e;", 0],
  [COUNT, "default: int e;", "case C: case B: hyper c; default: int e;", 1],
  [COUNT_FIRST, "default: int e;", "default: hyper e;", 1],
  [COUNT_FIRST, "default: x e;", "default: y e;", 1],
] as const)
  test(`--ignore OP_MAX of { ${members} } exits with ${expected} if "${oldArms}" becomes "${arms}"`, async () => {
    const { status, output } = await compare(
      requestWith(oldMembers, oldArms),
      requestWith(members, arms),
      "--ignore=OP_MAX",
    );
    assert.is(status, expected, output);
    assert.not.match(output, "case OP_MAX");
  });

test("an ignored member does not hide the break of a type that only its arm uses", async () => {
  const old = requestWith(COUNT[0], "case B: void; default: x e;");
  for (const added of ["", "case C: y c;"]) {
    const { a } = requestWith(COUNT[1], `case B: void; ${added} default: x e;`);
    const { output } = await compare(old, { a: a.replace("int n", "double n") }, "--ignore=OP_MAX");
    assert.match(output, ": break: the type changed from int to double");
  }
});

test("an ignored break is listed, and does not hide the break of a type inside", async () => {
  const current = { a: IGNORABLE.replace("inner in", "inner in<>").replace("int x", "double x") };
  const one = await compare({ a: IGNORABLE }, current, "--ignore=outer");
  assert.is(one.status, 1);
  assert.match(
    one.output,
    /: break: .* to double\n.*: ignored break: .*: 1 break, 1 rename, 1 ignored break\n$/s,
  );

  const both = await compare(
    { a: IGNORABLE },
    current,
    "--ignore=outer",
    "--ignore=inner",
    "--ignore=typo",
    "--json",
  );
  const { compatible, changes } = JSON.parse(both.output);
  assert.equal(
    [both.status, compatible, changes.at(-1).kind, changes.at(-1).ignored],
    [0, true, "break", true],
  );
  assert.is(both.error, "rpcgen-ts: warning: --ignore typo matches no change\n");
});

test.run();
