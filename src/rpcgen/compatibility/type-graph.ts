/**
 * The graph of corresponding types in two files. Each pair of types is compared once, so recursive types end, and a
 * difference is the same object on every path that leads to it.
 */
import type { NamedType } from "../resolve/model.ts";
import { compareTypes, isNamed } from "./compare-types.ts";
import {
  type Both,
  type Difference,
  type Findings,
  mapBoth,
  pathTo,
  type Slot,
  typeChange,
} from "./difference.ts";
import { Widths } from "./sequences.ts";

/** A pair of types, and the path by which a search first reached it. */
export interface Visit {
  readonly slots: Both<Slot>;
  readonly path: string;
  readonly differences: readonly Difference[];
}

interface Pair {
  readonly slots: Both<Slot>;
  /** The result of the comparison, once a search has reached this pair. */
  compared?: {
    readonly differences: readonly Difference[];
    readonly parts: readonly { readonly step: string; readonly pair: Pair }[];
  };
}

export class TypeGraph {
  private readonly widths: Widths;
  private readonly newNames: ReadonlySet<string>;
  private readonly ids = new Map<object, number>();
  private readonly pairs = new Map<string, Pair>();

  constructor(types: Both<readonly NamedType[]>) {
    this.widths = new Widths([...types.old, ...types.new]);
    this.newNames = new Set(types.new.map(({ name }) => name));
  }

  /** Visits all pairs that the roots contain, each once and by its shortest path. A root's name begins the path. */
  *search(roots: readonly Both<Slot>[]): Generator<Visit> {
    const paths = new Map(roots.map((root) => [this.pairOf(root), root.new.name]));
    for (const [pair, path] of paths) {
      pair.compared ??= this.linked(this.compare(pair.slots));
      yield { slots: pair.slots, path, differences: pair.compared.differences };
      for (const part of pair.compared.parts)
        if (!paths.has(part.pair)) paths.set(part.pair, pathTo(path, part.step));
    }
  }

  private linked({ differences, parts }: Findings): NonNullable<Pair["compared"]> {
    return { differences, parts: parts.map((part) => ({ step: part.new.name, pair: this.pairOf(part) })) };
  }

  private pairOf(slots: Both<Slot>): Pair {
    const key = [slots.old.type, slots.old.span, slots.new.type, slots.new.span]
      .map((one) => this.idOf(one))
      .join();
    if (!this.pairs.has(key)) this.pairs.set(key, { slots });
    return this.pairs.get(key)!;
  }

  private idOf(object: object): number {
    if (!this.ids.has(object)) this.ids.set(object, this.ids.size);
    return this.ids.get(object)!;
  }

  private compare(slots: Both<Slot>): Findings {
    const { old, new: current } = mapBoth(slots, ({ type }) => type);
    const isAtUse =
      isNamed(old) && isNamed(current) && (slots.old.span !== old.span || slots.new.span !== current.span);
    if (isAtUse && old.kind === current.kind) {
      // Continue at the definitions, so that all uses share their differences. If the old name is gone, the type was
      // renamed, which is reported once for the file.
      const isReplaced = old.name !== current.name && this.newNames.has(old.name);
      const definitions = mapBoth({ old, new: current }, (type) => ({ name: "", type, span: type.span }));
      return { differences: isReplaced ? [typeChange("renamed", slots)] : [], parts: [definitions] };
    }
    if (old.kind !== "typedef" && current.kind !== "typedef") return compareTypes(slots, this.widths);
    const targets = mapBoth(slots, ({ type, span }) => ({
      name: "",
      type: type.kind === "typedef" ? type.target : type,
      span,
    }));
    return { differences: [], parts: [targets] };
  }
}
