import { test } from "uvu";
import * as assert from "uvu/assert";
import { errorsOf, lines } from "./support.ts";

test("characters and texts end on their line, and a character is one of ASCII", () => {
  assert.is(
    errorsOf(
      "const A = 'ab';\nconst B = 'é';\nconst C = '\\xff';\nconst D = 'a;\nconst E = \"a;\nconst F = '';",
    ),
    lines`
      test.x:1:11: 'ab' is not one ASCII character
      const A = 'ab';
                ^^^^

      test.x:2:11: 'é' is not one ASCII character
      const B = 'é';
                ^^^

      test.x:3:11: '\xff' is not one ASCII character
      const C = '\xff';
                ^^^^^^

      test.x:4:11: this character is not closed on its line
      const D = 'a;
                ^

      test.x:5:11: this string is not closed on its line
      const E = "a;
                ^

      test.x:6:11: '' is not one ASCII character
      const F = '';
                ^^
    `,
  );
});

test("a text is no number", () => {
  assert.is(
    errorsOf(lines`
      const A = "text";
      const B = A;
      typedef int c<B>;
      enum e { D = A };
    `),
    lines`
      test.x:3:15: "B" is a string, not a number
      typedef int c<B>;
                    ^
      test.x:2:7: declared here
      const B = A;
            ^

      test.x:4:14: "A" is a string, not a number
      enum e { D = A };
                   ^
      test.x:1:7: declared here
      const A = "text";
            ^
    `,
  );
  assert.is(
    errorsOf('typedef int a<"text">;'),
    lines`
      test.x:1:15: expected a number or the name of a constant, found "\"text\""
      typedef int a<"text">;
                    ^^^^^^
    `,
  );
});

test("constants and members without a value of their own do not depend on themselves", () => {
  assert.is(
    errorsOf("const A = B;\nconst B = A;\nenum e { C = D, E, D = E };"),
    lines`
      test.x:1:11: the value of "A" depends on itself
      const A = B;
                ^

      test.x:3:14: the value of "C" depends on itself
      enum e { C = D, E, D = E };
                   ^
    `,
  );
});

test("the value of a member without one is in range, too", () => {
  assert.is(
    errorsOf("enum e { A = 2147483647, B };"),
    lines`
      test.x:1:26: the value of "B" must be -2147483648 to 2147483647, not 2147483648
      enum e { A = 2147483647, B };
                               ^
    `,
  );
});

test("a header that rpcgen makes is imported by the name of its .x file", () => {
  const reportOn = (header: string): string => errorsOf(`%#include ${header}\nstruct s { ifreq request; };`);
  for (const [header, file] of [
    ['"sub/foo.h"', "sub/foo.x"],
    ["<rpcsvc/nis.h>", "rpcsvc/nis.x"],
  ]) {
    const place = `it may come from this header: if ${file} defines it, pass --import ${file}=MODULE\n`;
    assert.match(reportOn(header!), `\ntest.x:1:1: ${place}`);
  }
});

test("what is not defined may come from a line for C that says no number, or from the one header", () => {
  assert.is(
    errorsOf(lines`
      %#include <net/if.h>
      %#define LENGTH sizeof(struct ifreq)
      struct s { char name[LENGTH]; ifreq request; opaque data<OTHER>; };
    `),
    lines`
      test.x:3:22: "LENGTH" is not defined
      struct s { char name[LENGTH]; ifreq request; opaque data<OTHER>; };
                           ^^^^^^
      test.x:2:10: this C definition cannot be evaluated
      %#define LENGTH sizeof(struct ifreq)
               ^^^^^^

      test.x:3:31: "ifreq" is not defined
      struct s { char name[LENGTH]; ifreq request; opaque data<OTHER>; };
                                    ^^^^^
      test.x:1:1: it may come from this header
      %#include <net/if.h>
      ^^^^^^^^^^^^^^^^^^^^

      test.x:3:58: "OTHER" is not defined
      struct s { char name[LENGTH]; ifreq request; opaque data<OTHER>; };
                                                               ^^^^^
    `,
  );
});

test("a typedef to its own name needs the type", () => {
  assert.is(
    errorsOf("typedef struct s s;"),
    lines`
      test.x:1:16: "s" is not defined
      typedef struct s s;
                     ^
    `,
  );
});

test("names that C has are used for what they stand for", () => {
  assert.is(
    errorsOf(lines`
      typedef int a<u_int>;
      typedef TRUE b;
      typedef MAXNETNAMELEN c;
      typedef int d<netobj>;
    `),
    lines`
      test.x:1:15: "u_int" is a type, not a constant
      typedef int a<u_int>;
                    ^^^^^

      test.x:2:9: "TRUE" is a constant, not a type
      typedef TRUE b;
              ^^^^

      test.x:3:9: "MAXNETNAMELEN" is a constant, not a type
      typedef MAXNETNAMELEN c;
              ^^^^^^^^^^^^^

      test.x:4:15: "netobj" is a type, not a constant
      typedef int d<netobj>;
                    ^^^^^^
    `,
  );
});

test("what stands before :: is a namespace or an enum that has the name", () => {
  assert.is(
    errorsOf(lines`
      namespace n { enum e { A }; const B = 1; }
      const C = 2;
      typedef int v<m::B>;
      typedef int w<n::C>;
      typedef int x<n::e::B>;
      typedef int y<C::B>;
      typedef n::f z;
    `),
    lines`
      test.x:3:15: "m" is neither a namespace nor an enum
      typedef int v<m::B>;
                    ^

      test.x:4:15: there is no "C" in "n"
      typedef int w<n::C>;
                    ^^^^

      test.x:5:15: there is no "B" in "n::e"
      typedef int x<n::e::B>;
                    ^^^^^^^

      test.x:6:15: "C" is neither a namespace nor an enum
      typedef int y<C::B>;
                    ^

      test.x:7:9: there is no "f" in "n"
      typedef n::f z;
              ^^^^
    `,
  );
});

test("in one namespace a name is declared once", () => {
  assert.is(
    errorsOf("namespace n { const A = 1; }\nnamespace n {\n    const A = 2;\n}"),
    lines`
      test.x:3:11: "A" is already declared
          const A = 2;
                ^
      test.x:1:21: first declared here
      namespace n { const A = 1; }
                          ^
    `,
  );
});

test("a namespace has a name, a beginning and an end", () => {
  assert.is(
    errorsOf("namespace {\nconst A = 1;"),
    lines`
      test.x:1:11: expected the name of a namespace, found "{"
      namespace {
                ^
    `,
  );
  assert.is(
    errorsOf("namespace n const A = 1;"),
    lines`
      test.x:1:13: expected "{", found "const"
      namespace n const A = 1;
                  ^^^^^
    `,
  );
  assert.is(
    errorsOf("namespace n { const A = 1; } }"),
    lines`
      test.x:1:30: expected a definition, found "}"
      namespace n { const A = 1; } }
                                   ^
    `,
  );
  assert.is(
    errorsOf("namespace m {\nnamespace n {\nconst A = 1; }"),
    lines`
      test.x:3:15: expected "}" before the end of the file
      const A = 1; }
                    ^
      test.x:1:1: the namespace begins here
      namespace m {
      ^^^^^^^^^^^^^
    `,
  );
});

test("an error in a namespace does not take what is behind it along", () => {
  assert.is(
    errorsOf("namespace n {\n  struct a { int };\n  const B = ;\n}\nconst C = @;"),
    lines`
      test.x:2:18: expected the name of a field, found "}"
        struct a { int };
                       ^

      test.x:3:13: expected a number or the name of a constant, found ";"
        const B = ;
                  ^

      test.x:5:11: unexpected character "@"
      const C = @;
                ^
    `,
  );
});

test("namespaces stand 16 deep at most, and names have 16 qualifiers at most", () => {
  const nested = (depth: number): string =>
    `${"namespace n { ".repeat(depth)}const A = 1;${" }".repeat(depth)}`;
  assert.is(errorsOf(nested(16)), "");
  assert.match(errorsOf(nested(17)), "test.x:1:225: at most 16 namespaces may be nested\n");
  assert.match(
    errorsOf(`typedef ${"n::".repeat(17)}a b;`),
    "test.x:1:9: a name can have at most 16 qualifiers\n",
  );
});

test("arguments of one procedure differ in name", () => {
  assert.is(
    errorsOf("program P { version V { void F(int a, hyper a) = 1; } = 1; } = 1;"),
    lines`
      test.x:1:45: "a" is already declared in the arguments of F
      program P { version V { void F(int a, hyper a) = 1; } = 1; } = 1;
                                                  ^
      test.x:1:36: first declared here
      program P { version V { void F(int a, hyper a) = 1; } = 1; } = 1;
                                         ^
    `,
  );
});

test("numbers of programs, versions and procedures by name differ, too, and are defined", () => {
  assert.is(
    errorsOf(
      lines`
      const ONE = 1;
      program P {
          version V { void F(void) = 1; void G(void) = ONE; void H(void) = NONE; } = ONE;
          version W { void F(void) = -1; } = 01;
      } = "text";
    `.replace('= "text"', "= 7"),
    ),
    lines`
      test.x:3:50: there already is a procedure ONE in version V
          version V { void F(void) = 1; void G(void) = ONE; void H(void) = NONE; } = ONE;
                                                       ^^^
      test.x:3:32: first used here
          version V { void F(void) = 1; void G(void) = ONE; void H(void) = NONE; } = ONE;
                                     ^

      test.x:3:70: "NONE" is not defined
          version V { void F(void) = 1; void G(void) = ONE; void H(void) = NONE; } = ONE;
                                                                           ^^^^

      test.x:4:32: the number of a procedure must be 0 to 4294967295, not -1
          version W { void F(void) = -1; } = 01;
                                     ^^

      test.x:4:40: there already is a version 01 in program P
          version W { void F(void) = -1; } = 01;
                                             ^^
      test.x:3:80: first used here
          version V { void F(void) = 1; void G(void) = ONE; void H(void) = NONE; } = ONE;
                                                                                     ^^^
    `,
  );
});

test("a number has a thousand digits at most", () => {
  assert.is(errorsOf(`const A = ${"9".repeat(1000)};`), "");
  assert.match(
    errorsOf(`const A = ${"9".repeat(1001)};`),
    "test.x:1:11: a number of more than 1000 digits\n",
  );
  assert.match(
    errorsOf(`#define N ${"9".repeat(1001)}\nconst A = N;`),
    "test.x:2:11: a number of more than 1000 digits\n",
  );
});

test.run();
