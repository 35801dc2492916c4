/** The option `imports`: definitions that another module has. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type CompileOptions, compile, compileModule, Source } from "../../../src/rpcgen/index.ts";
import { compileFiles, errorsOf, lines } from "../support.ts";

const FILES = {
  "types.x": lines`
    #define TYPES_MAX 16
    const LIMIT = 3;
    enum kind { ONE, TWO };
    struct pair { int left; kind right; };
    typedef pair *maybe;
    union either switch (kind k) { case ONE: int one; case TWO: void; };
    typedef opaque name<TYPES_MAX>;
  `,
  "sub/more.x": '#include "../types.x"\nstruct more { pair p; };\n',
  "sub/types.x": "struct pair { hyper other; };\n",
};

/** The import declarations of the code that is not the runtime's, and the names that it declares. */
function importsOf(
  text: string,
  imports: Record<string, string>,
  options: CompileOptions = {},
): { imports: string[]; declares: string[] } {
  const code = compile(new Source(text, "test.x"), { ...compileFiles(FILES), imports, ...options });
  const declarations = code.match(/^import [^;]*;/gm) ?? [];
  return {
    imports: declarations
      .filter((line) => !line.includes("sundial-kv/"))
      .map((line) => line.replace(/\s+/g, " ")),
    declares: [...code.matchAll(/^export (?:type|interface|class|function|const) (\w+)/gm)].map(
      ([, name]) => name!,
    ),
  };
}

test("by default, the definitions of an included file become part of the code", () => {
  const { imports, declares } = importsOf('#include "types.x"\ntypedef pair a;', {});
  assert.equal(imports, []);
  assert.equal(
    declares.filter((name) => name === "Pair" || name === "A" || name === "LIMIT"),
    ["LIMIT", "Pair", "A"],
  );
});

test("with a file, those that are used are imported, and none are declared again", () => {
  const text = lines`
    #include "types.x"
    struct mine { pair a; maybe b; name c; either d; };
    typedef int few<LIMIT>;
    typedef int bounded<TYPES_MAX>;
  `;
  assert.equal(importsOf(text, { "types.x": "./types.ts" }), {
    imports: [
      'import { type Either, eitherCodec, LIMIT, type Maybe, maybeCodec, type Name, type Pair, pairCodec, TYPES_MAX, } from "./types.ts";',
    ],
    declares: ["Mine", "mineCodec", "Few", "fewCodec", "Bounded", "boundedCodec"],
  });
});

test("types are imported as types: enums as values only where their members are used", () => {
  const union = '#include "types.x"\nunion u switch (kind k) { case ONE: void; default: int a; };';
  assert.equal(importsOf(union, { "types.x": "./t.js" }).imports, [
    'import { Kind, kindCodec } from "./t.js";',
  ]);
  const field = '#include "types.x"\nstruct s { kind k; };';
  assert.equal(importsOf(field, { "types.x": "./t.js" }).imports, [
    'import { type Kind, kindCodec } from "./t.js";',
  ]);
  const bound = '#include "types.x"\ntypedef int a<LIMIT>;';
  assert.equal(importsOf(bound, { "types.x": "./t.js" }).imports, ['import { LIMIT } from "./t.js";']);
  assert.equal(importsOf('#include "types.x"', { "types.x": "./t.js" }).imports, []);
});

test("a file need not be included: it is where names are looked for that nothing else defines", () => {
  const text = "struct mine { pair a; };\nunion u switch (kind k) { case TWO: void; default: int b; };";
  assert.equal(importsOf(text, { "types.x": "./types.ts" }), {
    imports: ['import { Kind, kindCodec, type Pair, pairCodec } from "./types.ts";'],
    declares: ["Mine", "mineCodec", "U", "uCodec"],
  });
  const own = importsOf("struct pair { int a; };\ntypedef pair b;", { "types.x": "./types.ts" });
  assert.equal(own.imports, []);
});

test("a file that is not needed is not read, nor missed", () => {
  assert.equal(importsOf("typedef u_int a;\ntypedef a b;", {}).imports, []);
  assert.equal(importsOf("typedef int a;", { "none.x": "./none.ts" }).imports, []);
});

test("what was of use of the imports is told: patterns are not looked at", () => {
  const imports = {
    "types.x": "./t.ts",
    "more.x": "./m.ts",
    "main.x": "./main.ts",
    foo: "./f.ts",
    bar: "./b.ts",
  };
  const used = (text: string): string[] => {
    const source = new Source(text, "main.x");
    const options = { ...compileFiles(FILES), imports: { ...imports, "*.x": "./*.ts" } };
    return [...compileModule(source, options).importsUsed].sort();
  };
  assert.equal(used("const A = 1;"), ["main.x"]);
  assert.equal(used('#include "types.x"\ntypedef foo a;'), ["foo", "main.x", "types.x"]);
  assert.equal(used("typedef pair a;"), ["main.x", "types.x"]);
  assert.equal(used("struct bar { int a; };"), ["main.x"]);
});

test("a source may be a text alone", () => {
  const text = "const KEY_MAX = 1024;";
  assert.is(compile(text), compile(new Source(text)));
  assert.throws(() => compile("const A = ;"), /^input\.x:1:11: expected a number/);
});

test("a file is itself where it is compiled, whatever its module is called", () => {
  const source = new Source(FILES["types.x"], "types.x");
  const options = { ...compileFiles(FILES), imports: { "types.x": "./types.ts", "*.x": "./*.ts" } };
  assert.is(compile(source, options), compile(source));
});

test("what a file includes is in its module, unless it has its own", () => {
  const text = '#include "sub/more.x"\nstruct mine { more a; pair b; };';
  assert.equal(importsOf(text, { "more.x": "./more.ts" }).imports, [
    'import { type More, moreCodec, type Pair, pairCodec } from "./more.ts";',
  ]);
  assert.equal(importsOf(text, { "more.x": "./more.ts", "types.x": "./types.ts" }).imports, [
    'import { type More, moreCodec } from "./more.ts";',
    'import { type Pair, pairCodec } from "./types.ts";',
  ]);
  const both = `#include "sub/.././types.x"\n${text}`;
  assert.equal(importsOf(both, { "more.x": "./more.ts", "types.x": "./types.ts" }).imports.length, 2);
});

test("a pattern stands for all files that are included and fit; files that are named come first", () => {
  const text = '#include "sub/more.x"\nstruct mine { more a; pair b; };';
  const modules = (imports: Record<string, string>): string[] =>
    importsOf(text, imports).imports.map((line) => /from "(.*)"/.exec(line)?.[1] ?? "");
  assert.equal(modules({ "*.x": "../gen/*.ts" }), ["../gen/more.ts", "../gen/types.ts"]);
  assert.equal(modules({ "*.x": "./*.ts", "types.x": "pkg/types" }), ["./more.ts", "pkg/types"]);
  assert.equal(modules({ "mo*.x": "./mo-*.ts" }), ["./mo-re.ts"]);
  assert.equal(modules({ "sub/*.x": "./sub/*.js" }), ["./sub/more.js"]);
  assert.equal(modules({ "b/*.x": "./*.js", "more*re.x": "./*.js" }), []);
});

test("a path names a file by its end, in whole names", () => {
  const text = '#include "sub/types.x"\ntypedef pair a;';
  assert.is(importsOf(text, { "types.x": "./t.ts" }).imports.length, 1);
  assert.is(importsOf(text, { "sub/types.x": "./t.ts" }).imports.length, 1);
  assert.is(importsOf(text, { "pes.x": "./t.ts" }).imports.length, 0);
  assert.is(importsOf(text, { "b/types.x": "./t.ts" }).imports.length, 0);
});

test("a name of the file has its name, and what is imported by that name another one", () => {
  const text = '#include "types.x"\nstruct Pair { int mine; };\nstruct both { pair theirs; Pair own; };';
  const code = compile(new Source(text, "test.x"), {
    ...compileFiles(FILES),
    imports: { "types.x": "./t.ts" },
  });
  assert.match(code, 'import { type Pair as Pair_, pairCodec as pairCodec_ } from "./t.ts";');
  assert.match(code, "readonly theirs: Pair_;\n  readonly own: Pair;");
});

test("names are those that the module has, also where it had to change them", () => {
  const files = { "odd.x": "struct promise { int a; };\nstruct a_b { int a; };\nstruct aB { int a; };" };
  const text = '#include "odd.x"\nstruct s { promise a; a_b b; aB c; };';
  const code = compile(new Source(text, "test.x"), {
    ...compileFiles(files),
    imports: { "odd.x": "./odd.ts" },
  });
  assert.match(code, /import \{[^}]*type AB,[^}]*type AB_,[^}]*type Promise_,[^}]*\} from "\.\/odd\.ts";/s);
  const own = compile(new Source(files["odd.x"], "odd.x"));
  for (const name of ["AB", "AB_", "Promise_"]) assert.match(own, `export interface ${name} `);
});

test("types of which only the name is known: the module is believed", () => {
  const text = lines`
    struct s { foo_t a; foo_t *b; foo_t c<3>; foo_t d[2]; };
    typedef foo_t e;
    program P { version V { foo_t F(foo_t) = 1; e G(foo_t, int) = 2; } = 1; } = 1;
  `;
  const { imports, declares } = importsOf(text, { foo_t: "./foo.ts", bar_t: "./bar.ts" });
  assert.equal(imports, ['import { type FooT, fooTCodec } from "./foo.ts";']);
  assert.equal(declares.includes("FooT"), false);
  const code = compile(new Source(text, "test.x"), { imports: { foo_t: "./foo.ts" } });
  assert.match(code, "readonly b: FooT | null;\n  readonly c: readonly FooT[];");
  assert.match(code, 'reader.arrayLength(3, 0, "s.c")');
  assert.match(code, "args: fooTCodec,\n  result: fooTCodec,");
});

test("what is imported is not checked for what C calls so, and a declaration is what it says", () => {
  assert.equal(importsOf("typedef netobj a;", { netobj: "./n.ts" }).imports, [
    'import { type Netobj, netobjCodec } from "./n.ts";',
  ]);
  assert.equal(importsOf("typedef int netobj;\ntypedef netobj a;", { netobj: "./n.ts" }).imports, []);
});

test("a type of which only the name is known tells no union apart", () => {
  assert.is(
    errorsOf("union u switch (foo k) { case 1: void; };", { imports: { foo: "./foo.ts" } }),
    lines`
      test.x:1:17: the definition of "foo" must be known for a union: pass --import FILE.x=MODULE for the file that defines it
      union u switch (foo k) { case 1: void; };
                      ^^^^^
    `,
  );
});

test("a file that is not there is missed where a name is looked for in it, once", () => {
  const options = { ...compileFiles({}), includeDirectories: ["lib"], imports: { "none.x": "./none.ts" } };
  assert.is(
    errorsOf("typedef foo a;\ntypedef bar b;", options),
    lines`
      test.x:1:9: cannot find "none.x" to import from it: there is no none.x and no lib/none.x
      typedef foo a;
              ^^^

      test.x:1:9: "foo" is not defined
      typedef foo a;
              ^^^

      test.x:2:9: "bar" is not defined
      typedef bar b;
              ^^^
    `,
  );
});

test("errors in a file that is imported are told, in their place", () => {
  const files = compileFiles({ "bad.x": "const A = ;" });
  assert.is(
    errorsOf('const B = ;\n#include "bad.x"', { ...files, imports: { "bad.x": "./bad.ts" } }),
    lines`
      test.x:1:11: expected a number or the name of a constant, found ";"
      const B = ;
                ^

      bad.x:1:11: expected a number or the name of a constant, found ";"
      const A = ;
                ^
      test.x:2: included from here
    `,
  );
  assert.is(
    errorsOf("typedef foo b;", {
      ...compileFiles({ "bad.x": "typedef nope foo;" }),
      imports: { "bad.x": "./bad.ts" },
    }),
    lines`
      bad.x:1:9: "nope" is not defined
      typedef nope foo;
              ^^^^
    `,
  );
});

test("a name that an imported file has is not declared again by one that includes it", () => {
  const options = { ...compileFiles(FILES), imports: { "types.x": "./types.ts" } };
  assert.is(
    errorsOf('#include "types.x"\nconst LIMIT = 4;', options),
    lines`
      test.x:2:7: "LIMIT" is already declared
      const LIMIT = 4;
            ^^^^^
      types.x:2:7: first declared here
      const LIMIT = 3;
            ^^^^^
    `,
  );
});

test("files that are modules may include each other, and use what the other one has", () => {
  const files = compileFiles({
    "a.x": '#include "b.x"\nstruct a { b *x; };',
    "b.x": '#include "a.x"\nstruct b { a *x; };',
  });
  const text = '#include "a.x"\nstruct both { a one; b other; };';
  const code = compile(new Source(text, "test.x"), { ...files, imports: { "*.x": "./*.ts" } });
  assert.match(code, 'import { type A, aCodec } from "./a.ts";\nimport { type B, bCodec } from "./b.ts";');
});

test("imported constants, members and types are used for what they stand for", () => {
  const options = { ...compileFiles(FILES), imports: { "types.x": "./types.ts" } };
  assert.is(
    errorsOf(
      '#include "types.x"\ntypedef LIMIT a;\ntypedef int b<pair>;\ntypedef ONE c;\nstruct d { pair e<TWO>; };',
      options,
    ),
    lines`
      test.x:2:9: "LIMIT" is a constant, not a type
      typedef LIMIT a;
              ^^^^^
      types.x:2:7: declared here
      const LIMIT = 3;
            ^^^^^

      test.x:3:15: "pair" is a struct, not a constant
      typedef int b<pair>;
                    ^^^^

      test.x:4:9: "ONE" is a member of an enum, not a type
      typedef ONE c;
              ^^^
      types.x:3:13: declared here
      enum kind { ONE, TWO };
                  ^^^
    `,
  );
});

test("namespaces of an imported file are known", () => {
  const files = compileFiles({ "ns.x": "namespace n { struct s { int a; }; enum e { A }; }" });
  const options = { ...files, imports: { "ns.x": "./ns.ts" } };
  assert.is(errorsOf('#include "ns.x"\nnamespace n { typedef s t; }\ntypedef n::s u;', options), "");
  assert.is(errorsOf("typedef n::s u; union v switch (n::e k) { case n::e::A: void; };", options), "");
  assert.match(errorsOf("typedef n::nope u;", options), 'there is no "nope" in "n"');
});

test.run();
