import { CodeCache } from "./code-cache.ts";
import { filenameOf, findPart, partAt, type ScriptPart, splitParts } from "./script-parts.ts";

// An `import` of Node's modules would also load their lazy exports, which slows the start.
const { readFileSync } = process.getBuiltinModule("node:fs");
const { fileURLToPath } = process.getBuiltinModule("node:url");
const { Script } = process.getBuiltinModule("node:vm");

/**
 * Runs the bundle that `tools/bundle.ts` has put beside a program, and returns its exports. The whole bundle is read at
 * once, so an upgrade cannot affect a running program, but each part is compiled only when it is required.
 * @param shared  modules that are already loaded, by the names under which the bundle requires them
 */
export function loadScript(programUrl: string, shared: Readonly<Record<string, unknown>> = {}): unknown {
  const url = new URL("script.js", programUrl);
  const path = fileURLToPath(url);
  const bundle = readFileSync(path);
  const cache = new CodeCache(path);
  const modules = new Map<string, { exports: unknown }>();

  function run(part: ScriptPart, cachedData: Buffer | undefined): { exports: unknown } {
    const module = { exports: {} };
    modules.set(part.name, module);
    const script = new Script(part.source.toString(), { filename: filenameOf(url.href, part), cachedData });
    script.runInThisContext()(module, requireInBundle, programUrl);
    return module;
  }

  function requireInBundle(id: string): unknown {
    if (!id.startsWith("./")) return shared[id] ?? requireOutside(id, programUrl);
    const loaded = modules.get(id);
    if (loaded !== undefined) return loaded.exports;
    const part = findPart(bundle, id);
    if (part === undefined) throw new Error(`${path} has no part ${id}; install the program again`);
    return run(part, cache.read(part)).exports;
  }

  const program = partAt(bundle, 0);
  const code = cache.read(program);
  if (code === undefined && cache.isWritableAtRunTime) {
    try {
      cache.write(splitParts(bundle), url.href);
    } catch {
      // The installation may be read-only. The program runs without a cache.
    }
  }
  return run(program, code).exports;
}

function requireOutside(id: string, programUrl: string): unknown {
  return (
    process.getBuiltinModule(id) ?? process.getBuiltinModule("node:module").createRequire(programUrl)(id)
  );
}
