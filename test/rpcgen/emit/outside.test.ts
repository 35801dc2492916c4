/** Generated code in a project that is not this one: it imports the package by name, and may be stricter. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type CompileOptions, compile, Source } from "../../../src/rpcgen/index.ts";
import { ROOT, readGolden } from "../support.ts";
import { typeCheck } from "../type-check.ts";

const FILES = ["zoo.x", "order.x", "names.x", "comments.x", "rfc4506.x", "rfc5531.x", "dialect.x"];

const OPTIONS: Readonly<Record<string, CompileOptions>> = {
  all: {},
  types: { client: false, server: false, hyper: "number" },
  client: { server: false },
  server: { client: false },
};

function compileGolden(file: string, options: CompileOptions = {}): string {
  const readFile = (path: string): string =>
    readFileSync(join(ROOT, "test", "rpcgen", "golden", path), "utf8");
  return compile(new Source(readGolden(file), file), { readFile, ...options });
}

test("generated code type-checks by the name of the package, with every strict flag there is", () => {
  const modules = new Map<string, string>();
  for (const file of FILES) {
    for (const [name, options] of Object.entries(OPTIONS)) {
      modules.set(`${file}-${name}.ts`, compileGolden(file, options));
    }
  }
  const { checked, complaints, output } = typeCheck(modules);
  assert.equal(complaints, []);
  assert.is(checked, modules.size, output);
});

test("generated code says nothing that the compiler cannot check: no any, no casts, no non-null assertions", () => {
  for (const file of FILES) {
    const code = compileGolden(file)
      .replace(/\/\*\*.*?\*\//gs, "")
      .replace(/"[^"]*"/g, '""')
      // The dispatcher calls it only where the handler is there: the method's name beside it tells which.
      .replace(/=>\s+handlers\.\w+!\(/g, "=> handlers.method(");
    assert.not.match(code, /\bany\b|\bunknown\b|\bas (?!const\b)|[\w)\]]!(?!=)|@ts-/, file);
  }
});

test.run();
