/** Macros with parameters, as the C preprocessor has them; test/system/interop/cpp.test.ts compares with that. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { codeOf, constantsOf, errorsOf, lines, partOf, wordsOf } from "../support.ts";

test("arguments take the place of parameters, in the text of a file and in #if", () => {
  const text = lines`
    #define LIST(type, name, max) type name<max>
    #define MAX(a, b) ((a) > (b) ? (a) : (b))
    struct s { LIST(int, a, 5); LIST(string, b,); opaque c[MAX(3, 1 + 4)]; };
    #if MAX(1, 2) == 2
    const IS_TWO = 1;
    #endif
  `;
  const code = partOf(text, "export interface S");
  assert.match(code, 'writer.arrayLength(value.a, 5, "s.a");');
  assert.match(code, 'writer.string(value.b, UNBOUNDED, "s.b");');
  assert.match(code, 'writer.fixedOpaque(value.c, 5, "s.c");');
  assert.equal(constantsOf(text), { IS_TWO: 1n });
});

test("an argument may hold commas in parentheses, go over lines, have comments, and be nothing", () => {
  assert.is(
    wordsOf("#define F(x, y) [x:y]\nF((a, b), /* , */ c\n  d) F(,) F /* no */\n (a, b)"),
    "[ ( a , b ) : c d ] [ : ] [ a : b ]",
  );
  assert.is(wordsOf("#define F() x\n#define G(a) <a>\nF() F( ) G()"), "x x < >");
});

test("without a parenthesis behind it such a macro is a name, and a parenthesis apart from it no parameters", () => {
  assert.is(wordsOf("#define F(x) x x\n#define G (x)\nF G; F"), "F ( x ) ; F");
});

test("a macro is a name in what it stands for, and is replaced again in what comes of an argument", () => {
  assert.is(wordsOf("#define F(x) F(x) x\nF(F(1))"), "F ( F ( 1 ) 1 ) F ( 1 ) 1");
  assert.is(wordsOf("#define F(x) x\n#define G F\n#define H G(F)\nG(a) H(b) F(F)(c)"), "a F ( b ) F ( c )");
});

test("C17 §6.10.3.5: example 3", () => {
  const text = lines`
    #define x 3
    #define f(a) f(x * (a))
    #undef x
    #define x 2
    #define g f
    #define z z[0]
    #define h g(~
    #define m(a) a(w)
    #define w 0,1
    #define t(a) a
    #define all(...) __VA_ARGS__
    all(f(y+1) + f(f(z)) % t(t(g)(0) + t)(1))
    all(g(x+(3,4)-w)) h 5) m
    (f) all(m(m))
  `;
  const expected =
    "f(2 * (y+1)) + f(2 * (f(2 * (z[0])))) % f(2 * (0)) + t(1)" +
    "f(2 * (2+(3,4)-0,1)) f(2 * (~5)) f(2 * (0,1)) m(0,1)";
  assert.is(wordsOf(text).replaceAll(" ", ""), expected.replaceAll(" ", ""));
});

test("#: an argument as a text, as it was written", () => {
  const text = lines`
    #define TEXT(x) #x
    #define VALUE(x) TEXT(x)
    #define ONE 1
    #define TWO 2
    const A = TEXT( ONE   TWO );
    const B = VALUE(ONE.TWO-3);
    const C = TEXT("a\n" '"');
    const D = TEXT();
  `;
  assert.equal(constantsOf(text), { A: "ONE TWO", B: "1.2-3", C: '"a\\n" \'"\'', D: "" });
});

test("##: two words are one, which may be a macro again; nothing adds nothing", () => {
  assert.is(
    wordsOf("#define J(a, b) a ## b\n#define AB yes\nJ(A, B) J(,x) J(x,) J(,) J(1, 2) J(J, J)(A, B)"),
    "yes x x 12 JJ ( A , B )",
  );
  assert.is(wordsOf("#define J a ## b ## 1\n#define K(x) x ## x x\n#define A B\nJ K(A)"), "ab1 AA B");
});

test("variadic: the last parameter takes all that is left, and ## before it the comma if none is", () => {
  assert.is(
    wordsOf("#define F(a, ...) a(__VA_ARGS__)\nF(x) F(x, 1) F(x, 1, y)"),
    "x ( ) x ( 1 ) x ( 1 , y )",
  );
  assert.is(
    wordsOf("#define F(a, rest...) <a, ## rest>\nF(x) F(x,) F(x, y, z)"),
    "< x > < x , > < x , y , z >",
  );
  assert.is(wordsOf("#define F(...) #__VA_ARGS__\nF() F(a,b , c)"), '"" "a,b , c"');
});

test("an error in an argument is told where the argument stands", () => {
  assert.is(
    errorsOf("#define FIELD(type, name) type name;\nstruct s {\n  FIELD(int, a)\n  FIELD(nope, b)\n};"),
    lines`
      test.x:4:9: "nope" is not defined
        FIELD(nope, b)
              ^^^^
      test.x:1:9: "FIELD" is defined here
      #define FIELD(type, name) type name;
              ^^^^^
    `,
  );
});

test("the number of arguments is that of the parameters", () => {
  assert.is(
    errorsOf(lines`
      #define NONE() 1
      #define TWO(a, b) a
      #define MORE(a, ...) a
      #define REST(a, b, ...) a
      const A = NONE(1);
      const B = TWO(1);
      const C = TWO(1, 2, (3, 4));
      const D = REST(1);
      #if MORE() || TWO()
      #endif
    `),
    lines`
      test.x:5:11: "NONE" takes no arguments, not 1
      const A = NONE(1);
                ^^^^
      test.x:1:9: "NONE" is defined here
      #define NONE() 1
              ^^^^

      test.x:6:11: "TWO" takes 2 arguments, not 1
      const B = TWO(1);
                ^^^
      test.x:2:9: "TWO" is defined here
      #define TWO(a, b) a
              ^^^

      test.x:7:11: "TWO" takes 2 arguments, not 3
      const C = TWO(1, 2, (3, 4));
                ^^^
      test.x:2:9: "TWO" is defined here
      #define TWO(a, b) a
              ^^^

      test.x:8:11: "REST" takes 2 arguments or more, not 1
      const D = REST(1);
                ^^^^
      test.x:4:9: "REST" is defined here
      #define REST(a, b, ...) a
              ^^^^

      test.x:9:15: "TWO" takes 2 arguments, not 1
      #if MORE() || TWO()
                    ^^^
      test.x:2:9: "TWO" is defined here
      #define TWO(a, b) a
              ^^^
    `,
  );
});

test("arguments end before the next line for the preprocessor, and words fit together", () => {
  assert.is(
    errorsOf("#define F(x) x\n#define J(a, b) a ## b\nconst A = J(<, x);\nF(const B = 1;\n#undef F\n"),
    lines`
      test.x:3:11: "##" cannot form a single token from "<" and "x"
      const A = J(<, x);
                ^
      test.x:2:9: "J" is defined here
      #define J(a, b) a ## b
              ^

      test.x:4:1: the arguments of "F" have no closing parenthesis
      F(const B = 1;
      ^
      test.x:1:9: "F" is defined here
      #define F(x) x
              ^
    `,
  );
});

test("#define: parameters are names, each once; # and ## have something beside them", () => {
  assert.is(
    errorsOf(lines`
      #define A(x
      #define B(1) x
      #define C(x, x) x
      #define D(x y) x
      #define E(x,) x
      #define F(..., x) x
      #define G(x) #y
      #define H(x) ## x
      #define I x ##
    `),
    lines`
      test.x:1:10: the parameters of "A" have no closing parenthesis
      #define A(x
               ^

      test.x:2:11: expected the name of another parameter
      #define B(1) x
                ^

      test.x:3:14: expected the name of another parameter
      #define C(x, x) x
                   ^

      test.x:4:13: expected "," and another parameter, or ")"
      #define D(x y) x
                  ^

      test.x:5:12: expected "," and another parameter, or ")"
      #define E(x,) x
                 ^

      test.x:6:14: expected "," and another parameter, or ")"
      #define F(..., x) x
                   ^

      test.x:7:14: "#" must be followed by a parameter
      #define G(x) #y
                   ^

      test.x:8:14: "##" needs a token on each side
      #define H(x) ## x
                   ^^

      test.x:9:13: "##" needs a token on each side
      #define I x ##
                  ^^
    `,
  );
});

test("macros that make more and more of their arguments come to an end", () => {
  const tooMuch = (text: string): void =>
    assert.match(errorsOf(text), "macro expansion exceeds its size limit here");
  const nested = (count: number): string => `${"F(".repeat(count)}x${")".repeat(count)}`;
  tooMuch(`#define F(x) x x\n${nested(100)}`);
  tooMuch(`#define F(x) x\n${nested(100_000)}`);
  const doubled = Array.from({ length: 60 }, (_, n) => `#define T${n}(x) T${n + 1}(x ## x)`).join("\n");
  tooMuch(`${doubled}\nT0(ab)`);
  assert.is(codeOf(`#define F(x) x\nconst A = ${nested(150).replace("x", "1")};`), "export const A = 1;");
});

test("a call that begins inside an argument cannot end outside it", () => {
  const macros = "#define F(x) x\n#define OPEN F(\n#define SAME(x) x\n";
  assert.match(
    errorsOf(`${macros}const A = SAME(OPEN 1) );`),
    'the arguments of "F" have no closing parenthesis',
  );
});

test.run();
