/** Uses everything that `sundial-kv/rpcgen` exports. */
import assert from "node:assert/strict";
import {
  type Compilation,
  type CompileOptions,
  compile,
  compileModule,
  type Diagnostic,
  formatDiagnostic,
  type Position,
  type RelatedPlace,
  RpcgenError,
  Source,
  type Span,
} from "sundial-kv/rpcgen";

export function useCompiler(): void {
  assert.match(compile("const KEY_MAX = 1024;"), /export const KEY_MAX = 1024;/);
  const options: CompileOptions = {
    hyper: "number",
    client: true,
    server: false,
    importXdr: "sundial-kv/xdr",
    importOncrpc: "sundial-kv/oncrpc",
    strict: false,
    defines: { SIZE: "4" },
    includeDirectories: ["include"],
    readFile: (path) => (path.endsWith("part.x") ? "typedef hyper big;" : undefined),
    imports: {},
  };
  const source = new Source('#include "part.x"\nstruct s { big a[SIZE]; };', "whole.x");
  const { code, importsUsed }: Compilation = compileModule(source, options);
  assert.match(code, /export interface S \{/);
  assert.equal(importsUsed.size, 0);
  assert.throws(
    () => compile(new Source("struct s { int a; };\nstruct s { int b; };", "twice.x")),
    isExplained,
  );
}

function isExplained(error: unknown): boolean {
  assert.ok(error instanceof RpcgenError);
  const diagnostic: Diagnostic | undefined = error.diagnostics[0];
  assert.ok(diagnostic);
  const span: Span = diagnostic.span;
  const place: Position = error.source.position(span.start);
  assert.deepEqual([place.file, place.line], ["twice.x", 2]);
  const related: RelatedPlace | undefined = diagnostic.related;
  assert.equal(related?.span.source.position(related.span.start).line, 1);
  assert.match(formatDiagnostic(diagnostic), /^twice\.x:2:\d+: /);
  return true;
}
