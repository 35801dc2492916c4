import { test } from "uvu";
import * as assert from "uvu/assert";
import { codeOf, errorsOf, lines } from "../support.ts";

test("RFC 4506 §6.3 union-body: switch, a discriminant and at least one case, default last", () => {
  assert.is(
    errorsOf(lines`
      union a { int b; };
      union b switch (void) { case 1: void; };
      union c switch (int d) { };
      union e switch (int f) { default: void; };
      union g switch (int h) { case 1: void; default: void; case 2: void; };
    `),
    lines`
      test.x:1:9: expected "switch", found "{"
      union a { int b; };
              ^

      test.x:2:17: a union cannot switch on void
      union b switch (void) { case 1: void; };
                      ^^^^

      test.x:3:26: expected "case", found "}"
      union c switch (int d) { };
                               ^

      test.x:4:26: expected "case", found "default"
      union e switch (int f) { default: void; };
                               ^^^^^^^

      test.x:5:55: "default" must be the last arm of a union (RFC 4506 §4.15)
      union g switch (int h) { case 1: void; default: void; case 2: void; };
                                                            ^^^^
    `,
  );
});

test("RFC 4506 §6.3 case-spec: a case has a value, a colon and a declaration", () => {
  assert.is(
    errorsOf(lines`
      union a switch (int b) { case: void; };
      union c switch (int d) { case 1 void; };
      union e switch (int f) { case 1: };
      union g switch (int h) { case 1: case 2: default: void; };
    `),
    lines`
      test.x:1:30: expected a number or the name of a constant, found ":"
      union a switch (int b) { case: void; };
                                   ^

      test.x:2:33: expected ":", found "void"
      union c switch (int d) { case 1 void; };
                                      ^^^^

      test.x:3:34: expected a type, found "}"
      union e switch (int f) { case 1: };
                                       ^

      test.x:4:42: expected a type, found "default"
      union g switch (int h) { case 1: case 2: default: void; };
                                               ^^^^^^^
    `,
  );
});

test("RFC 4506 §4.15: the labels of a union on an enum are values of it", () => {
  assert.is(
    errorsOf(lines`
      enum e { A = 1, B = 2 };
      enum f { C = 3, F = 2 };
      const D = 1;
      const E = 9;
      union u switch (e k) {
      case A: void;
      case C: void;
      case F: void;
      case 7: void;
      case E: void;
      case Q: void;
      };
    `),
    lines`
      test.x:7:6: "C" is not a value of enum e: remove this case, or add a member for it
      case C: void;
           ^
      test.x:2:10: declared here
      enum f { C = 3, F = 2 };
               ^

      test.x:9:6: 7 is not a value of enum e: remove this case, or add a member for it
      case 7: void;
           ^

      test.x:10:6: "E" is not a value of enum e: remove this case, or add a member for it
      case E: void;
           ^
      test.x:4:7: declared here
      const E = 9;
            ^

      test.x:11:6: "Q" is not defined
      case Q: void;
           ^
    `,
  );
});

test("RFC 4506 §6.4 (5): no label stands twice, whatever it is called", () => {
  assert.is(
    errorsOf(lines`
      enum e { A = 1, B = 2, C = 2 };
      const ONE = 1;
      union u switch (e k) { case A: void; case 1: void; case B: void; case C: void; };
      union v switch (int k) { case 1: case 0x1: void; case ONE: void; };
      union w switch (bool k) { case TRUE: void; case 1: void; };
    `),
    lines`
      test.x:3:43: there already is a case 1
      union u switch (e k) { case A: void; case 1: void; case B: void; case C: void; };
                                                ^
      test.x:3:29: first used here
      union u switch (e k) { case A: void; case 1: void; case B: void; case C: void; };
                                  ^

      test.x:3:71: there already is a case C (2)
      union u switch (e k) { case A: void; case 1: void; case B: void; case C: void; };
                                                                            ^
      test.x:3:57: first used here
      union u switch (e k) { case A: void; case 1: void; case B: void; case C: void; };
                                                              ^

      test.x:4:39: there already is a case 0x1 (1)
      union v switch (int k) { case 1: case 0x1: void; case ONE: void; };
                                            ^^^
      test.x:4:31: first used here
      union v switch (int k) { case 1: case 0x1: void; case ONE: void; };
                                    ^

      test.x:4:55: there already is a case ONE (1)
      union v switch (int k) { case 1: case 0x1: void; case ONE: void; };
                                                            ^^^
      test.x:4:31: first used here
      union v switch (int k) { case 1: case 0x1: void; case ONE: void; };
                                    ^

      test.x:5:49: there already is a case 1
      union w switch (bool k) { case TRUE: void; case 1: void; };
                                                      ^
      test.x:5:32: first used here
      union w switch (bool k) { case TRUE: void; case 1: void; };
                                     ^^^^
    `,
  );
});

test("RFC 4506 §4.4: the labels of a union on a bool are TRUE and FALSE", () => {
  assert.is(
    errorsOf(lines`
      union u switch (bool k) { case TRUE: void; case 2: void; };
    `),
    lines`
      test.x:1:49: a case of a bool must be TRUE or FALSE
      union u switch (bool k) { case TRUE: void; case 2: void; };
                                                      ^
    `,
  );
});

test("RFC 4506 §6.4 (5): labels are values of the discriminant's type", () => {
  assert.is(
    errorsOf(lines`
      union u switch (unsigned k) { case -1: void; case 4294967296: void; };
      union v switch (int k) { case 4294967296: void; case -2147483649: void; };
    `),
    lines`
      test.x:1:51: a case must be 0 to 4294967295, not 4294967296
      union u switch (unsigned k) { case -1: void; case 4294967296: void; };
                                                        ^^^^^^^^^^

      test.x:2:31: a case must be -2147483648 to 2147483647, not 4294967296
      union v switch (int k) { case 4294967296: void; case -2147483649: void; };
                                    ^^^^^^^^^^

      test.x:2:54: a case must be -2147483648 to 2147483647, not -2147483649
      union v switch (int k) { case 4294967296: void; case -2147483649: void; };
                                                           ^^^^^^^^^^^
    `,
  );
});

test("RFC 4506 §6.4 (5): a union switches on what comes down to an integer", () => {
  assert.is(
    errorsOf(lines`
      typedef quadruple big;
      struct s { int a; };
      union u switch (double k) { case 1: void; };
      union v switch (big k) { case 1: void; };
      union w switch (s k) { case 1: void; };
      union x switch (int k[2]) { case 1: void; };
      union y switch (string k<>) { case 1: void; };
      union z switch (int *k) { case 1: void; };
    `),
    lines`
      test.x:3:17: a union must switch on an int or hyper, unsigned or not, a bool or an enum
      union u switch (double k) { case 1: void; };
                      ^^^^^^^^

      test.x:4:17: a union must switch on an int or hyper, unsigned or not, a bool or an enum
      union v switch (big k) { case 1: void; };
                      ^^^^^

      test.x:5:17: a union must switch on an int or hyper, unsigned or not, a bool or an enum
      union w switch (s k) { case 1: void; };
                      ^^^

      test.x:6:17: a union must switch on an int or hyper, unsigned or not, a bool or an enum
      union x switch (int k[2]) { case 1: void; };
                      ^^^^^^^^

      test.x:7:17: a union must switch on an int or hyper, unsigned or not, a bool or an enum
      union y switch (string k<>) { case 1: void; };
                      ^^^^^^^^^^

      test.x:8:17: a union must switch on an int or hyper, unsigned or not, a bool or an enum
      union z switch (int *k) { case 1: void; };
                      ^^^^^^
    `,
  );
});

test("RFC 4506 §6.4: without the dialect of rpcgen, only what the RFC has can tell arms apart", () => {
  assert.is(
    errorsOf("union u switch (float k) { case 1: void; };", { strict: true }),
    lines`
      test.x:1:17: a union must switch on an int, unsigned int, bool or enum (RFC 4506 §6.4)
      union u switch (float k) { case 1: void; };
                      ^^^^^^^
    `,
  );
});

test("rpcgen: a case of an int with the bits of a negative number is that number", () => {
  const text = "const ALL = 0xFFFFFFFF;\nunion u switch (int k) { case ALL: int a; case 0x80000000: void; };";
  assert.match(codeOf(text), "{ readonly k: -1; readonly a: number } | { readonly k: -2147483648 }");
  assert.match(errorsOf(text.replace("0x80000000", "-1")), "there already is a case -1");
  assert.match(
    errorsOf(text.replace("0x80000000", "0x100000000")),
    "a case must be -2147483648 to 2147483647",
  );
  assert.match(errorsOf(text, { strict: true }), "a case must be an int (RFC 4506 §4.1): write -1");
});

test("rpcgen: a union may switch on a hyper, and its cases are hypers", () => {
  assert.is(
    errorsOf(lines`
      union u switch (hyper k) { case 0x8000000000000000: void; case 5000000000: void; case 5000000000: void; };
      union v switch (unsigned hyper k) { case -1: void; };
    `),
    lines`
      test.x:1:33: a case must be -9223372036854775808 to 9223372036854775807, not 9223372036854775808
      union u switch (hyper k) { case 0x8000000000000000: void; case 5000000000: void; case 5000000000: void; };
                                      ^^^^^^^^^^^^^^^^^^

      test.x:1:87: there already is a case 5000000000
      union u switch (hyper k) { case 0x8000000000000000: void; case 5000000000: void; case 5000000000: void; };
                                                                                            ^^^^^^^^^^
      test.x:1:64: first used here
      union u switch (hyper k) { case 0x8000000000000000: void; case 5000000000: void; case 5000000000: void; };
                                                                     ^^^^^^^^^^
    `,
  );
  assert.is(
    errorsOf("union u switch (hyper k) { case 1: void; };", { strict: true }),
    lines`
      test.x:1:17: a union must switch on an int, unsigned int, bool or enum (RFC 4506 §6.4)
      union u switch (hyper k) { case 1: void; };
                      ^^^^^^^
    `,
  );
});

test("rpcgen: with hypers as numbers, the cases of a hyper are numbers", () => {
  const text = "const A = 5;\nunion u switch (hyper k) { case A: int a; case -6: void; };";
  const code = codeOf(text, { hyper: "number" });
  assert.match(code, "{ readonly k: 5; readonly a: number } | { readonly k: -6 }");
  assert.match(code, "case 5:");
  assert.match(codeOf(text), "{ readonly k: 5n; readonly a: number } | { readonly k: -6n }");
});

test("a negative case of an unsigned discriminant wraps as in C, except in strict mode", () => {
  const union = (type: string, other: string): string =>
    `union u switch (${type} k) { case -1: void; case ${other}: void; };`;
  assert.is(errorsOf(union("unsigned", "1")), "");
  assert.match(errorsOf(union("unsigned", "0xffffffff")), "there already is a case");
  assert.match(errorsOf(union("unsigned hyper", "0xffffffffffffffff")), "there already is a case");
  assert.match(errorsOf(union("unsigned", "-2147483649")), "a case must be 0 to");
  assert.match(errorsOf(union("unsigned int", "1"), { strict: true }), "0 to 4294967295, not -1");
});

test.run();
