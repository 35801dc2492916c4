/** What stock rpcgen takes besides the RFCs, and others take besides rpcgen. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { codeOf, constantsOf, errorsOf, lines, modelOf, partOf } from "./support.ts";

/** The types of the fields of `struct s { … };`, as TypeScript and as the method that reads them. */
function fieldsOf(text: string): string[] {
  const code = partOf(`struct s { ${text} };`, "export interface S");
  const types = [...code.matchAll(/readonly \w+: (.*);/g)].map(([, type]) => type);
  const methods = [...code.matchAll(/[ (]reader\.(\w+)\("/g)].map(([, method]) => method);
  return types.map((type, index) => `${type} ${methods[index]}`);
}

/** The members of the enums of a file, with their values. */
function membersOf(text: string): Record<string, number> {
  const enums = modelOf(text).definitions.filter((definition) => definition.kind === "enum");
  return Object.fromEntries(enums.flatMap(({ members }) => members.map(({ name, value }) => [name, value])));
}

test("rpcgen: a member without a value is one more than the one before it, the first is 0", () => {
  assert.equal(membersOf("enum e { A, B = 7, C, D = -3, E, F = 0x10, G, H = 010, I };"), {
    A: 0,
    B: 7,
    C: 8,
    D: -3,
    E: -2,
    F: 16,
    G: 17,
    H: 8,
    I: 9,
  });
});

test("rpcgen: the value of a member may be any constant or member, also one further down", () => {
  const text = "const N = 5; enum e { A = B, C, B = N, D = F }; enum f { E = C, F };";
  assert.equal(membersOf(text), { A: 5, C: 6, B: 5, D: 7, E: 6, F: 7 });
});

test("rpcgen: a member with the bits of a negative number, as an unsigned one, is that number", () => {
  const text = lines`
    const ALL = 0xffffffff;
    enum e { X = 0xffffffff, Y, Z = 2147483648, A = ALL };
    union u switch (e k) { case 0xffffffff: int a; case 2147483648: int b; case -1: int c; default: void; };
  `;
  assert.equal(membersOf("const ALL = 0xffffffff; enum e { X = 0xffffffff, Y, Z = 2147483648, A = ALL };"), {
    X: -1,
    Y: 0,
    Z: -(2 ** 31),
    A: -1,
  });
  const [report, ...others] = errorsOf(text).split("\n\n");
  assert.match(report!, "test.x:3:77: there already is a case -1");
  assert.equal(others, []);
  assert.match(
    errorsOf("enum e { X = 2147483647, Y };"),
    'the value of "Y" must be -2147483648 to 2147483647',
  );
});

test("others: a comma behind the last member, a member in each line of a comment", () => {
  assert.equal(membersOf("enum e { A, };\nenum f { B, // one\n C, // two\n};"), { A: 0, B: 0, C: 1 });
});

test("rpcgen: the value of a constant may be another one, a text, or a text by name", () => {
  const text = lines`
    const A = B;
    const B = 017;
    const C = "a \"b\" \\ \t\x41\101\'";
    const D = C;
    const E = F;
    enum e { F = 9 };
  `;
  const words = 'a "b" \\ \tAA\'';
  assert.equal(constantsOf(text), { A: 15n, B: 15n, C: words, D: words, E: 9n });
  assert.match(codeOf(text), "export const A = 0o17;");
  assert.match(codeOf(text), `export const C = 'a "b" \\\\ \\tAA\\'';`);
});

test("constants may be wider than 64 bits", () => {
  assert.equal(constantsOf("const A = 0xffffffffffffffffffff; const B = -99999999999999999999;"), {
    A: 0xffffffffffffffffffffn,
    B: -99999999999999999999n,
  });
});

test("a text that does not fit into a line has one of its own", () => {
  const text = "x".repeat(100);
  assert.is(codeOf(`const A = "${text}";`), `export const A =\n  "${text}";`);
});

test("rpcgen: names of C stand for the numbers that libtirpc encodes them as", () => {
  const signed = "char short long int8_t int16_t int32_t int32";
  const unsigned =
    "u_char u_short u_int u_long u_int8_t uint8_t u_int16_t uint16_t u_int32_t uint32_t uint32";
  const wide = "quad_t longlong_t longlong int64_t int64";
  const wideUnsigned = "u_quad_t u_longlong_t u_hyper u_int64_t uint64_t uint64 ulonglong";
  const all = (words: string): string =>
    words
      .split(" ")
      .map((word, index) => `${word} f${index};`)
      .join(" ");
  const are = (words: string, what: string): void => {
    assert.equal(
      fieldsOf(all(words)),
      words.split(" ").map(() => what),
    );
  };
  are(signed, "number int32");
  are(unsigned, "number uint32");
  are(wide, "bigint hyper");
  are(wideUnsigned, "bigint uhyper");
  are("bool_t", "boolean bool");
});

test("rpcgen: unsigned, short, long, char and hyper, alone and with an int behind", () => {
  const fields = (types: string): string[] =>
    fieldsOf(
      types
        .split(", ")
        .map((type, index) => `${type} f${index};`)
        .join(" "),
    );
  assert.equal(new Set(fields("short int, long int, long, short, char")), new Set(["number int32"]));
  const unsigned =
    "unsigned, unsigned int, unsigned long, unsigned long int, unsigned short, unsigned short int";
  assert.equal(new Set(fields(`${unsigned}, unsigned char`)), new Set(["number uint32"]));
  assert.equal(new Set(fields("hyper int, long long, long long int")), new Set(["bigint hyper"]));
  const wideUnsigned = "unsigned hyper int, unsigned long long, unsigned long long int";
  assert.equal(new Set(fields(wideUnsigned)), new Set(["bigint uhyper"]));
});

test("names of C are free: a file may declare them, and call fields by them", () => {
  assert.equal(fieldsOf("int long; hyper short; unsigned char;".replace("unsigned char", "bool char")), [
    "number int32",
    "bigint hyper",
    "boolean bool",
  ]);
  const text = "typedef hyper long; typedef opaque uint32_t[4]; struct s { long a; uint32_t b; };";
  const code = partOf(text, "export interface S");
  assert.match(code, "readonly a: Long;\n  readonly b: Uint32T;");
  assert.match(code, 'writer.hyper(value.a, "s.a");\n    writer.fixedOpaque(value.b, 4, "s.b");');
});

test("rpcgen: netobj, des_block and some lengths come from <rpc/rpc.h>; they are declared where they are used", () => {
  const text = "struct s { netobj a; des_block b; opaque c<MAXNETNAMELEN>; };";
  const code = codeOf(text);
  const declared = [...code.matchAll(/^export (?:type|const) (\w+)/gm)].map(([, name]) => name);
  assert.equal(declared, ["Netobj", "netobjCodec", "DesBlock", "desBlockCodec", "MAXNETNAMELEN", "sCodec"]);
  assert.match(code, "`typedef opaque netobj<1024>`");
  assert.match(code, "`typedef opaque des_block[8]`");
  assert.match(code, "export const MAXNETNAMELEN = 255;");
  assert.is(codeOf("const A = 1;"), "export const A = 1;");
  assert.match(codeOf("typedef int netobj; typedef netobj a;"), "`typedef int netobj`");
});

test("rpcgen: TRUE and FALSE are 1 and 0 where a number stands", () => {
  const text = "union u switch (int k) { case TRUE: int a; case FALSE: void; };";
  assert.match(partOf(text, "export type U ="), "{ readonly k: 1; readonly a: number } | { readonly k: 0 }");
  assert.equal(constantsOf("const YES = TRUE;"), { YES: 1n });
});

test("rpcgen: the code of a character is a number", () => {
  const text = "union u switch (char k) { case 'a': int a; case '\\0': case '\\'': void; };";
  const code = partOf(text, "export type U =");
  assert.match(code, "{ readonly k: 97; readonly a: number } | { readonly k: 0 | 39 }");
  assert.equal(membersOf("enum e { A = 'x' };"), { A: 120 });
});

test("rpcgen: struct, union and enum may stand before the name of a type, wherever one stands", () => {
  const text = lines`
    typedef struct node *list;
    struct node { enum kind k; struct node *next; union u v; };
    enum kind { A };
    union u switch (enum kind k) { case A: struct node *n; };
    program P { version V { struct node F(struct node) = 1; } = 1; } = 1;
  `;
  assert.is(errorsOf(text), "");
  assert.match(codeOf(text), "export const F: Procedure<Node, Node>");
});

test("C: a typedef of a struct to its own name is nothing new", () => {
  const text = "struct s { int a; };\ntypedef struct s s;\ntypedef enum e e;\nenum e { A };\ntypedef s t;";
  assert.equal(
    modelOf(text).definitions.map(({ name }) => name),
    ["s", "e", "t"],
  );
});

test("rpcgen: numbers of programs, versions and procedures by name, and empty parentheses", () => {
  const text = lines`
    const PROG = 0x20000001;
    enum procs { FIRST = 1, SECOND };
    program P { version V { void F() = FIRST; void G(void) = SECOND; } = SECOND; } = PROG;
  `;
  const code = codeOf(text);
  assert.match(code, "export const P = 0x20000001;\nexport const V = 2;");
  assert.match(code, "proc: 1,\n  args: voidCodec,");
  assert.match(code, "proc: 2,\n  args: voidCodec,");
});

test("rpcgen: strings and pointers as arguments and results have codecs of their own, and are called what they are", () => {
  const text = "program P { version V { string F(string) = 1; int G(int *, string<9>) = 2; } = 1; } = 1;";
  const code = codeOf(text);
  for (const declaration of ["string F_arg<>", "string F_result<>", "int *G_arg", "string G_arg_<9>"]) {
    assert.match(code, `/** \`typedef ${declaration}\` */`);
  }
  assert.match(code, "export const F: Procedure<string, string>");
  assert.match(code, "f(args: string, options?: CallOptions): Promise<string> {");
  assert.match(code, "g(arg1: number | null, arg2: string, options?: CallOptions): Promise<number> {");
});

test("rpcgen -N: arguments may have names, and then parameters have them, too", () => {
  const text = lines`
    const F = 1;
    struct pair { int a; };
    program P {
        version V {
            int ADD(int left, int right) = 1;
            void ONE(struct pair *the_pair) = 2;
            void ODD(int default, int options, int context, int ODD, int) = 3;
        } = 1;
    } = 1;
  `.replace("int default", "int class");
  const code = codeOf(text);
  assert.match(code, "add(left: number, right: number, options?: CallOptions): Promise<number> {");
  assert.match(code, "return this.#caller.call(ADD, { left, right }, options);");
  assert.match(
    code,
    `dispatch(ADD, "add", (args, context) => handlers.add!(args.left, args.right, context)),`,
  );
  assert.match(code, "one(thePair: Pair, options?: CallOptions): Promise<void> {");
  assert.match(code, "return this.#caller.call(ONE, thePair, options);");
  assert.match(code, `dispatch(ONE, "one", (args, context) => handlers.one!(args, context)),`);
  // What stock rpcgen makes of it sends the struct itself.
  assert.match(code, "ONE: Procedure<Pair, void>");
  assert.match(code, "readonly class_: number;\n  readonly options_: number;\n  readonly context_: number;");
  assert.match(code, "readonly odd: number;\n  readonly arg5: number;");
  assert.match(code, 'writer.int32(value.class_, "ODD.class");');
});

test("others: comments behind // reach to the end of the line, and may hold what would end others", () => {
  const text = "/// One. */\n//\n// ----\nconst A = 1; // Two. /*\nconst B = 2;";
  assert.is(codeOf(text), "/**\n * One. *\\/\n *\n * Two. /*\n */\nexport const A = 1;\nexport const B = 2;");
  const docs = "// One */ more.\n// Two.\nconst A = 1;";
  assert.is(codeOf(docs), "/**\n * One *\\/ more.\n * Two.\n */\nexport const A = 1;");
});

test("others: names in a namespace are its own, and are found from inside out", () => {
  const text = lines`
    const N = 1;
    namespace a {
        const N = 2;
        typedef int x<N>;
        namespace b {
            typedef int y<N>;
            typedef int z<::N>;
            typedef int v<a::N>;
        }
        const M = b::N_;
        namespace b { const N_ = 4; };
    }
    typedef int w<N>;
    typedef a::b::y u;
    namespace a::b { typedef y t; }
  `;
  assert.is(errorsOf(text), "");
  const bounds = modelOf(text).definitions.flatMap((definition) =>
    definition.kind === "typedef" && definition.target.kind === "variable array"
      ? [`${definition.name} ${definition.target.bound?.value}`]
      : [],
  );
  assert.equal(bounds, ["x 2", "y 2", "z 1", "v 2", "w 1"]);
  assert.match(codeOf(text), "export const N = 1;\nexport const N_ = 2;");
});

test("others: a member by the name of its enum; a label is one of the enum that the union switches on", () => {
  const text = lines`
    enum color { RED, GREEN };
    namespace n {
        enum color { RED = 5, BLUE };
        union u switch (::color c) { case RED: int a; case ::color::GREEN: void; };
        union v switch (color c) { case color::RED: int a; case n::color::BLUE: void; };
    }
  `;
  const labels = modelOf(text).definitions.flatMap((definition) =>
    definition.kind === "union" ? definition.arms.flatMap((arm) => arm.labels.map(({ value }) => value)) : [],
  );
  assert.equal(labels, [0, 1, 5, 6]);
});

test("several programs and versions in one file, some of them with the same names of procedures", () => {
  const text = lines`
    program P {
        version P1 { void F(void) = 1; } = 1;
        version P2 { void F(void) = 1; void G(void) = 2; } = 2;
    } = 1;
    program Q { version Q1 { void F(void) = 1; } = 1; } = 2;
  `;
  const constants = [...codeOf(text).matchAll(/export const (\w+): Procedure/g)].map(([, name]) => name);
  assert.equal(constants, ["F_1", "F_2", "G", "F_1_"]);
});

test("the pragmas of Linux's xdrgen are passed over", () => {
  const text = "enum state { FINE = 0 };";
  assert.is(codeOf(`pragma header demo;\n${text}\npragma big_endian state;`), codeOf(text));
});

test.run();
