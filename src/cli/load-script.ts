import { createRequire } from "node:module";
import { Script } from "node:vm";

/** V8 checks its own version, but releases of Node patch it without changing that. */
export const CODE_FILE: string = `script-${process.version}-${process.arch}.v8`;

/**
 * Runs the bundle that `tools/bundle.ts` has put beside a program, and returns its exports. The code that the
 * build has compiled saves a fifth of a start. Without it, or with another Node, V8 compiles as usual.
 *
 * @param shared  modules that are loaded already, by the names that the bundle asks for
 */
export function loadScript(programUrl: string, shared: Readonly<Record<string, unknown>>): unknown {
  const require = createRequire(programUrl);
  // An import would load all of its parts, streams and promises too.
  const { readFileSync, statSync }: typeof import("node:fs") = require("node:fs");
  const source = new URL("script.js", programUrl);
  const code = new URL(CODE_FILE, programUrl);
  // V8 compares only the length of the source, and could miss that it was edited.
  const isFresh = (statSync(code, { throwIfNoEntry: false })?.mtimeMs ?? -1) >= statSync(source).mtimeMs;
  const cachedData = isFresh ? readFileSync(code) : undefined;
  const script = new Script(readFileSync(source, "utf8"), { filename: source.href, cachedData });
  const module = { exports: {} };
  script.runInThisContext()(module, (name: string) => shared[name] ?? require(name), programUrl);
  return module.exports;
}
