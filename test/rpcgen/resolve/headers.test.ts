/** What C has from headers, and `.x` files use without a word. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { compile, RpcgenError, Source } from "../../../src/rpcgen/index.ts";
import { codeOf, constantsOf, errorsOf, lines, partOf } from "../support.ts";

/** The types of the fields of a struct, in a file that begins with `head`. */
function fieldTypes(head: string, fields: string): string[] {
  const code = partOf(`${head}\nstruct s { ${fields} };`, "export interface S");
  return [...code.matchAll(/readonly \w+: (.*);/g)].map(([, type]) => type!);
}

test("<rpc/rpc.h>: the types of its numbers, and what its routines put on the wire", () => {
  assert.equal(fieldTypes("", "rpcprog_t a; rpcvers_t b; rpcproc_t c; uid_t d;"), Array(4).fill("number"));
  const code = codeOf("struct s { netbuf a; authsys_parms b; opaque_auth c; };");
  assert.match(
    code,
    "export interface Netbuf {\n  readonly maxlen: number;\n  readonly buf: Uint8Array<ArrayBuffer>;\n}",
  );
  assert.match(code, "readonly machinename: string;");
  const union =
    "union u switch (unsigned f) { case AUTH_NONE: void; case AUTH_SYS: int a; case RPCSEC_GSS: int b; };";
  assert.match(codeOf(union), "/** From <rpc/rpc.h>. */\nexport const RPCSEC_GSS = 6;");
  assert.match(codeOf(`const AUTH_SYS = 9;\n${union}`), "export const AUTH_SYS = 9;");
  assert.match(
    errorsOf("typedef netbuf a;", { strict: true }),
    'write "struct netbuf { unsigned int maxlen;',
  );
});

test("<errno.h>: the numbers that all systems share", () => {
  assert.match(codeOf("enum e { A = ENOENT, B = ERANGE };"), "{ A: 2, B: 34 }");
  assert.match(errorsOf("enum e { A = EAGAIN };"), '"EAGAIN" is not defined');
});

test("lines for C that give a type another name are followed, where nothing else defines it", () => {
  const head = lines`
    %#define quad unsigned long long
    %#define count u_int
    %typedef struct pair twins;
    %#define xdr_dev_t xdr_u_int
    %#define again count
    %#define loop loop2
    %#define loop2 loop
    struct pair { int a; };
  `;
  assert.equal(fieldTypes(head, "quad a; count b; twins c; dev_t d; again e;"), [
    "bigint",
    "number",
    "Pair",
    "number",
    "number",
  ]);
  assert.match(errorsOf(`${head}\ntypedef loop a;`), '"loop" is not defined');
  assert.equal(fieldTypes("%#define count u_int\ntypedef hyper count;", "count a;"), ["Count"]);
});

test("lines for C that come to a number are followed, with casts and the members of enums", () => {
  const head = "enum e { FIRST = 3 };\n%#define LAST ((u_int) FIRST + 1)\n%#define SIZE sizeof(int)";
  assert.match(codeOf(`${head}\ntypedef opaque a[LAST];`), "reader.fixedOpaque(4,");
  assert.match(errorsOf(`${head}\ntypedef int a<SIZE>;`), '"SIZE" is not defined');
});

test("a struct may be asked for where there is a union, since rpcgen makes one of it", () => {
  const union = "union u switch (int k) { case 1: int a; };";
  assert.equal(fieldTypes(union, "struct u a;"), ["U"]);
  assert.match(errorsOf(`${union}\nstruct s { enum u a; };`), '"u" is a union, not an enum');
});

test("a case may be a member of another enum, which counts as its value", () => {
  const text = "enum a { A = 1 };\nenum b { B = 1 };\nunion u switch (b k) { case A: int v; };";
  assert.match(codeOf(text), "readonly k: typeof B.B;");
  assert.match(errorsOf(text, { strict: true }), '"A" is not a value of enum b');
});

test("the same typedef or constant may be there twice, as in C; another one of its name may not", () => {
  const twice = "typedef opaque fh<8>;\ntypedef  opaque fh<8>;\nconst A = 1;\nconst A = 1;";
  assert.is(codeOf(twice), codeOf("typedef opaque fh<8>;\nconst A = 1;"));
  assert.match(errorsOf("typedef opaque fh<8>;\ntypedef opaque fh<9>;"), '"fh" is already declared');
  assert.match(errorsOf("const A = 1;\nconst A = 2;"), '"A" is already declared');
  assert.match(errorsOf(twice, { strict: true }), '"fh" is already declared');
});

test("other dialects: the path of a package is passed by, rxgen is called by its name and nothing else is said", () => {
  assert.is(codeOf('package "example.com/a";\nconst A = 1;'), "export const A = 1;");
  assert.match(errorsOf('package "a";', { strict: true }), "there is no package in RFC 4506");
  const rxgen = "package SAMPLE_\nprefix S\nInc () = 1;\nGet (OUT afs_int32 *temp) = 2;";
  assert.is(
    errorsOf(rxgen),
    lines`
      test.x:1:1: this is the language of rxgen (AFS), not that of rpcgen: its calls are not ONC RPC
      package SAMPLE_
      ^^^^^^^
    `,
  );
});

test("all flags that are missing are named together, with a value where there is a likely one", () => {
  const text =
    "struct s { Bool a; char b[UNIX_PATH_MAX]; thing c; int d<SOME_MAX>; };\nunion u switch (st k) { case ST_OK: void; };";
  try {
    compile(new Source(text, "test.x"));
    assert.unreachable();
  } catch (error) {
    if (!(error instanceof RpcgenError)) throw error;
    const expected =
      "-D Bool=bool,-D SOME_MAX=VALUE,-D ST_OK=VALUE,-D UNIX_PATH_MAX=108,-D st=TYPE,-D thing=TYPE";
    assert.is([...error.flags].sort().join(), expected);
  }
  const defines = {
    Bool: "bool",
    SOME_MAX: "1",
    ST_OK: "1",
    UNIX_PATH_MAX: "108",
    st: "int",
    thing: "u_int",
  };
  assert.is(errorsOf(text, { defines }), "");
});

test("%#define follows C's token substitution, unsigned arithmetic and casts", () => {
  const head =
    "enum e { ONE = 1 };\nconst ALL = 0xffffffff;\n%#define A 1+2\n%#define B ONE+2\n%#define U (0U)\n#define P 1+2";
  const expected = {
    "(A*4)": 9n,
    "(B*4)": 9n,
    "(P*4)": 9n,
    "(A*4*ONE)": 9n,
    "(~0U)": 4294967295n,
    "(~U>>28)": 15n,
    "(~U/2*ONE)": 2147483647n,
    "(~0UL>>60)": 15n,
    "(~ALL)": 0n,
    "(-1<0U)": 0n,
    "(-1L<0U)": 1n,
    "((unsigned)-1)": 4294967295n,
    "((u_char)257-2)": -1n,
    "((int)ALL)": -1n,
    "((unsigned long)-1>>60)": 15n,
  };
  for (const [expression, value] of Object.entries(expected))
    assert.is(constantsOf(`${head}\n%#define N ${expression}\nconst R = N;`)["R"], value, expression);
});

test("a comment does not become a TypeScript directive", () => {
  const code = compile(new Source("/* @ts-nocheck */\n\n/* @ts-expect-error */\nconst K = 1;", "test.x"));
  assert.equal(code.match(/.@ts-/g), ["\\@ts-", "\\@ts-"]);
});

const EIGHT_OR_FOUR = "\n%#define N 8\n%#else\n%#define N 4\n%#endif";

test("%#if selects the definition that the C compiler reads", () => {
  for (const [head, value] of [
    [`%#ifndef __APPLE__${EIGHT_OR_FOUR}`, 8n],
    [`%#ifdef BIG${EIGHT_OR_FOUR}`, 4n],
    [`%#ifndef BIG${EIGHT_OR_FOUR}`, 8n],
    [`%#if __WORDSIZE == 64 /* wide */${EIGHT_OR_FOUR}`, 8n],
    [`const V = 2;\n%#if V == 1\n%#define N 1\n%#elif V == 2${EIGHT_OR_FOUR}`, 8n],
    [`%#define A\n%#undef A\n%#if !defined(A)${EIGHT_OR_FOUR}`, 8n],
    [`%#include "a.h"\n%#ifndef GUARD\n%#if 1${EIGHT_OR_FOUR}\n%#endif`, 8n],
    [`%#define N 2\n%#if 0\n%#if 1${EIGHT_OR_FOUR}\n%#endif`, 2n],
    ["%#define N 8\n%#ifndef N\n%#define N 4\n%#endif", 8n],
    ["%#define N 8\n%#undef N\n%#define N 4", 4n],
    ["%#ifdef FEATURE\n%#define N 8\n%#endif", 8n],
  ] as const) {
    assert.is(constantsOf(`${head}\nconst R = N;`)["R"], value, head);
  }
  assert.equal(fieldTypes("%#if 1\n%typedef int64_t t;\n%#else\n%typedef int t;\n%#endif", "t a;"), [
    "bigint",
  ]);
});

test("a value that depends on a macro of a C header needs -D", () => {
  const text = `%#include "config.h"\n%#ifdef BIG${EIGHT_OR_FOUR}\nenum e { R = N };`;
  assert.match(errorsOf(text), "depends on a %#if");
  assert.match(codeOf(text, { defines: { BIG: "1" } }), "{ R: 8 }");
  assert.match(codeOf(text, { defines: { N: "4" } }), "{ R: 4 }");
});

test("%#define xdr_T decides the encoding of a type that is already known", () => {
  assert.equal(fieldTypes("%typedef long t;\n%#define xdr_t xdr_hyper", "t a;"), ["bigint"]);
  assert.equal(fieldTypes("%typedef bool_t t;\n%#define xdr_t xdr_u_int", "t a;"), ["boolean"]);
  const wide = "%#define xdr_u_long xdr_uint64_t";
  assert.equal(fieldTypes(wide, "u_long a; unsigned long b; u_int c;"), ["bigint", "bigint", "number"]);
  assert.equal(fieldTypes(`%#ifdef WIDE\n${wide}\n%#endif`, "u_long a;"), ["number"]);
});

test.run();
