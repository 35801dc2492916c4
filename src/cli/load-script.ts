import { createRequire } from "node:module";
import { Script } from "node:vm";

/**
 * Returns the file name of a script's V8 code cache. It includes Node's version, because Node releases patch V8 without
 * changing the version that V8 itself checks.
 */
export function codeFile(script: string): string {
  return `${script}-${process.version}-${process.arch}.v8`;
}

/**
 * Runs the bundle that `tools/bundle.ts` has put beside a program, and returns its exports. The build's V8 code cache
 * saves a fifth of the startup time. Without a cache for this Node version, V8 compiles as usual.
 * @param shared  modules that are already loaded, by the names under which the bundle requires them
 */
export function loadScript(
  programUrl: string,
  shared: Readonly<Record<string, unknown>>,
  name: string = "script",
): unknown {
  const require = createRequire(programUrl);
  // Load node:fs with `require`. An `import` would also load its streams and promises, which slows the start.
  const { readFileSync, statSync }: typeof import("node:fs") = require("node:fs");
  const source = new URL(`${name}.js`, programUrl);
  const code = new URL(codeFile(name), programUrl);
  // Ignore a code cache that is older than the source. V8 checks only the source's length, so it could miss an edit.
  const isFresh = (statSync(code, { throwIfNoEntry: false })?.mtimeMs ?? -1) >= statSync(source).mtimeMs;
  const cachedData = isFresh ? readFileSync(code) : undefined;
  const script = new Script(readFileSync(source, "utf8"), { filename: source.href, cachedData });
  const module = { exports: {} };
  script.runInThisContext()(module, (id: string) => shared[id] ?? require(id), programUrl);
  return module.exports;
}
