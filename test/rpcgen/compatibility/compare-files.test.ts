import { test } from "uvu";
import * as assert from "uvu/assert";
import { compareInterfaces } from "../../../src/rpcgen/compatibility/compare-files.ts";
import { Interface } from "../../../src/rpcgen/compatibility/interface.ts";
import { type CompileOptions, Source } from "../../../src/rpcgen/index.ts";
import { compileFiles } from "../support.ts";

function changesOf(old: string, current: string, options: CompileOptions = {}) {
  return compareInterfaces({
    old: new Interface([new Source(old, "old/a.x")], options),
    new: new Interface([new Source(current, "new/a.x")], options),
  }).changes;
}

function kindsOf(old: string, current: string): string {
  return [...new Set(changesOf(old, current).map(({ kind }) => kind))].join(" ");
}

function messagesOf(old: string, current: string, options?: CompileOptions): string[] {
  return changesOf(old, current, options).map(({ kind, message }) => `${kind}: ${message}`);
}

const program = (procedures: string) => `program DB { version DB_V1 { ${procedures} } = 1; } = 7;`;

const HELPERS =
  "struct point { int x; int y; }; struct size { int x; int y; }; enum two { NO = 0, YES = 1 }; typedef int count; typedef int uid; typedef int gid;";

for (const [old, current, kinds] of [
  ["int a;", "count a;", ""],
  ["int a;", "int a; int b;", "break"],
  ["int a; int b;", "int b;", "break"],
  ["int a;", "hyper a;", "break"],
  ["int a; string b<>;", "string b<>; int a;", "break"],
  ["int a[2];", "int a[3];", "break"],
  ["opaque a[3];", "opaque a[4];", "break"],
  ["int a<2>;", "int a[2];", "break"],
  ["string a<8>;", "string a<4>;", "break"],
  ["int a;", "two a;", "break"],
  ["int a;", "short a;", "break"],
  ["float a;", "bool a;", "break"],
  ["int a; int b;", "int b; int a;", "meaning"],
  ["int a; int b;", "int b; int c;", "meaning"],
  ["int y; int x;", "point p;", "meaning"],
  ["point from; point to;", "point to; point from;", "meaning"],
  ["int src_x; int src_y; int dst_x; int dst_y;", "point dst; point src;", "meaning"],
  ["point src; point dst;", "int dstX; int dstY; int srcX; int srcY;", "meaning"],
  ["int src_a; int src_b; int dst_a; int dst_b;", "point dst; point src;", "meaning"],
  ["int src_x; int src_y; int dst_x; int dst_y;", "point dst; point via;", "meaning"],
  ["int src[2]; int dst[2];", "int dst_x; int dst_y; int src_x; int src_y;", "meaning"],
  ["uid a; gid b;", "gid c; uid d;", "meaning"],
  ["int src_x; int src_y; int dst_x; int dst_y;", "point src; point dst;", "rename"],
  ["int p_1; int p_2; int p_3;", "int p[3];", "rename"],
  ["int name_len; int size;", "int name_size; int total;", "rename"],
  ["gid user; uid group;", "uid user; gid group;", "rename"],
  ["int a;", "unsigned int a;", "meaning"],
  ["hyper a;", "double a;", "meaning"],
  ["int a;", "opaque a[4];", "meaning"],
  ["string a<4>;", "string a<>;", "addition"],
  ["two a;", "int a;", "addition"],
  ["short a;", "int a;", "addition"],
  ["int *a;", "int a<2>;", "addition"],
  ["int a;", "int b;", "rename"],
  ["int x; int y;", "point p;", "rename"],
  ["int a[2];", "int x; int y;", "rename"],
  ["int a[4];", "point a[2];", "rename"],
  ["point a;", "size a;", "rename"],
  ["bool a;", "two a;", "rename"],
  ["string a<4>;", "opaque a<4>;", "rename"],
  ["int *a;", "int a<1>;", "rename"],
  ["int *a;", "union switch (bool is) { case TRUE: int it; default: void; } a;", "rename"],
] as const)
  test(`fields: from { ${old} } to { ${current} } is ${kinds || "no change"}`, () => {
    assert.is(kindsOf(`${HELPERS} struct s { ${old} };`, `${HELPERS} struct s { ${current} };`), kinds);
  });

for (const [old, current, kinds] of [
  ["A = 1", "A = 1, B = 2", "addition"],
  ["A = 1, B = 2", "B = 2, A = 1", ""],
  ["A = 1, B = 2", "A = 1", "break"],
  ["A = 1", "A = 5", "break"],
  ["A = 1, B = 2", "A = 2, B = 1", "meaning"],
  ["A, B", "A, X, B", "meaning"],
  ["A, B, C", "A, C", "meaning"],
  ["A = 1", "X = 1", "rename"],
  ["A = 1, ALIAS = 1", "A = 1", "rename"],
] as const)
  test(`enums: from { ${old} } to { ${current} } is ${kinds || "no change"}`, () => {
    assert.is(kindsOf(`enum e { ${old} };`, `enum e { ${current} };`), kinds);
  });

for (const [old, current, kinds] of [
  ["case 1: int a;", "case 1: int a; case 2: void;", "addition"],
  ["case 1: int a;", "case 1: int a; default: void;", "addition"],
  ["case 1: int a; case 2: void;", "case 2: void; case 1: int a;", ""],
  ["case 1: int a; default: void;", "case 1: int a; case 2: void; default: void;", ""],
  ["case 1: int a; default: void;", "case 1: int a; case 2: int b; default: void;", "break"],
  ["case 1: int a; default: void;", "case 1: int a;", "break"],
  ["case 1: case 2: int a;", "case 1: int a;", "break"],
  ["case 1: int a; case 2: int b;", "case 1: int b; case 2: int a;", "meaning"],
  ["case 1: case 2: int a;", "case 1: int a; case 2: int b;", "rename"],
] as const)
  test(`unions: from { ${old} } to { ${current} } is ${kinds || "no change"}`, () => {
    assert.is(kindsOf(`union u switch (int k) { ${old} };`, `union u switch (int k) { ${current} };`), kinds);
  });

for (const [old, current, kinds] of [
  ["int A(int) = 1;", "int A(int) = 1; int B(int) = 2;", "addition"],
  ["int A(int) = 1; int B(int) = 2;", "int A(int) = 1;", "break"],
  ["int A(int) = 1;", "int A(int) = 2;", "break"],
  ["int A(void) = 1;", "int A(int) = 1;", "break"],
  ["void A(int) = 1;", "int A(int) = 1;", "break"],
  ["int A(int) = 1;", "int A(int, int) = 1;", "break"],
  ["int A(int) = 1; int B(int) = 2;", "int A(int) = 2; int B(int) = 1;", "meaning"],
  ["int A(int x, int y) = 1;", "int A(int y, int x) = 1;", "meaning"],
  ["int A(uid, gid) = 1;", "int A(gid, uid) = 1;", "meaning"],
  ["int A(uid, int) = 1;", "int A(int, uid) = 1;", "meaning"],
  ["int A(uid, gid) = 1;", "int A(gid group, uid user) = 1;", "meaning"],
  ["int A(uid, gid) = 1;", "int A(uid user, gid group) = 1;", "rename"],
  ["int A(uid, gid) = 1;", "int A(uid, count) = 1;", "rename"],
  ["int A(int, int) = 1;", "int A(point) = 1;", "rename"],
  ["int A(string) = 1;", "int B(string) = 1;", "rename"],
] as const)
  test(`procedures: from { ${old} } to { ${current} } is ${kinds}`, () => {
    assert.is(kindsOf(HELPERS + program(old), HELPERS + program(current)), kinds);
  });

const EXTENSION = "union ext switch (int v) { case 0: void; };";
const versioned = (arms: string) => `union s switch (int v) { ${arms} };`;

for (const [fields, current, kinds, reverseKinds = kinds] of [
  ["ext e; int x;", versioned("case 0: int x;"), "rename"],
  ["ext e; int x; int y;", versioned("case 0: point p;"), "rename"],
  ["ext e; point p;", versioned("case 0: point p; case 1: void;"), "addition rename", "break rename"],
  ["ext e; int y; int x;", versioned("case 0: point p;"), "meaning rename"],
  ["ext e; int x;", versioned("case 0: hyper x;"), "break rename"],
  ["ext e; int x;", versioned("case 0: void;"), "break"],
  ["ext e; int x;", versioned("case 1: int x;"), "break"],
  ["int v; int x;", versioned("case 0: int zero; default: int x;"), "rename"],
  ["int v; int x;", versioned("case 0: int x;"), "break rename", "addition rename"],
  ["int x; int v;", versioned("case 0: int zero; default: int x;"), "break"],
  ["int *x; int y;", versioned("case 0: int y; case 1: point p;"), "rename"],
  ["hyper h; ext e; int x;", "struct s { hyper h; union switch (int v) { case 0: int x; } u; };", "rename"],
  ["ext e; int x;", "struct s { ext e; };", "break"],
  ["ext e; int x; s *next;", versioned("case 0: struct { int x; s *next; } v0;"), "rename"],
] as const)
  test(`from struct s { ${fields} } to ${current} is ${kinds}, and back is ${reverseKinds}`, () => {
    const struct = `${HELPERS} ${EXTENSION} struct s { ${fields} };`;
    const union = `${HELPERS} ${EXTENSION} ${current}`;
    assert.equal([kindsOf(struct, union), kindsOf(union, struct)], [kinds, reverseKinds]);
  });

test("a field that gets another type is reported first, and the unchanged types are not blamed", () => {
  const file = (type: string) => `enum all { A, B }; enum few { ONLY };
    union wide switch (all k) { case A: case B: void; }; union slim switch (few k) { case ONLY: void; };
    struct s { ${type} field; };`;
  const changes = changesOf(file("wide"), file("slim"));
  assert.equal(messagesOf(file("wide"), file("slim")).slice(0, 2), [
    "break: the type changed from union wide to union slim",
    "break: as union slim replaces union wide, case B was removed",
  ]);
  for (const { file, line } of changes) assert.is(`${file}:${line}`, "new/a.x:3");
});

test("a renumbered enum value names the value that has displaced it", () => {
  assert.equal(messagesOf("enum e { A, E_MAX };", "enum e { A, B, E_MAX };"), [
    "meaning: enum value E_MAX was renumbered from 1 to 2; 1 now means B",
  ]);
});

test("a new arm for a new enum value is an addition, although the old union has a default arm", () => {
  const file = (member: string, arm: string) =>
    `enum e { A, B ${member} }; union u switch (e k) { case A: int a; ${arm} default: void; };`;
  assert.is(kindsOf(file("", ""), file(", C", "case C: hyper c;")), "addition");
  assert.is(kindsOf(file("", ""), file("", "case B: hyper b;")), "break");
});

test("programs and versions are matched by their numbers", () => {
  const file = program("int A(int) = 1;");
  assert.is(kindsOf(file, file.replace("= 7", "= 8")), "break");
  assert.is(kindsOf(file, file.replace("} = 1;", "} = 2;")), "break");
  assert.is(kindsOf(file, file.replaceAll("DB", "STORE")), "rename");
  assert.equal(messagesOf(file, file.replace("} = 7", "version DB_V2 { int A(hyper) = 1; } = 2; } = 7")), [
    "addition: version DB.DB_V2 (7/2) was added",
    "rename: the generated constant A was renamed to A_1",
  ]);
});

test("who is affected depends on whether the type is in arguments, in results or in no call", () => {
  const affected = (procedure: string, bound: number) => {
    const file = (max: number) => `typedef string name<${max}>; ${procedure && program(procedure)}`;
    return changesOf(file(8), file(bound)).map(({ kind, affects }) => `${kind} ${affects}`);
  };
  assert.equal(affected("void PUT(name) = 1;", 4), ["break old-client"]);
  assert.equal(affected("name GET(void) = 1;", 4), ["break new-client"]);
  assert.equal(affected("void PUT(name) = 1;", 9), ["addition new-client"]);
  assert.equal(affected("name GET(void) = 1;", 9), ["addition old-client"]);
  assert.equal(affected("name SWAP(name) = 1;", 4), ["break old-client,new-client"]);
  assert.equal(affected("", 4), ["break new-reader"]);
  assert.equal(affected("void PING(void) = 1;", 9), ["addition old-reader"]);
});

test("a change in a recursive type of an included file is reported once, with its place and paths", () => {
  const main = `#include "tree.x"\n${program("forest GET(tree) = 1;")}`;
  const tree = (type: string) =>
    `struct forest { tree trees<>; };\nstruct tree {\n forest *below;\n ${type} id;\n};`;
  const files = compileFiles({ "old/tree.x": tree("int"), "new/tree.x": `\n${tree("hyper")}` });
  assert.equal(changesOf(main, main, files), [
    {
      kind: "break",
      message: "the type changed from int to hyper",
      file: "new/tree.x",
      line: 5,
      old: { file: "old/tree.x", line: 4 },
      paths: ["DB_V1.GET.args.id", "DB_V1.GET.result.trees[].id"],
      affects: ["old-client", "new-client"],
    },
  ]);
});

test("without a program, a type is renamed only if a new type can read its data", () => {
  const old = "struct item { int id; item *next; }; struct record { item *first; };";
  const renamed = old.replaceAll("item", "node").replace("record", "list");
  assert.equal(messagesOf(old, renamed), [
    "rename: type record was renamed to list",
    "rename: type item was renamed to node",
  ]);
  assert.is(
    messagesOf(old, renamed.replace("int", "hyper"))[0],
    "break: struct record was removed, and no new type has its encoding",
  );
  const service = program("int A(int) = 1;");
  assert.is(kindsOf(old + service, service), "rename");
});

test("a name that moves to another definition changes a meaning if its number changes", () => {
  const file = (definitions: string) => `${definitions} ${program("int A(int) = 1;")}`;
  const meanings = (old: string, current: string) =>
    messagesOf(file(old), file(current)).filter((message) => message.startsWith("meaning"));
  assert.equal(meanings("const BUSY = 1;", "enum status { BUSY };"), [
    "meaning: BUSY changed from 1 (a constant) to 0 (in enum status)",
  ]);
  assert.equal(meanings("enum status { BUSY };", "const BUSY = 1;"), [
    "meaning: BUSY changed from 0 (in enum status) to 1 (a constant)",
  ]);
  assert.is(meanings("enum a { X, BUSY }; enum b { Y };", "enum a { X }; enum b { Y, BUSY = 5 };").length, 1);
  assert.is(meanings("enum status { OK, BUSY };", "enum status { BUSY, OK };").length, 2);
  assert.equal(meanings("const BUSY = 1;", "enum status { BUSY = 1 };"), []);
  assert.equal(meanings("const N = 1; typedef int t<N>;", "enum e { N = 2 }; typedef int t<N>;"), []);
});

test("two constants of one name that are merged change the meaning of the one that loses its value", () => {
  const files = (...values: number[]) =>
    new Interface(
      values.map((value, at) => new Source(`const BUSY = ${value};`, `${at}.x`)),
      {},
    );
  const { changes } = compareInterfaces({ old: files(1, 2), new: files(1) });
  assert.is(changes[0]!.message, "BUSY changed from 2 (a constant) to 1 (a constant)");
});

test("a constant's new value changes a meaning, unless it is a bound", () => {
  const file = (max: number, flag: number) =>
    `const MAX = ${max}; const FLAG = ${flag}; typedef opaque data<MAX>;`;
  assert.equal(messagesOf(file(4, 1), file(8, 1)), ["addition: the maximum length changed from 4 to 8"]);
  assert.equal(messagesOf(file(4, 1), file(4, 2)), ["meaning: constant FLAG changed from 1 to 2"]);
});

test("all names of a bound are bounds", () => {
  for (const bound of ["MAX", "NAME_MAX", "PATH_MAX"]) {
    const file = (max: number) =>
      `const MAX = ${max}; const NAME_MAX = MAX; const PATH_MAX = NAME_MAX; typedef opaque data<${bound}>;`;
    assert.is(kindsOf(file(4), file(8)), "addition", bound);
  }
  const flag = (value: string) =>
    `const ONE = 1; const TWO = 2; const FLAG = ${value}; typedef opaque data<ONE>;`;
  assert.is(kindsOf(flag("ONE"), flag("TWO")), "meaning");
});

test("a method that a new procedure renames is reported in the target's spelling, unless the prefix is fixed", () => {
  const old = program("int DB_GET_USER(int) = 1;");
  const current = program("int DB_GET_USER(int) = 1; int DB_GET_GROUP(int) = 2;");
  for (const [target, renaming] of [
    ["typescript", "getUser was renamed to user"],
    ["python", "get_user was renamed to user"],
    ["go", "GetUser was renamed to User"],
  ] as const) {
    assert.match(messagesOf(old, current, { target })[1]!, renaming);
    assert.is(messagesOf(old, current, { target, methodPrefixes: ["DB_"] }).length, 1);
  }
});

test("long chains, and structs with exponentially many parts, are compared", () => {
  const nested = (depth: number, fields: (inner: string) => string, leaf: string) =>
    `struct s0 { ${leaf} x; };${Array.from({ length: depth }, (_, at) => `struct s${at + 1} { ${fields(`s${at}`)} };`).join("\n")}`;
  const chain = (leaf: string) =>
    nested(5000, (inner) => `${inner} a;`, leaf) + program("void A(s5000) = 1;");
  assert.is(kindsOf(chain("int"), chain("hyper")), "break");
  const doubling = nested(60, (inner) => `${inner} a; ${inner} b;`, "int");
  assert.is(kindsOf(doubling, doubling), "");
  assert.is(
    kindsOf(`${doubling} struct top { int n; s60 m; };`, `${doubling} struct top { s60 m; int n; };`),
    "break",
  );
});

test.run();
