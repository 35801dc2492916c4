import { createRequire } from "node:module";
import { join } from "node:path";
import { buildSync } from "esbuild";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvError, KvLostError } from "../../src/kv/index.ts";
import { ROOT } from "../support/child-programs.ts";

const LIBRARIES = ["kv", "xdr", "oncrpc", "gssapi", "rpcgen", "json", "rpcbind", "nfs", "embedded"];

type ErrorClass = new () => Error;

function bundleLibraries(): string {
  const contents = LIBRARIES.map((name) => `export * as ${name} from "./src/${name}/index.ts";`).join("\n");
  const { outputFiles } = buildSync({
    stdin: { contents, resolveDir: ROOT },
    bundle: true,
    minify: true,
    platform: "node",
    packages: "external",
    define: { "import.meta": JSON.stringify({ url: import.meta.url }) },
    write: false,
  });
  return outputFiles[0]!.text;
}

/** Loads a new copy of the bundle, and returns the error classes that it exports. */
function errorClassesOf(bundle: string): Map<string, ErrorClass> {
  const module: { exports: Record<string, Record<string, ErrorClass>> } = { exports: {} };
  new Function("module", "require", bundle)(module, createRequire(join(ROOT, "package.json")));
  const exported = Object.values(module.exports).flatMap((library) => Object.entries(library));
  return new Map(exported.filter(([, value]) => value.prototype instanceof Error));
}

test("instanceof gives the same result for every exported error class and its copy in another bundle", () => {
  const bundle = bundleLibraries();
  const ours = errorClassesOf(bundle);
  const theirs = errorClassesOf(bundle);
  assert.ok(ours.size >= 31, `only ${ours.size} error classes were found`);
  for (const [thrownName, thrown] of ours) {
    const error: object = Object.create(thrown.prototype);
    for (const [name, own] of ours) {
      const expected = Object.prototype.isPrototypeOf.call(own.prototype, error);
      assert.is(error instanceof theirs.get(name)!, expected, `${thrownName} instanceof ${name}`);
    }
  }
});

test("an application's subclass accepts only its own errors", () => {
  class JobLostError extends KvLostError {}
  assert.ok(new JobLostError("lost") instanceof JobLostError);
  assert.ok(new JobLostError("lost") instanceof KvError);
  assert.not(new KvLostError("lost") instanceof JobLostError);
});

test("values that only resemble an error are no instances", () => {
  const copy = { ...new KvLostError("lost") };
  for (const value of [undefined, null, "GONE", Object.create(null), copy, KvLostError.prototype])
    assert.not(value instanceof KvLostError);
});

test.run();
