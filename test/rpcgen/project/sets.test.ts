/** Files that are compiled together: where names are looked for that a file does not have. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type CompileOptions, compileModules, RpcgenError, Source } from "../../../src/rpcgen/index.ts";
import { compileFiles, lines } from "../support.ts";

/** What each file imports from the others, or what is wrong with it. */
function importsOf(
  files: Readonly<Record<string, string>>,
  options: CompileOptions = {},
): Record<string, string> {
  const sources = Object.entries(files).map(([name, text]) => new Source(text, name));
  const results = compileModules(sources, { ...compileFiles(files), ...options });
  return Object.fromEntries(
    results.map((result, index) => {
      const { name } = sources[index]!;
      if (result instanceof RpcgenError) return [name, result.message];
      const declarations = result.code.match(/^import [^;]* from "\.[^;]*;/gm) ?? [];
      return [name, declarations.map((line) => line.replace(/import |\s+/g, " ").trim()).join(" ")];
    }),
  );
}

test("a name that a file lacks comes from the one that defines it, in whatever order they are", () => {
  const files = { "a.x": "typedef opaque a<4>;", "b.x": "struct b { a x; };", "c.x": "struct c { b x; };" };
  const expected = {
    "a.x": "",
    "b.x": 'type { A } from "./a.ts";',
    "c.x": '{ type B, bCodec } from "./b.ts";',
  };
  assert.equal(importsOf(files), expected);
  assert.equal(importsOf(Object.fromEntries(Object.entries(files).reverse())), expected);
  const named = { "a.x": "./a.ts", "b.x": "./b.ts", "c.x": "./c.ts" };
  assert.equal(importsOf(files, { imports: named }), expected);
  assert.match(importsOf(files, { imports: { "*.x": "../gen/*.js" } })["c.x"]!, '"../gen/b.js"');
});

test("without a word of an import, an included file still is a part of the one that includes it", () => {
  const files = { "a.x": "typedef opaque a<4>;", "b.x": '#include "a.x"\nstruct b { a x; };' };
  assert.is(importsOf(files)["b.x"], "");
  assert.is(importsOf(files, { imports: { "*.x": "./*.ts" } })["b.x"], 'type { A } from "./a.ts";');
});

test("a header that is included without a % and is not there is the file that it would be made of", () => {
  const files = { "a.x": "typedef opaque a<4>;", "b.x": '#include "a.h"\nstruct b { a x; };' };
  assert.is(importsOf(files)["b.x"], "");
  assert.is(importsOf(files, { imports: { "*.x": "./*.ts" } })["b.x"], 'type { A } from "./a.ts";');
});

test("the headers that a file includes into C say which of two files is meant, also through others", () => {
  const two = { "one.x": "struct s { int a; };", "two.x": "struct s { hyper a; };" };
  const user = '%#include "gen/via.h"\ntypedef s t;';
  const files = { ...two, "via.x": '%#include "two.h"', "user.x": user };
  assert.is(importsOf(files)["user.x"], '{ type S, sCodec } from "./two.ts";');
  assert.is(
    importsOf({ ...two, "user.x": "typedef s t;" })["user.x"],
    lines`
      user.x:1:9: "s" is not defined
      typedef s t;
              ^
      one.x:1:8: it is defined here and in two.x: choose one with --import one.x=MODULE
      struct s { int a; };
             ^
    `,
  );
  const files2 = { ...two, "user.x": "typedef s t;" };
  assert.match(importsOf(files2, { imports: { "one.x": "./one.ts" } })["user.x"]!, '"./one.ts"');
});

test("a pattern takes files by their headers that are there and not compiled along", () => {
  const others = { "lib/types.x": "typedef hyper id; const MAX = 7;" };
  const text = '%#include "lib/types.h"\nstruct s { id a<MAX>; };';
  const options = { readFile: (path: string) => ({ ...others })[path], imports: { "*.x": "./*.ts" } };
  assert.is(importsOf({ "s.x": text }, options)["s.x"], '{ type Id, MAX } from "./types.ts";');
  const [result] = compileModules([new Source(text, "s.x")], { ...options, imports: {} });
  assert.ok(result instanceof RpcgenError);
  assert.equal([...result.flags], ["--import types.x=./types.ts"]);
});

test("only what a file needs must be without errors", () => {
  const files = {
    "bad.x": "struct bad { nope a; };",
    "good.x": "struct good { int a; };",
    "user.x": "typedef good b;",
  };
  const found = importsOf(files);
  assert.match(found["bad.x"]!, '"nope" is not defined');
  assert.is(found["user.x"], '{ type Good, goodCodec } from "./good.ts";');
  const broken = importsOf({ "broken.x": "struct t { int };", "user.x": "typedef t u;" });
  assert.match(broken["user.x"]!, /^broken\.x:1:16: expected the name of a field/);
});

test("members of enums may have one name; alone it means none of them, but in a union on its enum", () => {
  const text = lines`
    enum a { OK = 0, NO = 1 };
    enum b { OK = 5 };
    union u switch (b s) { case OK: int v<a::NO>; };
    typedef int c<b::OK>;
  `;
  assert.equal(importsOf({ "t.x": text }), { "t.x": "" });
  assert.match(
    importsOf({ "t.x": `${text}\ntypedef int d<OK>;` })["t.x"]!,
    't.x:5:15: "OK" is a member of several enums: write a::OK or b::OK',
  );
  assert.match(importsOf({ "t.x": text }, { strict: true })["t.x"]!, 't.x:2:10: "OK" is already declared');
});

test("each file's undefined names are told at once, and of one that two files define, which to import", () => {
  const texts = ["struct a { c_type x; }; const N = 1;", "const N = 2;", "struct c { other y[N]; };"];
  const results = compileModules(texts.map((text, at) => new Source(text, `${"abc"[at]}.x`)));
  assert.equal([...(results[2] as RpcgenError).flags].sort(), ["--import a.x=./a.ts", "-D other=TYPE"]);
});

test.run();
