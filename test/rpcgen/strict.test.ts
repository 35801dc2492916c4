/** The option `strict`: what is not in RFC 4506 or RFC 5531 is told of, with what to write instead. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { codeOf, compileFiles, errorsOf, lines, readGolden } from "./support.ts";

/** The report when only the RFCs are taken, of a text that is compiled without a word otherwise. */
function strictErrorsOf(text: string): string {
  assert.is(errorsOf(text), "");
  return errorsOf(text, { strict: true });
}

test("the examples of RFC 4506 and RFC 5531 are in the languages of the RFCs", () => {
  for (const file of ["rfc4506.x", "rfc5531.x"]) {
    assert.is(codeOf(readGolden(file), { strict: true }), codeOf(readGolden(file)));
  }
});

test("RFC 4506 §6.2: comments, names and numbers", () => {
  assert.is(
    strictErrorsOf(lines`
      // a comment
      const A = 0X1F; // again
      const B = -0x10;
      const C = -017;
      struct _d { int e; };
      const \
        F = 1;
    `),
    lines`
      test.x:1:1: a comment must be enclosed in "/*" and "*/" (RFC 4506 §6.2)
      // a comment
      ^^^^^^^^^^^^

      test.x:2:11: a hexadecimal number must begin with "0x" (RFC 4506 §6.2): write 0x1F
      const A = 0X1F; // again
                ^^^^

      test.x:2:17: a comment must be enclosed in "/*" and "*/" (RFC 4506 §6.2)
      const A = 0X1F; // again
                      ^^^^^^^^

      test.x:3:11: only a decimal number can have a "-" (RFC 4506 §6.2): write -16
      const B = -0x10;
                ^^^^^

      test.x:4:11: only a decimal number can have a "-" (RFC 4506 §6.2): write -15
      const C = -017;
                ^^^^

      test.x:5:8: a name must begin with a letter (RFC 4506 §6.2): choose another one
      struct _d { int e; };
             ^^

      test.x:6:7: a "\" is not allowed at the end of a line (RFC 4506 §6.2): remove it
      const \
            ^
    `,
  );
});

test("RFC 4506 §6: there is no preprocessor", () => {
  assert.is(
    strictErrorsOf(lines`
      #define N 16
      #define T unsigned int
      #undef T
      #if N == 16
      #ifdef X
      #elif N
      #else
      #endif
      #endif
      #pragma once
      #line 20
      typedef int a<N>;
    `),
    lines`
      test.x:1:1: there is no preprocessor in RFC 4506 §6: write "const N = 16;"
      #define N 16
      ^^^^^^^

      test.x:2:1: there is no preprocessor in RFC 4506 §6: replace the macro with its expansion
      #define T unsigned int
      ^^^^^^^

      test.x:3:1: there is no preprocessor in RFC 4506 §6: remove this line
      #undef T
      ^^^^^^

      test.x:4:1: there is no preprocessor in RFC 4506 §6: remove the directives and keep the lines that you need
      #if N == 16
      ^^^

      test.x:5:1: there is no preprocessor in RFC 4506 §6: remove the directives and keep the lines that you need
      #ifdef X
      ^^^^^^

      test.x:10:1: there is no preprocessor in RFC 4506 §6: remove this line
      #pragma once
      ^^^^^^^

      test.x:11:1: there is no preprocessor in RFC 4506 §6: remove this line
      #line 20
      ^^^^^
    `,
  );
  assert.is(
    errorsOf('#include "a.x"', { ...compileFiles({ "a.x": "" }), strict: true }),
    lines`
      test.x:1:1: there is no preprocessor in RFC 4506 §6: write the definitions of that file here
      #include "a.x"
      ^^^^^^^^
    `,
  );
});

test("RFC 4506 §6: there are no lines for C; of those that stand together the first is told of", () => {
  assert.is(
    strictErrorsOf("%#include <a.h>\n%\n  %int x;\nconst A = 1;\n%#define B 2"),
    lines`
      test.x:1:1: a line that begins with "%" is for rpcgen (not in RFC 4506 §6): remove it
      %#include <a.h>
      ^^^^^^^^^^^^^^^

      test.x:5:1: a line that begins with "%" is for rpcgen (not in RFC 4506 §6): remove it
      %#define B 2
      ^^^^^^^^^^^^
    `,
  );
});

test("RFC 4506 §6.3 enum-body: members have values, and commas between them", () => {
  assert.is(
    strictErrorsOf("enum e { A, B = 7, C, D = C, E, };"),
    lines`
      test.x:1:10: an enum member needs a value (RFC 4506 §6.3): write "A = 0"
      enum e { A, B = 7, C, D = C, E, };
               ^

      test.x:1:20: an enum member needs a value (RFC 4506 §6.3): write "C = 8"
      enum e { A, B = 7, C, D = C, E, };
                         ^

      test.x:1:30: an enum member needs a value (RFC 4506 §6.3): write "E = 9"
      enum e { A, B = 7, C, D = C, E, };
                                   ^

      test.x:1:31: a comma is not allowed before "}" (RFC 4506 §6.3): remove it
      enum e { A, B = 7, C, D = C, E, };
                                    ^
    `,
  );
});

test("RFC 4506 §4.3: the value of a member of an enum is an int, not one with the bits of an int", () => {
  assert.is(
    strictErrorsOf("enum e { X = 0xffffffff };"),
    lines`
      test.x:1:14: the value of "X" must be an int (RFC 4506 §4.1): write -1
      enum e { X = 0xffffffff };
                   ^^^^^^^^^^
    `,
  );
});

test("RFC 4506 §6.3 constant-def: a constant is a number, in digits", () => {
  assert.is(
    strictErrorsOf(lines`
      const A = 7;
      const B = A;
      const C = "text";
      const D = C;
      const E = 'x';
    `),
    lines`
      test.x:2:11: a constant must be a number (RFC 4506 §6.3): write 7
      const B = A;
                ^

      test.x:3:11: a constant must be a number (RFC 4506 §6.3): move the text to a comment
      const C = "text";
                ^^^^^^

      test.x:4:11: a constant must be a number (RFC 4506 §6.3): move the text to a comment
      const D = C;
                ^

      test.x:5:11: a value must be a number or a name (RFC 4506 §6.3): write 120
      const E = 'x';
                ^^^
    `,
  );
});

test("RFC 4506 §6.3 type-specifier: the types of C have other names there", () => {
  assert.is(
    strictErrorsOf(lines`
      struct s {
          unsigned a; hyper int b; unsigned hyper int c;
          unsigned long d; long int e; long long f; unsigned char g; short int h;
          char i; long j; u_int k; uint64_t l; bool_t m;
      };
      union u switch (u_char n) { case 1: void; };
      program P { version V { u_long F(short) = 1; } = 1; } = 1;
    `),
    lines`
      test.x:2:5: "unsigned" is not a type of RFC 4506 §6.3: write "unsigned int"
          unsigned a; hyper int b; unsigned hyper int c;
          ^^^^^^^^

      test.x:2:17: "hyper int" is not a type of RFC 4506 §6.3: write "hyper"
          unsigned a; hyper int b; unsigned hyper int c;
                      ^^^^^^^^^

      test.x:2:30: "unsigned hyper int" is not a type of RFC 4506 §6.3: write "unsigned hyper"
          unsigned a; hyper int b; unsigned hyper int c;
                                   ^^^^^^^^^^^^^^^^^^

      test.x:3:5: "unsigned long" is not a type of RFC 4506 §6.3: write "unsigned int"
          unsigned long d; long int e; long long f; unsigned char g; short int h;
          ^^^^^^^^^^^^^

      test.x:3:22: "long int" is not a type of RFC 4506 §6.3: write "int"
          unsigned long d; long int e; long long f; unsigned char g; short int h;
                           ^^^^^^^^

      test.x:3:34: "long long" is not a type of RFC 4506 §6.3: write "hyper"
          unsigned long d; long int e; long long f; unsigned char g; short int h;
                                       ^^^^^^^^^

      test.x:3:47: "unsigned char" is not a type of RFC 4506 §6.3: write "unsigned int"
          unsigned long d; long int e; long long f; unsigned char g; short int h;
                                                    ^^^^^^^^^^^^^

      test.x:3:64: "short int" is not a type of RFC 4506 §6.3: write "int"
          unsigned long d; long int e; long long f; unsigned char g; short int h;
                                                                     ^^^^^^^^^

      test.x:4:5: "char" is not a type of RFC 4506 §6.3: write "int"
          char i; long j; u_int k; uint64_t l; bool_t m;
          ^^^^

      test.x:4:13: "long" is not a type of RFC 4506 §6.3: write "int"
          char i; long j; u_int k; uint64_t l; bool_t m;
                  ^^^^

      test.x:4:21: "u_int" is not a type of RFC 4506 §6.3: write "unsigned int"
          char i; long j; u_int k; uint64_t l; bool_t m;
                          ^^^^^

      test.x:4:30: "uint64_t" is not a type of RFC 4506 §6.3: write "unsigned hyper"
          char i; long j; u_int k; uint64_t l; bool_t m;
                                   ^^^^^^^^

      test.x:4:42: "bool_t" is not a type of RFC 4506 §6.3: write "bool"
          char i; long j; u_int k; uint64_t l; bool_t m;
                                               ^^^^^^

      test.x:6:17: "u_char" is not a type of RFC 4506 §6.3: write "unsigned int"
      union u switch (u_char n) { case 1: void; };
                      ^^^^^^

      test.x:7:25: "u_long" is not a type of RFC 4506 §6.3: write "unsigned int"
      program P { version V { u_long F(short) = 1; } = 1; } = 1;
                              ^^^^^^

      test.x:7:34: "short" is not a type of RFC 4506 §6.3: write "int"
      program P { version V { u_long F(short) = 1; } = 1; } = 1;
                                       ^^^^^
    `,
  );
});

test("names of C are free in the RFCs: whoever declares them may use them", () => {
  const text = lines`
    typedef hyper long;
    typedef unsigned int uint32_t;
    typedef int char;
    struct s { long short; uint32_t long; char char; };
  `;
  assert.is(strictErrorsOf(text), "");
});

test("RFC 4506 §6.3: types are used by their names alone, and declared once", () => {
  assert.is(
    strictErrorsOf(lines`
      struct s { int a; };
      typedef struct s s;
      enum e { A = 1 };
      union u switch (enum e k) { case A: struct s b; };
      typedef union u *v;
    `),
    lines`
      test.x:2:9: a type must be used without "struct" (RFC 4506 §6.3): write "s"
      typedef struct s s;
              ^^^^^^^^

      test.x:2:18: "s" is already declared (RFC 4506 §6.4 (3)): remove it
      typedef struct s s;
                       ^

      test.x:4:17: a type must be used without "enum" (RFC 4506 §6.3): write "e"
      union u switch (enum e k) { case A: struct s b; };
                      ^^^^^^

      test.x:4:37: a type must be used without "struct" (RFC 4506 §6.3): write "s"
      union u switch (enum e k) { case A: struct s b; };
                                          ^^^^^^^^

      test.x:5:9: a type must be used without "union" (RFC 4506 §6.3): write "u"
      typedef union u *v;
              ^^^^^^^
    `,
  );
});

test("RFC 4506 §6.3 type-def: no * stands before a name, although RFC 1014 and RFC 1833 have it so", () => {
  assert.is(
    strictErrorsOf("struct *list { int a; list next; };\nunion *u switch (int k) { case 1: void; };"),
    lines`
      test.x:1:8: "*" is not allowed here (RFC 4506 §6.3): write "typedef struct {…} *list;"
      struct *list { int a; list next; };
             ^

      test.x:2:7: "*" is not allowed here (RFC 4506 §6.3): write "typedef union {…} *u;"
      union *u switch (int k) { case 1: void; };
            ^
    `,
  );
});

test("RFC 4506 §6.3: programs, versions and procedures are no constants", () => {
  assert.is(
    strictErrorsOf(lines`
      program P { version V { void F(void) = 1; void G(void) = F_; } = 2; } = 3;
      const A = F;
      struct s { int a<V>; };
      enum e { B = P };
      const F_ = 4;
    `),
    lines`
      test.x:1:58: the number of a procedure cannot be a name (RFC 5531 §12.2): write 4
      program P { version V { void F(void) = 1; void G(void) = F_; } = 2; } = 3;
                                                               ^^

      test.x:2:11: a program, version or procedure is not a constant (RFC 4506 §6.3): write 1
      const A = F;
                ^

      test.x:3:18: a program, version or procedure is not a constant (RFC 4506 §6.3): write 2
      struct s { int a<V>; };
                       ^

      test.x:4:14: a program, version or procedure is not a constant (RFC 4506 §6.3): write 3
      enum e { B = P };
                   ^
    `,
  );
});

test("RFC 4506 §6.4 (2): a name for a length is that of a constant above", () => {
  assert.is(
    strictErrorsOf(lines`
      const A = 1;
      struct s { int a<A>; int b<B>; opaque c[C]; };
      const B = 2;
      enum e { C = 3 };
    `),
    lines`
      test.x:2:28: a named length must be a "const" that is declared earlier (RFC 4506 §6.4 (2)): write 2
      struct s { int a<A>; int b<B>; opaque c[C]; };
                                 ^

      test.x:2:41: a named length must be a "const" that is declared earlier (RFC 4506 §6.4 (2)): write 3
      struct s { int a<A>; int b<B>; opaque c[C]; };
                                              ^
    `,
  );
});

test("RFC 4506 §6: there are no types, lengths and numbers from C", () => {
  assert.is(
    strictErrorsOf(lines`
      struct s { des_block a; netobj b; string c<MAXNETNAMELEN>; };
      union u switch (int k) { case TRUE: void; case FALSE: void; };
      union v switch (bool k) { case TRUE: void; case 0: void; };
    `),
    lines`
      test.x:1:12: "des_block" is from C, not from RFC 4506: write "typedef opaque des_block[8];"
      struct s { des_block a; netobj b; string c<MAXNETNAMELEN>; };
                 ^^^^^^^^^

      test.x:1:25: "netobj" is from C, not from RFC 4506: write "typedef opaque netobj<1024>;"
      struct s { des_block a; netobj b; string c<MAXNETNAMELEN>; };
                              ^^^^^^

      test.x:1:44: "MAXNETNAMELEN" is from C, not from RFC 4506: write "const MAXNETNAMELEN = 255;"
      struct s { des_block a; netobj b; string c<MAXNETNAMELEN>; };
                                                 ^^^^^^^^^^^^^

      test.x:2:31: "TRUE" is a value of bool only (RFC 4506 §4.4): write 1
      union u switch (int k) { case TRUE: void; case FALSE: void; };
                                    ^^^^

      test.x:2:48: "FALSE" is a value of bool only (RFC 4506 §4.4): write 0
      union u switch (int k) { case TRUE: void; case FALSE: void; };
                                                     ^^^^^
    `,
  );
});

test("RFC 4506 §6.3: there are no characters and no namespaces", () => {
  assert.is(
    strictErrorsOf(lines`
      union u switch (int k) { case 'a': void; };
      namespace n::m {
          enum e { A = 1 };
      }
      union v switch (n::m::e k) { case ::n::m::A: void; };
    `),
    lines`
      test.x:1:31: a value must be a number or a name (RFC 4506 §6.3): write 97
      union u switch (int k) { case 'a': void; };
                                    ^^^

      test.x:2:1: there are no namespaces in RFC 4506 §6.3: remove this and its "}"
      namespace n::m {
      ^^^^^^^^^^^^^^^^

      test.x:5:17: "::" is not allowed in a name (RFC 4506 §6.2): write "e"
      union v switch (n::m::e k) { case ::n::m::A: void; };
                      ^^^^^^^

      test.x:5:35: "::" is not allowed in a name (RFC 4506 §6.2): write "A"
      union v switch (n::m::e k) { case ::n::m::A: void; };
                                        ^^^^^^^^^
    `,
  );
});

test("RFC 5531 §12.2: numbers in digits, arguments and results that are types, and void for none", () => {
  assert.is(
    strictErrorsOf(lines`
      const N = 3;
      program P {
          version V {
              void F() = N;
              string G(string) = 1;
              void H(int *, int a, string b<N>, string<>) = 2;
          } = N;
      } = N;
    `),
    lines`
      test.x:4:16: an argument list cannot be empty (RFC 5531 §12.2): write "void"
              void F() = N;
                     ^

      test.x:4:20: the number of a procedure cannot be a name (RFC 5531 §12.2): write 3
              void F() = N;
                         ^

      test.x:5:9: a result must be a plain type (RFC 5531 §12.2): write "typedef string NAME<>;" and use NAME
              string G(string) = 1;
              ^^^^^^

      test.x:5:18: an argument must be a plain type (RFC 5531 §12.2): write "typedef string NAME<>;" and use NAME
              string G(string) = 1;
                       ^^^^^^

      test.x:6:16: an argument must be a plain type (RFC 5531 §12.2): write "typedef TYPE *NAME;" and use NAME
              void H(int *, int a, string b<N>, string<>) = 2;
                     ^^^^^

      test.x:6:27: an argument cannot have a name (RFC 5531 §12.2): remove "a"
              void H(int *, int a, string b<N>, string<>) = 2;
                                ^

      test.x:6:30: an argument must be a plain type (RFC 5531 §12.2): write "typedef string NAME<>;" and use NAME
              void H(int *, int a, string b<N>, string<>) = 2;
                                   ^^^^^^^^^^^

      test.x:6:37: an argument cannot have a name (RFC 5531 §12.2): remove "b"
              void H(int *, int a, string b<N>, string<>) = 2;
                                          ^

      test.x:6:43: an argument must be a plain type (RFC 5531 §12.2): write "typedef string NAME<>;" and use NAME
              void H(int *, int a, string b<N>, string<>) = 2;
                                                ^^^^^^^^

      test.x:7:9: the number of a version cannot be a name (RFC 5531 §12.2): write 3
          } = N;
              ^

      test.x:8:5: the number of a program cannot be a name (RFC 5531 §12.2): write 3
      } = N;
          ^
    `,
  );
});

test("what the RFCs have and rpcgen has not stays: types in types, wide constants, several arguments", () => {
  const text = lines`
    struct s {
        enum { A = 1, B = 2 } a;
        struct { quadruple b; } c;
        union switch (bool d) { case TRUE: struct { int e; } f; case FALSE: void; } g;
    };
    typedef enum { C = 3 } *h;
    const WIDE = 0xffffffffffffffffffffffff;
    program P { version V { struct { int i; } F(int, hyper) = 1; } = 1; } = 1;
  `;
  assert.is(strictErrorsOf(text), "");
});

test("what is beyond the RFCs does not hide other errors", () => {
  assert.is(
    errorsOf("enum e { A, };\ntypedef nope a;", { strict: true }),
    lines`
      test.x:1:10: an enum member needs a value (RFC 4506 §6.3): write "A = 0"
      enum e { A, };
               ^

      test.x:1:11: a comma is not allowed before "}" (RFC 4506 §6.3): remove it
      enum e { A, };
                ^

      test.x:2:9: "nope" is not defined
      typedef nope a;
              ^^^^
    `,
  );
});

test.run();
