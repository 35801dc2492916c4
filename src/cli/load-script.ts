import { createRequire } from "node:module";
import { Script } from "node:vm";

/** V8 checks its own version, but releases of Node patch it without changing that. */
export function codeFile(script: string): string {
  return `${script}-${process.version}-${process.arch}.v8`;
}

/**
 * Runs the bundle that `tools/bundle.ts` has put beside a program, and returns its exports. The code that the
 * build has compiled saves a fifth of a start. Without it, or with another Node, V8 compiles as usual.
 *
 * @param shared  modules that are loaded already, by the names that the bundle asks for
 */
export function loadScript(
  programUrl: string,
  shared: Readonly<Record<string, unknown>>,
  name: string = "script",
): unknown {
  const require = createRequire(programUrl);
  // An import would load all of its parts, streams and promises too.
  const { readFileSync, statSync }: typeof import("node:fs") = require("node:fs");
  const source = new URL(`${name}.js`, programUrl);
  const code = new URL(codeFile(name), programUrl);
  // V8 compares only the length of the source, and could miss that it was edited.
  const isFresh = (statSync(code, { throwIfNoEntry: false })?.mtimeMs ?? -1) >= statSync(source).mtimeMs;
  const cachedData = isFresh ? readFileSync(code) : undefined;
  const script = new Script(readFileSync(source, "utf8"), { filename: source.href, cachedData });
  const module = { exports: {} };
  script.runInThisContext()(module, (id: string) => shared[id] ?? require(id), programUrl);
  return module.exports;
}
