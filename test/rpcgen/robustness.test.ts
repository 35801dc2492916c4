// test-computes
// test-budget-s: 30
/** Whatever it is given, the compiler compiles it or reports errors that have a place in it. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { type CompileOptions, compile, RpcgenError, Source } from "../../src/rpcgen/index.ts";
import { anyText } from "../support/any-text.ts";
import fc from "../support/fast-check.ts";
import { codeOf, compileFiles, errorsOf, lines, modelOf, readGolden } from "./support.ts";

const WORDS =
  "bool case const default double quadruple enum float hyper int opaque string struct switch typedef union unsigned " +
  "void program version { } ( ) [ ] < > * , ; : = a b c A B TRUE FALSE 0 1 -1 0x1F 017 089 /* */ % @ :: // " +
  "long short char u_int netobj namespace 'a' \"text\"";

/** Lines for the preprocessor, well formed or not. */
const DIRECTIVES = [
  "#define a b",
  "#define b a",
  "#define b",
  "#define c 3",
  "#define A (c + 1)",
  "#define B -",
  "#define B(x) x",
  "#define b(x, ...) x ## a #x __VA_ARGS__ b",
  "#define c(x) x(x) x ##",
  "b(c(a), A) b(",
  "#define a { int b;",
  "#define",
  "#undef a",
  "#if A > 3 && defined b",
  "#if 0",
  "#if (",
  "#ifdef a",
  "#ifndef b",
  "#elif c",
  "#else",
  "#endif",
  '#include "a.x"',
  '#include "b.x"',
  "#include <c.x>",
  "#include c",
  "#line 3",
  '# 4 "d.x" 1',
  "#error no",
  "#nonsense",
  "%#define A 1",
  "%#define B A + 1 /* why */",
  "%#define C \\",
  "%#include <x.h>",
  "%/*",
  "%*/",
  "/*",
  "*/",
  "// a",
  "\\",
];

/** Definitions that are well formed, but seldom mean anything together. */
const DEFINITIONS = [
  "const A = 1;",
  "const B = -1;",
  "enum a { A = 1 };",
  "enum b { B = A, C = B };",
  "struct a { b x; };",
  "struct b { a *x; a y<A>; };",
  "struct c { c x[B]; };",
  "typedef a b;",
  "typedef b c<>;",
  "typedef c *a;",
  "union c switch (a t) { case A: b x; default: void; };",
  "union a switch (int t) { case C: case B: c x; };",
  "program p { version v { a f(b) = A; } = 1; } = 1;",
  "program p { version v { a f(b, c) = 1; } = 1; } = 1;",
  "program q { version w { string f(string, a *b) = f; void g() = A; } = q; } = B;",
  "const C = B;",
  'const D = "text";',
  "const E = D;",
  "enum c { D, E = C, F, };",
  "struct *d { d e; };",
  "typedef struct a a;",
  "typedef long a;",
  "namespace n {",
  "namespace a::n {",
  "}",
  "struct e { n::a x; ::b y; c::D z; netobj w; unsigned v; };",
  "union f switch (c k) { case c::D: e x; case 'a': void; };",
];

/** More than the stack would hold if each took a call. */
const CHAIN_LENGTH = 12_000;

/** More than anybody writes, of what is not followed from one to the next. */
const MANY = 4_000;

function chain(definition: (own: number, next: number) => string, length: number = CHAIN_LENGTH): string {
  return Array.from({ length }, (_, own) => definition(own, own + 1)).join("\n");
}

function compilesOrReports(text: string, options: CompileOptions = {}): void {
  const source = new Source(text, "fuzz.x");
  try {
    assert.type(compile(source, options), "string");
  } catch (error) {
    if (!(error instanceof RpcgenError)) throw error;
    assert.ok(error.diagnostics.length > 0);
    for (const { span, related } of error.diagnostics) {
      for (const { start, end, source: file } of related === undefined ? [span] : [span, related.span]) {
        assert.ok(start >= 0 && start <= end && end <= file.text.length, `${file.name}: ${start} to ${end}`);
      }
    }
  }
}

/** Compiled by itself, by the RFCs alone, and with other modules. */
function compilesOrReportsInAllWays(text: string): void {
  compilesOrReports(text);
  compilesOrReports(text, { strict: true });
  compilesOrReports(text, { client: false, hyper: "number", defines: { A: "2", F: "(x)" } });
}

test("any words in any order", async () => {
  const words = fc
    .array(fc.constantFrom(...WORDS.split(" ")), { maxLength: 40 })
    .map((list) => list.join(" "));
  await fc.assert(fc.property(words, compilesOrReportsInAllWays), { numRuns: 400 });
});

test("any definitions in any order", async () => {
  const definitions = fc
    .array(fc.constantFrom(...DEFINITIONS), { maxLength: 8 })
    .map((list) => list.join("\n"));
  await fc.assert(fc.property(definitions, compilesOrReportsInAllWays), { numRuns: 300 });
});

test("any definitions and any lines for the preprocessor, in files that include each other and are imported", async () => {
  const file = fc
    .array(fc.constantFrom(...DEFINITIONS, ...DIRECTIVES), { maxLength: 8 })
    .map((list) => list.join("\n"));
  const modules = fc.constantFrom(
    {},
    { "a.x": "./a.ts" },
    { "*.x": "./*.ts" },
    { b: "./b.ts", "b.x": "./b.ts" },
  );
  await fc.assert(
    fc.property(file, file, file, modules, fc.boolean(), (text, a, b, imports, strict) => {
      const files: Readonly<Record<string, string>> = { "a.x": a, "b.x": b, "lib/c.x": a };
      const readFile = (path: string): string | undefined => files[path];
      compilesOrReports(text, { readFile, imports, strict, includeDirectories: ["lib"] });
    }),
    { numRuns: 800 },
  );
});

test("any text", async () => {
  const text = anyText(60);
  await fc.assert(fc.property(text, compilesOrReportsInAllWays), { numRuns: 300 });
  const marks = fc.constantFrom(...`#%"'\\/*:<>(){}-+!~?&|= \n\r\tab01;,`.split(""));
  const ofMarks = fc.array(marks, { maxLength: 60 }).map((list) => list.join(""));
  await fc.assert(fc.property(ofMarks, compilesOrReportsInAllWays), { numRuns: 400 });
});

test("a good file from which a piece was taken", async () => {
  const files = { "included.x": readGolden("included.x") };
  for (const file of ["zoo.x", "dialect.x"]) {
    const good = readGolden(file);
    const damaged = fc
      .tuple(fc.nat({ max: good.length - 1 }), fc.integer({ min: 1, max: 30 }))
      .map(([at, length]) => good.slice(0, at) + good.slice(at + length));
    await fc.assert(
      fc.property(damaged, (text) => compilesOrReports(text, compileFiles(files))),
      { numRuns: 60 },
    );
  }
});

test("a chain of constants may be long", () => {
  const model = modelOf(`enum e {\n${chain((own, next) => `a${own} = a${next},`)}\na${CHAIN_LENGTH} = 7 };`);
  const [type] = model.definitions;
  assert.ok(type?.kind === "enum");
  assert.is(type.members.length, CHAIN_LENGTH + 1);
  assert.ok(type.members.every((member) => member.value === 7));
});

test("a chain of members without values, of constants, of macros or of lines for C may be long", () => {
  const [implicit] = modelOf(`enum e {\n${chain((own) => `a${own},`)}\n};`).definitions;
  assert.ok(implicit?.kind === "enum");
  assert.is(implicit.members.at(-1)?.value, CHAIN_LENGTH - 1);
  const last = `a${CHAIN_LENGTH}`;
  const ends: [text: string, value: bigint][] = [
    [`${chain((own, next) => `const a${own} = a${next};`)}\nconst ${last} = 7;\nconst A = a0;`, 7n],
    [`${chain((own, next) => `#define a${own} a${next}`)}\n#define ${last} 7\nconst A = a0;`, 7n],
    [`%#define a0 7\n${chain((own, next) => `%#define a${next} a${own}`)}\nconst A = ${last};`, 7n],
  ];
  for (const [text, value] of ends) {
    const found = modelOf(text).definitions.find(({ name }) => name === "A");
    assert.ok(found?.kind === "const");
    assert.is(found.value, value);
  }
});

test("names that come out alike differ by numbers in the end, each found at once", () => {
  const alike = chain(
    (own) => `struct a${"_".repeat((own % 200) + 1)}b${"_".repeat(own / 200)} { int x; };`,
    MANY,
  );
  assert.match(codeOf(alike), `export interface AB_${MANY - 1} {`);
});

test("a program may have many versions, a version many procedures", () => {
  const versions = chain((own) => `version V${own} { void F(void) = 1; } = ${own};`, MANY);
  assert.match(codeOf(`program P { ${versions} } = 1;`), `export class V${MANY - 1}Client {`);
  const procedures = chain((own) => `void F_${own}(void) = ${own};`, MANY);
  const code = codeOf(`program P { version V { ${procedures} } = 1; } = 1;`, { server: false });
  assert.match(code, `_${MANY - 1}(options?: CallOptions): Promise<void> {`);
});

test("text that is long in one way or another", () => {
  const long = 300_000;
  const texts = [
    `/* a${" ".repeat(long)}b */`,
    `/*\n a${" ".repeat(long)}b\n */`,
    `/*\n a  ${"*".repeat(long)}b\n */`,
    "/* x */ ".repeat(long / 10),
    "/* x */\n".repeat(long / 10),
    "// x\n".repeat(long / 10),
    `#define A ${"/**/".repeat(long / 10)}1`,
    `#define A ${"\\\n".repeat(long)}1`,
    "%\n".repeat(long),
    `%#define B ${"x ".repeat(long)}`,
    `#if 0\n${"a / b ' \" /\n".repeat(long / 10)}#endif`,
    `#if 0\n${"/".repeat(long)}\n#endif`,
    `${"#if 1\n".repeat(long / 10)}${"#endif\n".repeat(long / 10)}`,
    `#if ${"1+".repeat(long / 10)}1\n#endif`,
    `#define A ${"x ".repeat(long / 10)}`,
    chain((own) => `# ${own + 1} "a.x"`),
    `const B = "${'\\"'.repeat(long)}";`,
  ];
  for (const text of texts) assert.match(codeOf(`${text}\nconst LAST = 1;`), "export const LAST = 1;");
  assert.match(errorsOf(`#if ${"9*".repeat(long / 10)}1\n#endif`), "overflows");
});

test("a file of 3,000 lines", () => {
  const part = lines`
    /* Part NUMBER. */
    enum status_NUMBER {
        OK_NUMBER,      /* fine */
        BAD_NUMBER = 7  /* not fine */
    };
    struct thing_NUMBER {
        unsigned id;            /* its number */
        string name<MAXNAME>;   /* its name */
        thing_NUMBER *next;
    };
    union result_NUMBER switch (status_NUMBER status) {
    case OK_NUMBER:
        thing_NUMBER value;
    default:
        void;
    };
  `;
  const parts = Array.from({ length: 200 }, (_, own) => part.replaceAll("NUMBER", String(own)));
  const text = `#define MAXNAME 255\n${parts.join("\n")}`;
  assert.ok(text.split("\n").length > 3000);
  const code = codeOf(text);
  assert.ok(code.split("\n").length > 10_000);
  assert.match(code, "export const result199Codec");
});

test("a chain of types that contain each other may be long, in any order", () => {
  const last = `struct s${CHAIN_LENGTH} { int x; };`;
  const links = chain((own, next) => `struct s${own} { s${next} x; };`);
  const backwards = links.split("\n").reverse().join("\n");
  for (const text of [`${links}\n${last}`, `${last}\n${backwards}`]) {
    assert.match(codeOf(text), `export const s${CHAIN_LENGTH - 1}Codec`);
  }
  const pointers = chain((own, next) => `struct p${own} { p${next % CHAIN_LENGTH} *x; int y; };`);
  assert.match(codeOf(pointers), 'reader.enter("p0");');
});

test("a circle of types may be large, and its report is not", () => {
  const ring = chain((own, next) => `struct s${own} { s${next % CHAIN_LENGTH} x; };`);
  const names = Array.from({ length: 21 }, (_, n) => `s${n}`).join(", ");
  const report = `test.x:1:8: "s0" contains itself and would have infinite size: ${names}, … (${CHAIN_LENGTH - 21} more), s0`;
  assert.is(errorsOf(ring).split("\n")[0], report);
});

test("a union may have many arms, a comment many lines", () => {
  const arms = chain((own) => `case ${own}: int a${own};`, MANY);
  assert.match(codeOf(`union u switch (int k) {\n${arms}\ndefault: int other;\n};`), "default:");
  const comment = " * line\n".repeat(200_000);
  assert.match(codeOf(`/*\n${comment} */\nconst A = 1;`), "export const A = 1;");
});

test("a type that takes more bytes than a number can say still ends", () => {
  const doubled = chain((own, next) => `struct s${next} { s${own} a; s${own} b; };`).split("\n");
  const text = `struct s0 { hyper x; };\n${doubled.slice(0, 1100).join("\n")}`;
  assert.match(codeOf(`${text}\nunion u switch (int k) { case 5: s1100 x; };`), "case 5:");
});

test.run();
