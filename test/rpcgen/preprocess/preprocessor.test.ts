/** What `.x` files say to the C preprocessor, through which rpcgen reads them. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { codeOf, compileFiles, constantsOf, lines, partOf, preprocessed, wordsOf } from "../support.ts";

test("#define: a macro is what it stands for, from its line on and until #undef", () => {
  const text = "A\n#define A B\nA\n#define A C D\nA\n#undef A\nA\n#undef NEVER\n#define NONE\n( NONE )";
  assert.is(wordsOf(text), "A B C D A ( )");
});

test("#define: macros in macros are replaced, but for one in itself", () => {
  assert.is(wordsOf("#define A B x\n#define B C y\n#define C A z\nA B C"), "A z y x B x z y C y x z");
});

test("#define: keywords are names to the preprocessor", () => {
  assert.is(wordsOf("#define opaque unsigned int\n#define hyper\nopaque hyper"), "unsigned int");
});

test("#define: a backslash makes two lines one, a comment in it is nothing", () => {
  assert.is(wordsOf("#define A \\\n  x /* no\nline */ \\\r\n  y // and so on\nA"), "x y");
  assert.is(wordsOf("#  define\tA x\n  # define B y\nA B"), "x y");
});

test("#define: an expression of numbers is one number, as it is where C uses it", () => {
  const text = "#define A (1 + 2) * 3\n#define B -A\n#define C 'a'\n#define D 16UL\n#define E ~0\nA B C D E";
  assert.is(wordsOf(text), "9 -9 97 16 -1");
  assert.is(wordsOf("#define A 0x1F\n#define B 017\nA B"), "0x1F 017");
  assert.is(
    wordsOf("#define A < 3 >\n#define B (x)\n#define C 1 2\n#define D 1/0\nA B C D"),
    "< 3 > ( x ) 1 2 1 / 0",
  );
});

test("#define: a number with a name reads by its name where it is a bound or a case", () => {
  const text = lines`
    #define MAX 0x10 /* how many */
    struct s { int a<MAX>; opaque b[MAX]; };
    union u switch (int k) { case MAX: void; };
    enum e { M = MAX };
  `;
  assert.match(codeOf(text), /^\/\*\* how many \*\/\nexport const MAX = 0x10;\n/);
  assert.match(partOf(text, "export interface S"), "writer.arrayLength(value.a, MAX,");
  assert.match(partOf(text, "export interface S"), "writer.fixedOpaque(value.b, MAX,");
  assert.match(partOf(text, "export type U ="), "readonly k: typeof MAX");
  assert.match(partOf(text, "export const E ="), "{ M: 16 }");
});

test("#define: a number that is no bound and no case has no name, nor has one of two numbers", () => {
  assert.is(codeOf("#define A 1\nconst B = A;"), "export const B = 1;");
  const text = "#define N 1\ntypedef int a<N>;\n#define N 2\ntypedef int b<N>;";
  assert.equal(constantsOf(text), { N: 1n });
  assert.match(partOf(text, "/** `typedef int b"), "writer.arrayLength(value, 2,");
  const own = "#define N 1\ntypedef int a<N>;\n#undef N\nconst N = 2;\ntypedef int b<N>;";
  assert.equal(constantsOf(own), { N: 2n });
  assert.match(codeOf(own), 'writer.arrayLength(value, 1, "a");');
});

test("#define: the comments above and behind are the constant's, and not the file's", () => {
  const text = lines`
    /* The file. */

    /* Above. */
    #define N 1 // behind
    typedef int a<N>;
  `;
  const code = codeOf(text);
  assert.match(code, "/** The file. */\n\n");
  assert.match(code, "/**\n * Above.\n * behind\n */\nexport const N = 1;");
});

test("#ifdef, #ifndef, #else, #endif", () => {
  const text = (name: string): string =>
    `#define A\n#ifdef ${name}\nyes\n#else\nno\n#endif\n#ifndef ${name} /* x */\nnot\n#endif // y`;
  assert.is(wordsOf(text("A")), "yes");
  assert.is(wordsOf(text("B")), "no not");
});

test("#if, #elif: the first that holds, and no other", () => {
  const text = (value: string): string =>
    `#define N ${value}\n#if N == 1\none\n#elif N == 2\ntwo\n#elif N > 1\nmany\n#else\nnone\n#endif`;
  assert.equal(
    ["1", "2", "3", "0"].map((value) => wordsOf(text(value))),
    ["one", "two", "many", "none"],
  );
});

test("#if in #if: what is not read is not looked into, but for where it ends", () => {
  const text = lines`
    #if 0
    #if nonsense (
    no
    #else
    no
    #endif
    #elif 1
    yes
    #bogus in a group that is not read would be
    #else
    #include "none.x"
    #define A
    no
    # 12 nonsense
    #endif
    end
  `.replace("#bogus in a group that is not read would be\n", "");
  assert.is(wordsOf(text), "yes end");
});

test("what is not read may be anything: quotation marks, comments with directives in them, lines for C", () => {
  const text = "#if 0\ndon't \" @ /* #endif\n#endif */ x // #endif /*\n%/* \n/ * #endif\n#endif\nend";
  assert.is(wordsOf(text), "end");
});

test("#if: the operators of C, as tight as there", () => {
  const holds = (expression: string): boolean => wordsOf(`#if ${expression}\nyes\n#endif`) === "yes";
  const isTrue = [
    "1 + 2 * 3 == 7",
    "(1 + 2) * 3 == 9",
    "7 / 2 == 3 && 7 % 2 == 1",
    "-7 / 2 == -3",
    "1 << 4 == 16 && 16 >> 2 == 4",
    "(6 & 3) == 2 && (6 | 3) == 7 && (6 ^ 3) == 5",
    "!(6 & 3 == 3)",
    "!0 && !!5 && ~0 == -1",
    "1 < 2 && 2 <= 2 && 3 > 2 && 3 >= 3 && 1 != 2",
    "0 ? 0 : 1 ? 1 : 0",
    "1 ? 1 : 1 / 0",
    "1 || 1 / 0",
    "!(0 && 1 / 0)",
    "10 - 2 - 3 == 5",
    "10-2-3 == 5",
    "'a' == 97 && '\\n' == 10 && '\\x41' == 65 && '\\101' == 65",
    "0x10 == 16 && 010 == 8 && 10L == 10 && 0xFFu == 255",
    "unknown == 0 && int == 0 && __APPLE__ == 0",
    "-1 > 0u && -1 < 0 && -1 >> 1 == -1 && -1 > 0xffffffffffffffff - 1 && (0 ? 0u : -1) > 0",
    "0u - 1 == 18446744073709551615u && ~0u / 2 == 0x7fffffffffffffff && -(1 > 0u) < 0",
    "defined RPC_HDR && defined(RPC_HDR) && !defined NOPE && !defined ( NOPE )",
    "+1",
    "RPC_HDR",
  ];
  assert.equal(
    isTrue.filter((expression) => !holds(expression)),
    [],
  );
  assert.equal(["0", "1 - 1", "RPC_XDR", "defined(RPC_XDR)", "1 > 2"].filter(holds), []);
});

test("RPC_HDR is defined, and neither RPC_XDR nor RPC_CLNT nor RPC_SVC nor RPC_TBL", () => {
  const names = ["RPC_HDR", "RPC_XDR", "RPC_CLNT", "RPC_SVC", "RPC_TBL"];
  const text = names.map((name) => `#ifdef ${name}\n${name}_is_defined\n#endif`).join("\n");
  assert.is(wordsOf(text), "RPC_HDR_is_defined");
  assert.is(wordsOf("RPC_HDR"), "1");
});

test("the names that GNU C defines on Linux are defined, and linux and unix can name a field", () => {
  const names = ["__linux__", "__unix__", "__LP64__", "__STDC__", "__GNUC__", "linux", "unix"];
  const text = names.map((name) => `#if ${name} && defined(${name})\nyes\n#endif`).join("\n");
  assert.is(wordsOf(text), names.map(() => "yes").join(" "));
  assert.is(wordsOf("#undef unix\n#if unix\nyes\n#endif"), "");
  assert.match(
    codeOf("struct s { int unix; int linux; };"),
    "readonly unix: number;\n  readonly linux: number;",
  );
});

test("the integers are those of GNU C on 64-bit Linux, whatever this machine is", () => {
  const text = lines`
    #if __SIZEOF_LONG__ == 8 && __SIZEOF_POINTER__ == 8 && __CHAR_BIT__ == 8 && defined __x86_64__
    #if __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__ && __BYTE_ORDER__ != __ORDER_BIG_ENDIAN__
    #if __INT_MAX__ == 2147483647 && __LONG_MAX__ > __INT_MAX__ && __SIZE_MAX__ == -1 && __INT_WIDTH__ == 32
    yes
    #endif
    #endif
    #endif
  `;
  assert.is(wordsOf(text), "yes");
});

test("__LINE__ and __FILE__ are those of the place where they, or the macro with them, are used", () => {
  const text =
    '__LINE__\n__FILE__\n#define HERE(x) x __LINE__ x\nHERE(at)\n#line 70 "sub/o\\\\f.y"\n__LINE__ __FILE__';
  assert.is(wordsOf(text), '1 "test.x" at 4 at 70 "sub/o\\\\f.y"');
  assert.is(wordsOf("#if __LINE__ == 1 && defined __FILE__\nyes\n#endif"), "yes");
  assert.equal(constantsOf("typedef int a<__LINE__>;"), {});
});

test("a backslash at the end of a line is not there, not even in a word", () => {
  assert.is(wordsOf("con\\\nst A\\\r\n\\\nB = 1\\\n2; // and so \\\non\n'a'"), "const AB = 12 ; 'a'");
  assert.equal(constantsOf('const A = "on\\\r\ne";'), { A: "one" });
  assert.is(wordsOf("%#define F(x) \\ \n  x\n#define A \\\t\r\n b\\ \nc\nA"), "bc");
  assert.is(wordsOf("#def\\\nine A(x\\\n) <x\\\n>\nA(1)"), "< 1 >");
});

test("lines that say something to C compilers only are passed by, and so is a lone #", () => {
  assert.is(wordsOf('#pragma once\n#ident "x"\n#sccs x\n#warning old\n#\n# /* x */\nend'), "end");
});

test("defines from outside: -D NAME=VALUE", () => {
  const code = codeOf("typedef TYPE a<N>;\n#ifdef RPC_HDR\nconst H = RPC_HDR;\n#endif", {
    defines: { TYPE: "unsigned int", N: "2 * 8", RPC_HDR: "7" },
  });
  assert.match(code, "export const N = 16;");
  assert.match(code, "`typedef unsigned int a<N>`");
  assert.match(code, "export const H = 7;");
});

test("what #include names is read in its place, with its macros", () => {
  const files = {
    "main.x": '#define WITH\nconst A = 1;\n#include "sub/one.x"\nconst C = FROM_ONE;\n',
    "sub/one.x": "#ifdef WITH\nconst B = A;\n#endif\n#define FROM_ONE 7",
  };
  assert.equal(constantsOf(files["main.x"], compileFiles(files)), { A: 1n, B: 1n, C: 7n });
});

test('#include "file" looks beside the file that includes it first, then in the directories; <file> only there', () => {
  const files = {
    "a.x": "const WHICH = 1;",
    "sub/a.x": "const WHICH = 2;",
    "sub/near.x": '#include "a.x"',
    "sub/far.x": "#include <a.x>",
    "lib/a.x": "const WHICH = 3;",
    "lib2/a.x": "const WHICH = 4;",
    "/abs/a.x": "const WHICH = 5;",
  };
  const which = (text: string, ...includeDirectories: string[]): bigint | string | undefined =>
    constantsOf(text, { ...compileFiles(files), includeDirectories })["WHICH"];
  assert.is(which('#include "sub/near.x"', "lib"), 2n);
  assert.is(which('#include "sub/far.x"', "lib", "lib2"), 3n);
  assert.is(which('#include "sub/far.x"', "lib2/", "lib"), 4n);
  assert.is(which('#include "a.x"', "lib"), 1n);
  assert.is(which('#include "/abs/a.x"', "lib"), 5n);
  assert.is(which('#include "a.x" /* a comment */', "lib"), 1n);
  assert.is(which("#include <a.x>", "."), 1n);
  assert.is(which('#define FILE "sub/a.x"\n#include FILE'), 2n);
  assert.is(which("#define IN(directory) <directory/a.x>\n#include IN(lib2)", "."), 4n);
});

test("#include_next goes on in the directories behind that of the file, as headers of C need it", () => {
  const files = {
    "gcc/limits.h": "#include_next <limits.h>\n#define INT_MAX __INT_MAX__",
    "libc/limits.h": '#include "more.h"\n#include_next "more.h"',
    "libc/more.h": "#define PATH_MAX 4096",
    "linux/more.h": "#define NAME_MAX 255",
  };
  const options = { ...compileFiles(files), includeDirectories: ["gcc", "libc", "linux"] };
  const text = "#include <limits.h>\nconst A = PATH_MAX;\nconst B = NAME_MAX;\nconst C = INT_MAX;";
  assert.equal(constantsOf(text, options), { A: 4096n, B: 255n, C: 2147483647n });
});

test("a file may include itself, as long as that ends", () => {
  const files = { "loop.x": '#ifndef ONCE\n#define ONCE\n#include "loop.x"\nconst A = 1;\n#endif' };
  assert.equal(constantsOf('#include "loop.x"', compileFiles(files)), { A: 1n });
});

test("#pragma once: a file is read once, whatever path leads to it", () => {
  const once = "#pragma once /* more */\nconst A = 1;";
  const files = {
    "main.x": '#pragma once\n#include "a.x"\n#include "b.x"\n#include <a.x>\n#include "main.x"\nconst C = 1;',
    "a.x": once,
    "b.x": '#include "a.x"\n#ifdef NEVER\n#pragma once\n#endif\n#pragma other once\nenum b { B = 1 };',
    "/lib/a.x": once,
  };
  const options = { ...compileFiles(files), includeDirectories: ["/lib"] };
  assert.equal(constantsOf(files["main.x"], options), { A: 1n, C: 1n });
  const twice = `${files["main.x"]}\n#include "b.x"`;
  assert.throws(() => constantsOf(twice, options), '"B" is already declared');
});

test("comments stay with what they stand at, also where files are joined", () => {
  const files = {
    "main.x": lines`
      /* The main file. */

      struct a { int x; };    /* behind a */
      #include "sub.x"
                              /* not behind c */
      struct d { int x; };
    `,
    "sub.x": lines`
      /* On line 1, and not before b. */

      /* Before b. */
      struct b { int x; };    /* behind b */
      struct c { int x; };
    `,
  };
  const code = codeOf(files["main.x"], compileFiles(files));
  const docs = [...code.matchAll(/\/\*\*(.*?)\*\/\n(?:export interface (\w+))?/gs)].map(
    ([, doc = "", name = "file"]) => `${name}: ${doc.replace(/[\s*]+/g, " ").trim()}`,
  );
  assert.equal(docs, [
    "file: The main file.",
    "A: behind a",
    "B: Before b. behind b",
    "C: struct c",
    "D: not behind c",
  ]);
});

test("% lines are for C: dropped with the lines that a backslash adds, wherever a line may begin", () => {
  const text =
    "%#include <x.h> /* closed */\nint a;\n%#define F(x) \\\n  not read \\\n  either\nint b; %\n".replace(
      " %\n",
      "\n",
    );
  assert.is(wordsOf(text), "int a ; int b ;");
});

test("what lines for C put in a comment is not there, as in the header that rpcgen makes of it", () => {
  const text = lines`
    %/* struct a { int old; };
    struct a { int b; }; /* with a comment
    of its own */
    #include "none.x"
    %#define B 1
    %*/ /* another
    don't
    % */ char *text = "/*"; // /*
    const C = 1;
  `;
  assert.is(wordsOf(text), "const C = 1 ;");
  assert.equal(constantsOf(text), { C: 1n });
  assert.equal(constantsOf("%#define A 1 /* that\n% * is it */\nconst B = A;"), { A: 1n, B: 1n });
});

test("%#define of a number or a text is a constant, as in the header that rpcgen makes of it", () => {
  const text = lines`
    %#define A 0x10    /* sixteen */
    %  #  define B (A + C) << 1
    const C = 1;
    %#define D "text"
    enum e { F = 1,
        %#define G -1
        H = B
    };
    %#define I A
  `;
  const code = codeOf(text);
  assert.match(code, "/** sixteen */\nexport const A = 0x10;\nexport const B = 34;\nexport const C = 1;");
  assert.equal(constantsOf(text), { A: 16n, B: 34n, C: 1n, D: "text", G: -1n, I: 16n });
  assert.match(code, "{ F: 1, H: 34 }");
});

test("%#define of anything else, of a name in use, of two values, of a name with _ in front: no constant", () => {
  const text = lines`
    %#define A something
    %#define B(x) 1
    %#define C
    %#define D 1
    %#define D 2
    %#define E 1
    %#define E 1
    %#define _F 1
    %#define G 1
    %#define opaque 1
    %#define 3 1
    const G = 2;
    %#if 0
    %#define H /* closed */
    %#endif
  `;
  assert.equal(constantsOf(text), { E: 1n, G: 2n });
});

test("macros are replaced in lines for C, too, and lines for C that are not read define nothing", () => {
  assert.equal(constantsOf("#define N 3\n%#define A N\n#ifdef RPC_SVC\n%#define B 1\n#endif"), { A: 3n });
});

test("a file that a preprocessor made is read with the names and lines that it had before", () => {
  const text =
    '# 1 "a.x"\n# 1 "<built-in>" 1\n# 5 "sub/b.x" 2\nint\n#line 77\nhyper\n#define N 9\n#line N "c\\\\d.x"\nbool';
  const places = preprocessed(text).tokens.map(({ span }) => {
    const { file, line, column } = span.source.position(span.start);
    return `${file}:${line}:${column}`;
  });
  assert.equal(places, ["sub/b.x:5:1", "sub/b.x:77:1", "c\\d.x:9:1", "c\\d.x:9:5"]);
});

test("a mark at the beginning of the text is passed by", () => {
  assert.is(wordsOf("\uFEFF#define A x\nA"), "x");
  assert.is(wordsOf("\uFEFFint"), "int");
});

test.run();
