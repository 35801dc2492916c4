/**
 * The compiler from ONC RPC's `.x` files to TypeScript, Python and Go, as a library.
 * A file passes through preprocess/, parse/ and resolve/, and then emit/ (TypeScript) or targets/ (Python and Go).
 * Start reading at `compileModules` in project/compile.ts.
 *
 *     compile(new Source(readFileSync("idl/kv.x", "utf8"), "idl/kv.x"))
 *     compile("const KEY_MAX = 1024;")
 */

import "../base/require-node.ts";

export { type Diagnostic, formatDiagnostic, type RelatedPlace, RpcgenError } from "./errors.ts";
export type { CompileOptions } from "./options.ts";
export { type Compilation, compile, compileModule, compileModules } from "./project/compile.ts";
export { type Position, Source, type Span } from "./source.ts";
export { pythonModuleName } from "./targets/module-paths.ts";
