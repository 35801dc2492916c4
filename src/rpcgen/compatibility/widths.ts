import { contentsOf } from "../resolve/contents.ts";
import { depthFirst } from "../resolve/depth-first.ts";
import type { ArrayType, NamedType, Type } from "../resolve/model.ts";

/** Counts the parts that remain when all structs and fixed arrays in a type are split. */
export class Widths {
  private readonly known = new Map<Type, bigint>();

  constructor(types: readonly NamedType[]) {
    // Count the contents first, so that a long chain of types causes no deep recursion.
    for (const type of depthFirst(types, contentsOf)) this.known.set(type, this.of(type));
  }

  of(type: Type): bigint {
    const known = this.known.get(type);
    if (known !== undefined) return known;
    if (type.kind === "typedef") return this.of(type.target);
    if (partCount(type) === 0) return 1n;
    if (type.kind === "struct") return type.fields.reduce((sum, field) => sum + this.of(field.type), 0n);
    return BigInt(partCount(type)) * this.of((type as ArrayType).element);
  }
}

/** Returns the number of fields or elements into which a type can be split, or 0 if it cannot be split. */
export function partCount(type: Type): number {
  if (type.kind === "struct") return type.fields.length;
  return type.kind === "fixed array" ? type.bound!.value : 0;
}
