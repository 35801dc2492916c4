// test-computes
import { test } from "uvu";
import * as assert from "uvu/assert";
import { compileFiles, errorsOf, lines } from "../support.ts";

test("a directive that there is not", () => {
  assert.is(
    errorsOf("#inculde <a.x>\n  # 3x\n#if 0\n#nor this\n#endif"),
    lines`
      test.x:1:1: unknown directive #inculde
      #inculde <a.x>
      ^^^^^^^^

      test.x:2:5: expected a line number
        # 3x
          ^^
    `,
  );
});

test("#define, #undef, #ifdef and #ifndef need a name", () => {
  assert.is(
    errorsOf("#define\n#define 3 4\n#define defined\n#undef (\n#ifdef\n#endif\n#ifndef 1\n#endif"),
    lines`
      test.x:1:1: #define needs the name of a macro
      #define
      ^^^^^^^

      test.x:2:9: #define needs the name of a macro
      #define 3 4
              ^

      test.x:3:9: #define needs the name of a macro
      #define defined
              ^^^^^^^

      test.x:4:8: #undef needs the name of a macro
      #undef (
             ^

      test.x:5:1: #ifdef needs the name of a macro
      #ifdef
      ^^^^^^

      test.x:7:9: #ifndef needs the name of a macro
      #ifndef 1
              ^
    `,
  );
});

test("an error in what a macro stands for is told where it is used, with where it is defined", () => {
  assert.is(
    errorsOf(lines`
      #define N -1
      #define T nope
      #define S ;
      #define OCT 089
      typedef int a<3>;
      typedef T b;
      typedef int S
      const c = OCT;
      const N = 3;
    `),
    lines`
      test.x:7:13: expected the name of a type, found ";"
      typedef int S
                  ^
      test.x:3:9: "S" is defined here
      #define S ;
              ^

      test.x:8:11: "089" is not an octal number
      const c = OCT;
                ^^^
      test.x:4:9: "OCT" is defined here
      #define OCT 089
              ^^^

      test.x:9:7: expected the name of a constant, found "-1"
      const N = 3;
            ^
      test.x:1:9: "N" is defined here
      #define N -1
              ^
    `,
  );
  assert.is(
    errorsOf("#define N -1\n#define T nope\ntypedef int a<N>;\ntypedef T b;"),
    lines`
      test.x:3:15: a length must be 0 to 4294967295, not -1
      typedef int a<N>;
                    ^
      test.x:1:9: "N" is defined here
      #define N -1
              ^

      test.x:4:9: "nope" is not defined
      typedef T b;
              ^
      test.x:2:9: "T" is defined here
      #define T nope
              ^
    `,
  );
});

test("#if needs a number", () => {
  assert.is(
    errorsOf(lines`
      #if
      #elif 1 +
      #elif (1
      #elif 1 2
      #elif 1 ? 2
      #elif "text"
      #elif 1 / 0
      #elif 1 << 200
      #elif defined
      #elif defined(A
      #elif 08
      #elif 'ab'
      #elif = 1
      #endif
    `),
    lines`
      test.x:1:4: expected a number
      #if
         ^

      test.x:2:10: expected a number
      #elif 1 +
               ^

      test.x:3:9: expected ")"
      #elif (1
              ^

      test.x:4:9: unexpected "2"
      #elif 1 2
              ^

      test.x:5:12: expected ":"
      #elif 1 ? 2
                 ^

      test.x:6:7: expected a number, found "\"text\""
      #elif "text"
            ^^^^^^

      test.x:7:6: this expression divides by zero or overflows
      #elif 1 / 0
           ^^^^^^

      test.x:8:6: this expression divides by zero or overflows
      #elif 1 << 200
           ^^^^^^^^^

      test.x:9:7: "defined" needs the name of a macro
      #elif defined
            ^^^^^^^

      test.x:10:15: "defined" needs the name of a macro
      #elif defined(A
                    ^

      test.x:11:7: expected a number, found "08"
      #elif 08
            ^^

      test.x:12:7: expected a number, found "'ab'"
      #elif 'ab'
            ^^^^

      test.x:13:7: expected a number, found "="
      #elif = 1
            ^
    `,
  );
});

test("expressions may be nested 200 deep", () => {
  const nested = (depth: number): string => `#if ${"(".repeat(depth)}1${")".repeat(depth)}\n#endif`;
  assert.is(errorsOf(nested(200)), "");
  assert.match(errorsOf(nested(201)), "test.x:1:206: this expression is nested too deep\n");
  assert.match(errorsOf(`#if ${"!".repeat(100_000)}1\n#endif`), "this expression is nested too deep");
  assert.match(errorsOf(`#if ${"1?".repeat(100_000)}1\n#endif`), "this expression is nested too deep");
});

test("#if, #elif, #else and #endif belong together, in one file", () => {
  assert.is(
    errorsOf(
      lines`
      #else
      #elif 1
      #endif
      #if 1
      #else
      #else
      #elif 1
      #endif
      #if 1
      # ifdef X
      #include "half.x"
    `,
      compileFiles({ "half.x": "#endif" }),
    ),
    lines`
      test.x:1:1: there is no #if before this #else
      #else
      ^^^^^

      test.x:2:1: there is no #if before this #elif
      #elif 1
      ^^^^^

      test.x:3:1: there is no #if before this #endif
      #endif
      ^^^^^^

      test.x:6:1: this #else comes after the #else of its #if
      #else
      ^^^^^
      test.x:5:1: its #else is here
      #else
      ^^^^^

      test.x:7:1: this #elif comes after the #else of its #if
      #elif 1
      ^^^^^
      test.x:5:1: its #else is here
      #else
      ^^^^^

      test.x:9:1: this conditional has no matching #endif in its file
      #if 1
      ^^^

      test.x:10:1: this conditional has no matching #endif in its file
      # ifdef X
      ^^^^^^^
    `,
  );
  assert.is(
    errorsOf('#if 1\n#include "half.x"\n#endif', compileFiles({ "half.x": "\n#endif" })),
    lines`
      half.x:2:1: there is no #if before this #endif
      #endif
      ^^^^^^
      test.x:2: included from here
    `,
  );
});

test("#include needs a file", () => {
  const files = compileFiles({});
  assert.is(
    errorsOf('#include\n#include other.x\n#include "other.x\n#include <other.x\n#include ""', files),
    lines`
      test.x:1:1: #include needs "FILE" or <FILE>
      #include
      ^^^^^^^^

      test.x:2:1: #include needs "FILE" or <FILE>
      #include other.x
      ^^^^^^^^

      test.x:3:1: #include needs "FILE" or <FILE>
      #include "other.x
      ^^^^^^^^

      test.x:4:1: #include needs "FILE" or <FILE>
      #include <other.x
      ^^^^^^^^

      test.x:5:1: #include needs "FILE" or <FILE>
      #include ""
      ^^^^^^^^
    `,
  );
  assert.is(
    errorsOf('#include "a.x"\n#include <rpc/types.h>\n#include "/b.x"', files),
    lines`
      test.x:1:10: cannot find "a.x": there is no a.x; use -I to search other directories
      #include "a.x"
               ^^^^^

      test.x:2:10: cannot find <rpc/types.h>: use -I to name a directory to search; for a C header, write "%#include" and pass -D NAME=VALUE for each name that you use
      #include <rpc/types.h>
               ^^^^^^^^^^^^^

      test.x:3:10: cannot find "/b.x": there is no /b.x
      #include "/b.x"
               ^^^^^^
    `,
  );
  assert.is(
    errorsOf('#include "a.x"\n#include <b.h>', { ...files, includeDirectories: ["lib", "../more"] }),
    lines`
      test.x:1:10: cannot find "a.x": there is no a.x and no lib/a.x and no ../more/a.x; use -I to search other directories
      #include "a.x"
               ^^^^^

      test.x:2:10: cannot find <b.h>: there is no lib/b.h and no ../more/b.h; use -I to search other directories; for a C header, write "%#include" and pass -D NAME=VALUE for each name that you use
      #include <b.h>
               ^^^^^
    `,
  );
});

test("an error in an included file says where it is, and how it came there", () => {
  const files = compileFiles({
    "sub/one.x": '\n  #include "two.x"\nstruct one { nope x; };',
    "sub/two.x": "const TWO = @;\nconst AGAIN = 2;",
  });
  assert.is(
    errorsOf('const A = 1;\n#include "sub/one.x"\nconst B = ;', files),
    lines`
      sub/two.x:1:13: unexpected character "@"
      const TWO = @;
                  ^
      sub/one.x:2: included from here
      test.x:2: included from here

      sub/one.x:3:14: "nope" is not defined
      struct one { nope x; };
                   ^^^^
      test.x:2: included from here

      test.x:3:11: expected a number or the name of a constant, found ";"
      const B = ;
                ^
    `,
  );
});

test("a second place may be in another file", () => {
  const files = compileFiles({ "one.x": "const A = 1;\nstruct b { int x; };" });
  assert.is(
    errorsOf('#include "one.x"\nconst A = 2;\n#include "one.x"', files),
    lines`
      test.x:2:7: "A" is already declared
      const A = 2;
            ^
      one.x:1:7: first declared here
      const A = 1;
            ^

      one.x:2:8: "b" is already declared
      struct b { int x; };
             ^
      one.x:2:8: first declared here
      struct b { int x; };
             ^
      test.x:3: included from here
    `,
  );
});

test("a definition may not begin in one file and end in another without its parts", () => {
  const files = compileFiles({ "half.x": "struct a {\n    int b" });
  assert.is(
    errorsOf('#include "half.x"\n    int c;\n};', files),
    lines`
      half.x:2:10: expected ";" before "int"
          int b
               ^
      test.x:1: included from here
    `,
  );
});

test("a file that includes itself without end is the only error, where it does so first", () => {
  const files = compileFiles({
    "test.x": 'struct a { nope b; };\n#include "test.x"\n#include "test.x"\n@',
    "one.x": '\n#include "two.x"\n#error never',
    "two.x": '#ifndef NEVER\n#include "one.x"',
  });
  assert.is(
    errorsOf('struct a { nope b; };\n#include "test.x"\n#include "test.x"\n@', files),
    lines`
      test.x:2:10: "test.x" includes itself recursively
      #include "test.x"
               ^^^^^^^^
    `,
  );
  assert.is(
    errorsOf('@\n#include "one.x"', files),
    lines`
      two.x:2:10: "one.x" includes itself recursively
      #include "one.x"
               ^^^^^^^
      one.x:2: included from here
      test.x:2: included from here
    `,
  );
});

test("files may include each other 200 deep", () => {
  const files = compileFiles(
    Object.fromEntries(Array.from({ length: 300 }, (_, n) => [`${n}.x`, `#include "${n + 1}.x"`])),
  );
  const report = errorsOf('#include "0.x"', files);
  assert.match(report, /^198\.x:1:10: files are included more than 200 deep\n/);
  assert.match(report, /\n194\.x:1: included from here\n193\.x:1: included from here\nand so on$/);
});

test("no more than 1000 files are included, nor more than 16 million characters", () => {
  const many = errorsOf('#include "a.x"\n'.repeat(1002), compileFiles({ "a.x": "/* */" }));
  assert.is(
    many,
    lines`
      test.x:1001:10: this #include exceeds the limit on the number of included files
      #include "a.x"
               ^^^^^
    `,
  );
  const long = errorsOf('#include "a.x"\n'.repeat(20), compileFiles({ "a.x": "\n".repeat(1_000_000) }));
  assert.is(
    long,
    lines`
      test.x:17:10: this #include exceeds the limit on the total size of included files
      #include "a.x"
               ^^^^^
    `,
  );
});

test("#error says what it says", () => {
  assert.is(
    errorsOf("#ifndef SIZE\n#error say -D SIZE=n\n#endif\n#error"),
    lines`
      test.x:2:1: #error say -D SIZE=n
      #error say -D SIZE=n
      ^^^^^^

      test.x:4:1: #error
      #error
      ^^^^^^
    `,
  );
});

test("#line needs a line", () => {
  assert.is(
    errorsOf('#line\n#line 0\n#line x\n# 9999999999\n#line -1\n# 0x10 "a.x"'),
    lines`
      test.x:1:1: expected a line number
      #line
      ^^^^^

      test.x:2:7: expected a line number
      #line 0
            ^

      test.x:3:7: expected a line number
      #line x
            ^

      test.x:4:3: expected a line number
      # 9999999999
        ^^^^^^^^^^

      test.x:5:7: expected a line number
      #line -1
            ^^

      test.x:6:3: expected a line number
      # 0x10 "a.x"
        ^^^^
    `,
  );
});

test("after #line, errors have the names and lines that it says, and quote what is there", () => {
  assert.is(
    errorsOf('# 70 "made/from.y"\nconst A = ;\n\n#line 5\nconst B = ;'),
    lines`
      made/from.y:70:11: expected a number or the name of a constant, found ";"
      const A = ;
                ^

      made/from.y:5:11: expected a number or the name of a constant, found ";"
      const B = ;
                ^
    `,
  );
});

test("a comment in a directive ends somewhere", () => {
  assert.is(
    errorsOf("#define A /* and so on\nconst B = 1;"),
    lines`
      test.x:1:11: this comment is not closed
      #define A /* and so on
                ^^
    `,
  );
});

test("a comment in lines for C ends in one of them", () => {
  assert.is(
    errorsOf("%/* old:\nstruct a { int b; };\n */\nstruct a { int c; };"),
    lines`
      test.x:1:1: this comment is not closed in a line that begins with "%"
      %/* old:
      ^^^^^^^^
    `,
  );
});

test("-D: names are names", () => {
  assert.is(
    errorsOf("const A = 1;", { defines: { "1X": "2", "a b": "3", "": "4", OK: "5" } }),
    lines`
      <command line>:1:1: "1X" cannot name a macro
      1X 2
      ^^

      <command line>:1:1: "a b" cannot name a macro
      a b 3
      ^^^

      <command line>:1:1: "" cannot name a macro
       4
      ^
    `,
  );
  assert.is(
    errorsOf("typedef int a<N>;", { defines: { N: "-1" } }),
    lines`
      test.x:1:15: a length must be 0 to 4294967295, not -1
      typedef int a<N>;
                    ^
      <command line>:1:1: "N" is defined here
      N -1
      ^
    `,
  );
});

test("macros that stand for more and more come to an end", () => {
  const doubled = Array.from({ length: 60 }, (_, n) => `#define A${n} A${n + 1} A${n + 1}`).join("\n");
  const report = (last: string): string => errorsOf(`${doubled}\n#define A60 ${last}\nconst X = 1; A0\nA0`);
  const expected =
    "test.x:62:14: macro expansion exceeds its size limit here\nconst X = 1; A0\n             ^^";
  assert.is(report(""), expected);
  assert.is(report("x"), expected);
  const inside = errorsOf(`${doubled}\n#define A60\nstruct s { foo a[A0]; };`);
  assert.is(
    inside,
    "test.x:62:18: macro expansion exceeds its size limit here\nstruct s { foo a[A0]; };\n                 ^^",
  );
});

test.run();
