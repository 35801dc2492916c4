/**
 * The graph of corresponding types in two files. Each pair of types is compared once, so recursive types end, and a
 * difference is the same object on every path that leads to it.
 */
import { compareTypes, isNamed } from "./compare-types.ts";
import {
  type Both,
  type Difference,
  describe,
  type Effect,
  type Findings,
  mapBoth,
  pathTo,
  type Slot,
  typeChange,
} from "./difference.ts";
import { type Interface, isDeclared } from "./interface.ts";
import { Widths } from "./widths.ts";

/** A pair of types, and the path by which a search first reached it. */
export interface Visit {
  readonly slots: Both<Slot>;
  readonly path: string;
  /** The names of the definitions whose text has the differences, and of the enum members that cause them. */
  readonly owners: readonly string[];
  readonly differences: readonly Difference[];
}

interface Pair {
  readonly slots: Both<Slot>;
  readonly owners: readonly string[];
  /** The enum members whose change has made these types meet. */
  readonly items: readonly string[];
  /** The result of the comparison, once it has been needed. */
  compared?: Outcome;
  /** The result that searches report. It differs only if one type has replaced another. */
  reported?: Outcome;
}

interface Outcome {
  readonly differences: readonly Difference[];
  readonly parts: readonly Part[];
}

interface Part {
  readonly step: string;
  readonly pair: Pair;
}

/** The effects that fail a comparison, most serious first. */
const UNSAFE_EFFECTS: readonly Effect[] = ["incompatible", "narrowed", "reinterpreted"];

export class TypeGraph {
  private readonly files: Both<Interface>;
  private readonly widths: Widths;
  private readonly names: Both<ReadonlySet<string>>;
  private readonly ids = new Map<object, number>();
  private readonly pairs = new Map<string, Pair>();

  constructor(files: Both<Interface>) {
    this.files = files;
    this.widths = new Widths([...files.old.typesWithCopies, ...files.new.typesWithCopies]);
    this.names = mapBoth(files, ({ types }) => new Set(types.map(({ name }) => name)));
  }

  /**
   * Visits all pairs that the roots contain, each once and by its shortest path. A root's name begins the path.
   * @param owners  the names of the definitions that contain the roots, unless the roots are definitions themselves
   */
  *search(roots: readonly Both<Slot>[], owners: readonly string[] = []): Generator<Visit> {
    const paths = new Map(roots.map((root) => [this.pairOf(root, owners, []), root.new.name]));
    for (const [pair, path] of paths) {
      pair.reported ??= this.isReplacement(pair.slots)
        ? this.outcomeOfReplacement(pair)
        : this.outcomeOf(pair);
      yield {
        slots: pair.slots,
        path,
        owners: [...pair.owners, ...pair.items],
        differences: pair.reported.differences,
      };
      for (const part of pair.reported.parts)
        if (!paths.has(part.pair)) paths.set(part.pair, pathTo(path, part.step));
    }
  }

  private outcomeOf(pair: Pair): Outcome {
    if (pair.compared === undefined) {
      const { differences, parts } = this.compare(pair.slots);
      const linked = parts.map((part) => ({
        step: part.new.name,
        pair: this.pairOf(part, pair.owners, part.items ?? pair.items),
      }));
      pair.compared = { differences, parts: linked };
    }
    return pair.compared;
  }

  /** Whether a slot now has another type. A renamed type is different: each of its names is in only one version. */
  private isReplacement(slots: Both<Slot>): boolean {
    const { old, new: current } = mapBoth(slots, ({ type }) => type);
    if (!isNamed(old) || !isNamed(current) || !isDeclared(old) || !isDeclared(current)) return false;
    return old.name !== current.name && (this.names.new.has(old.name) || this.names.old.has(current.name));
  }

  /**
   * Reports an unsafe replacement first, and then its consequences at the same place, because neither type need have changed.
   * A type that both contain has changes of its own, so it remains a part.
   */
  private outcomeOfReplacement(replacement: Pair): Outcome {
    const { slots } = replacement;
    const cause = typeChange("renamed", slots);
    const context = `as ${describe(slots.new.type)} replaces ${describe(slots.old.type)}`;
    const found: Difference[] = [];
    const shared: Part[] = [];
    const paths = new Map([[replacement, ""]]);
    for (const [pair, path] of paths) {
      if (haveSameName(pair.slots)) {
        shared.push({ step: path, pair });
        continue;
      }
      const { differences, parts } = this.outcomeOf(pair);
      for (const difference of differences)
        found.push({ ...difference, step: pathTo(path, difference.step ?? "") });
      for (const part of parts) if (!paths.has(part.pair)) paths.set(part.pair, pathTo(path, part.step));
    }
    const effect = UNSAFE_EFFECTS.find((unsafe) => found.some((difference) => difference.effect === unsafe));
    if (effect === undefined) return this.outcomeOf(replacement);
    const consequences = found
      .filter(({ message }) => message !== cause.message)
      .map((difference) => ({
        ...difference,
        message: `${context}, ${difference.message}`,
        items: [],
        spans: cause.spans,
      }));
    return { differences: [{ ...cause, effect }, ...consequences], parts: shared };
  }

  private pairOf(slots: Both<Slot>, outerOwners: readonly string[], outerItems: readonly string[]): Pair {
    const owners = this.ownersOfDefinitions(slots) ?? outerOwners;
    // Two versions of one type differ by changes of their own, whatever has made them meet.
    const items = haveSameName(slots) ? [] : outerItems;
    const ids = [slots.old.type, slots.old.span, slots.new.type, slots.new.span].map((one) => this.idOf(one));
    const key = [...ids, ...owners, ...items].join();
    if (!this.pairs.has(key)) this.pairs.set(key, { slots, owners, items });
    return this.pairs.get(key)!;
  }

  private ownersOfDefinitions(slots: Both<Slot>): string[] | undefined {
    if (!isDefinition(slots.old) || !isDefinition(slots.new)) return undefined;
    const old = this.files.old.ownersOf(slots.old.type);
    const current = this.files.new.ownersOf(slots.new.type);
    return old && current && [...old, ...current];
  }

  private idOf(object: object): number {
    if (!this.ids.has(object)) this.ids.set(object, this.ids.size);
    return this.ids.get(object)!;
  }

  private compare(slots: Both<Slot>): Findings {
    const { old, new: current } = mapBoth(slots, ({ type }) => type);
    const isAtUse = isNamed(old) && isNamed(current) && !(isDefinition(slots.old) && isDefinition(slots.new));
    if (isAtUse && (old.kind === current.kind || old.name === current.name)) {
      // Continue at the definitions, so that all uses share their differences. If the old name is gone, the type was
      // renamed, which is reported once for the file.
      const isReplaced = old.name !== current.name && this.names.new.has(old.name);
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

/** Whether a slot is the definition of its type, and not a use. */
function isDefinition({ type, span }: Slot): boolean {
  return isNamed(type) && type.span === span;
}

function haveSameName(slots: Both<Slot>): boolean {
  const { old, new: current } = mapBoth(slots, ({ type }) => type);
  return isNamed(old) && isNamed(current) && old.name === current.name;
}
