import type { Identifier } from "../syntax/ast.ts";
import { contentsOf } from "./contents.ts";
import { depthFirst } from "./depth-first.ts";
import { EncodedSizes } from "./encoded-size.ts";
import type { NamedType } from "./model.ts";
import type { Scope } from "./scope.ts";

/** The most types that the error about a self-containing type lists, in addition to that type itself. */
const NAMES_MAX = 20;

/**
 * Reports the types that always contain themselves, and so have infinite size: recursion needs a `*`, a
 * `<>` or another arm of a union to stop at (RFC 4506 §4.19).
 *
 * @param places  the named types of the file, with where each is declared
 */
export function reportInfinite(places: ReadonlyMap<NamedType, Identifier>, scope: Scope): void {
  const sizes = new EncodedSizes([...places.keys()]);
  const isInfinite = (type: NamedType): boolean => sizes.bytesMin(type) === Number.POSITIVE_INFINITY;
  const infinite = [...places.keys()].filter(isInfinite);
  const next = (type: NamedType): NamedType[] => contentsOf(type).filter(isInfinite);
  // Report only cycles. A type outside any cycle can also have the size Infinity, but only through numeric overflow.
  depthFirst(infinite, next, (path, at) => {
    const type = path[at]!;
    const place = places.get(type);
    // Skip a type from another file, because it is reported when that file is checked.
    if (place === undefined) return;
    scope.report.mistake(
      `"${type.name}" contains itself and would have infinite size: ${circle(path, at)}`,
      place.span,
    );
  });
}

/** Formats a cycle of types for an error, as `a, b, c, a`. */
function circle(path: readonly NamedType[], at: number): string {
  const names = path.slice(at, at + 1 + NAMES_MAX).map((type) => type.name);
  const left = path.length - at - names.length;
  if (left > 0) names.push(`… (${left} more)`);
  return [...names, path[at]!.name].join(", ");
}
