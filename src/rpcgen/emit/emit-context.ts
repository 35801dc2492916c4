import type { ResolvedOptions } from "../options.ts";
import { EncodedSizes } from "../resolve/encoded-size.ts";
import { allTypes, type Bound, isInImportCycle, type Model } from "../resolve/model.ts";
import { Recursion } from "../resolve/recursion.ts";
import { Imports } from "./imports.ts";
import { Names, type ROW, type WRITABLE } from "./names.ts";

/** The state that all emitters of one generated file share. */
export class EmitContext {
  readonly names: Names;
  readonly imports: Imports = new Imports();
  readonly recursion: Recursion;
  readonly sizes: EncodedSizes;
  readonly options: ResolvedOptions;
  /** The helpers that some code uses, which the file must then declare. */
  readonly helpers: Set<typeof WRITABLE | typeof ROW> = new Set();

  /** Whether the generated module is part of an import cycle. */
  readonly isInImportCycle: boolean;

  constructor(model: Model, options: ResolvedOptions, known: Map<Model, Names>) {
    this.isInImportCycle = isInImportCycle(model);
    this.names = new Names(model, { known, methodPrefixes: options.methodPrefixes });
    this.sizes = new EncodedSizes(allTypes(model));
    this.recursion = new Recursion(model);
    this.options = options;
  }

  /** Returns the expression for a length limit. It uses a constant's name if the `.x` file does. */
  bound(bound: Bound | undefined): string {
    if (bound === undefined) return this.imports.xdr("UNBOUNDED");
    return bound.constant === undefined ? String(bound.value) : this.names.reference(bound.constant);
  }
}
