import { inOrder } from "./import-order.ts";
import { object, type Printable } from "./printable.ts";

/** A name that another module exports. */
interface Import {
  readonly specifier: string;
  readonly exported: string;
  readonly local: string;
}

/** The names that come from other generated modules, and which of them the code has used. */
export class ModuleImports {
  private readonly imports = new Map<string, Import>();
  /** Maps each used local name to true if it was used as a value, or to false if only as a type. */
  private readonly used = new Map<string, boolean>();

  add(specifier: string, exported: string, local: string): void {
    this.imports.set(local, { specifier, exported, local });
  }

  /** Call whenever `local` is emitted, whether or not it is an imported name. */
  use(local: string, as: "type" | "value"): void {
    if (this.imports.has(local)) this.used.set(local, as === "value" || this.used.get(local) === true);
  }

  /** Returns the import declarations. Call this after all other code has been generated. */
  printable(): Printable[] {
    const modules = new Map<string, Import[]>();
    for (const local of this.used.keys()) {
      const found = this.imports.get(local)!;
      modules.set(found.specifier, [...(modules.get(found.specifier) ?? []), found]);
    }
    return [...modules]
      .sort(([one], [other]) => inOrder(one, other))
      .map((entry) => this.declaration(...entry));
  }

  private declaration(specifier: string, imports: readonly Import[]): Printable {
    const isForTypes = imports.every(({ local }) => this.used.get(local) === false);
    const names = [...imports]
      .sort((one, other) => inOrder(one.exported, other.exported))
      .map(({ exported, local }) => {
        const kind = isForTypes || this.used.get(local) === true ? "" : "type ";
        return `${kind}${exported}${exported === local ? "" : ` as ${local}`}`;
      });
    return [isForTypes ? "import type " : "import ", object(names), ` from ${JSON.stringify(specifier)};`];
  }
}
