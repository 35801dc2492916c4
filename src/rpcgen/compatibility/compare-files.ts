/**
 * Compares two versions of a `.x` file, for `rpcgen-ts --compatible-with`. Procedures are matched by their numbers, and
 * types by their structure. Start reading at `compareInterfaces` in this file.
 */
import type { ConstantModel, NamedType, ProcedureModel, Type } from "../resolve/model.ts";
import { type Change, Changes, type Flow, IN_CALLS, IN_DATA, IN_REPLIES } from "./changes.ts";
import { isNamed } from "./compare-types.ts";
import {
  type Both,
  type Difference,
  describe,
  isSafe,
  mapBoth,
  pathTo,
  type Slot,
  spansOf,
} from "./difference.ts";
import { type Interface, typesWithin } from "./interface.ts";
import { compareNumbered } from "./numbered.ts";
import { unnamedArgument } from "./positions.ts";
import { TypeGraph } from "./type-graph.ts";

export type { Change, Party } from "./changes.ts";

export interface Comparison {
  /** Whether all changes are additions or renamings. */
  readonly compatible: boolean;
  readonly changes: readonly Change[];
}

export function compareInterfaces(files: Both<Interface>): Comparison {
  const changes = new FileComparison(files).run();
  return { compatible: changes.every(({ kind }) => kind === "addition" || kind === "rename"), changes };
}

class FileComparison {
  private readonly files: Both<Interface>;
  private readonly graph: TypeGraph;
  private readonly changes = new Changes();
  /** The new type that was found in the place of each old type. */
  private readonly successors = new Map<Type, NamedType>();

  constructor(files: Both<Interface>) {
    this.files = files;
    this.graph = new TypeGraph(mapBoth(files, ({ types }) => types));
  }

  run(): Change[] {
    const versions = compareNumbered(
      "version",
      mapBoth(this.files, (file) => file.versions),
    );
    this.changes.add(versions.differences, "", IN_CALLS);
    for (const pair of versions.pairs) {
      const path = pair.new.version.name;
      const procedures = compareNumbered(
        "procedure",
        mapBoth(pair, ({ version }) => version.procedures),
      );
      this.changes.add(procedures.differences, path, IN_CALLS);
      for (const procedure of procedures.pairs)
        this.compareProcedures(procedure, pathTo(path, procedure.new.name));
    }
    this.compareDefinedTypes();
    this.compareConstants();
    return this.changes.list();
  }

  private compareProcedures(procedures: Both<ProcedureModel>, path: string): void {
    const hasSeveral = procedures.old.args.length > 1 || procedures.new.args.length > 1;
    const args = mapBoth(procedures, (procedure) => ({
      name: pathTo(path, "args"),
      type: argumentsOf(procedure, hasSeveral),
      span: procedure.span,
    }));
    this.follow([args], IN_CALLS);
    const results = mapBoth(procedures, ({ result, span }) => ({
      name: pathTo(path, "result"),
      type: result,
      span,
    }));
    this.follow([results], IN_REPLIES);

    if (procedures.old.name !== procedures.new.name) return;
    const names = this.files.new.generatedNames(procedures.new);
    for (const [what, oldName] of Object.entries(this.files.old.generatedNames(procedures.old))) {
      if (names[what] === oldName) continue;
      const advice = what === "method" ? "; --method-prefix keeps method names" : "";
      const message = `the generated ${what} ${oldName} was renamed to ${names[what]}${advice}`;
      this.changes.add([{ effect: "renamed", message, spans: spansOf(procedures) }], path, IN_CALLS);
    }
  }

  /** Reports the differences in the roots and in all types within them. */
  private follow(roots: readonly Both<Slot>[], flow: Flow): void {
    for (const { slots, path, differences } of this.graph.search(roots)) {
      this.changes.add(differences, path, flow);
      const { old, new: current } = mapBoth(slots, ({ type }) => type);
      if (isNamed(old) && isNamed(current) && !this.successors.has(old)) this.successors.set(old, current);
    }
  }

  /**
   * Compares the types that no procedure uses as data, because they may be stored, or sent within opaque data. Then
   * reports the names of types that are gone.
   */
  private compareDefinedTypes(): void {
    const { pairs, removed, added } = matchByName(
      mapBoth(this.files, ({ types }) => types.filter(isDeclared)),
    );
    const covered = this.files.old.typesInCalls();
    const cover = (types: readonly Type[]): void => {
      for (const type of typesWithin(types, covered)) covered.add(type);
    };
    const kept = pairs.filter(({ old }) => !covered.has(old));
    this.follow(kept.map(definitionsOf), IN_DATA);
    cover(kept.map(({ old }) => old));

    const candidates = new Set(added);
    // Take the outer types first, because they reveal what has become of their parts.
    const isRemoved = new Set<Type>(removed);
    const outerFirst = [...typesWithin(removed)]
      .reverse()
      .filter((type): type is NamedType => isRemoved.has(type));
    for (const old of outerFirst) {
      const isRoot = !covered.has(old);
      if (isRoot) {
        const equivalent = this.findEquivalent(old, candidates);
        if (equivalent !== undefined) this.follow([definitionsOf({ old, new: equivalent })], IN_DATA);
        cover([old]);
      }
      const successor = this.successors.get(old);
      if (isRoot && successor !== undefined) candidates.delete(successor);
      this.changes.add([this.lossOfName(old, successor, isRoot)], old.name, IN_DATA);
    }
  }

  /** Returns the candidate that can read the data of `old` and differs least from it, if there is one. */
  private findEquivalent(old: NamedType, candidates: Iterable<NamedType>): NamedType | undefined {
    let best: NamedType | undefined;
    let fewest = Number.POSITIVE_INFINITY;
    for (const candidate of candidates) {
      let count = 0;
      for (const { differences } of this.graph.search([definitionsOf({ old, new: candidate })])) {
        count += differences.every(isSafe) ? differences.length : Number.POSITIVE_INFINITY;
        if (count >= fewest) break;
      }
      if (count === 0) return candidate;
      if (count >= fewest) continue;
      best = candidate;
      fewest = count;
    }
    return best;
  }

  /** @param isRoot  whether no procedure and no other type uses the old type */
  private lossOfName(old: NamedType, successor: NamedType | undefined, isRoot: boolean): Difference {
    if (successor !== undefined) {
      const message = `type ${old.name} was renamed to ${successor.name}`;
      return { effect: "renamed", message, spans: spansOf({ old, new: successor }) };
    }
    // Without a program, the types themselves are the interface.
    const isLost = isRoot && this.files.old.versions.length === 0;
    const message = `${describe(old)} was removed${isLost ? ", and no new type has its encoding" : ""}`;
    return { effect: isLost ? "narrowed" : "renamed", message, spans: { old: old.span } };
  }

  /** A constant that is not a bound may be a flag or a code in an integer field, so a new value changes a meaning. */
  private compareConstants(): void {
    const { pairs, removed } = matchByName(mapBoth(this.files, ({ constants }) => constants));
    const flow = this.files.old.versions.length > 0 ? IN_CALLS : IN_DATA;
    const bounds = mapBoth(this.files, (file) => file.bounds());
    for (const pair of pairs) {
      if (pair.old.value === pair.new.value || isBound(pair, bounds)) continue;
      const message = `constant ${pair.old.name} changed from ${pair.old.text} to ${pair.new.text}`;
      this.changes.add([{ effect: "reinterpreted", message, spans: spansOf(pair) }], pair.old.name, flow);
    }
    for (const { name, span } of removed)
      this.changes.add(
        [{ effect: "renamed", message: `constant ${name} was removed`, spans: { old: span } }],
        name,
        flow,
      );
  }
}

/** Whether a constant is a bound, or in both files another name for the same bound. */
function isBound(constants: Both<ConstantModel>, bounds: Both<ReadonlySet<unknown>>): boolean {
  const origins = mapBoth(constants, ({ origin }) => origin);
  const names =
    origins.old !== undefined && origins.old.name === origins.new?.name ? [constants, origins] : [constants];
  return names.some((pair) => bounds.old.has(pair.old) || bounds.new.has(pair.new));
}

/**
 * Returns the type of a procedure's arguments. Several arguments have the encoding of a struct (RFC 5531 §12.2).
 * @param hasSeveral  whether the procedure has several arguments in one of the files
 */
function argumentsOf({ name, args, argNames, span }: ProcedureModel, hasSeveral: boolean): Type {
  if (!hasSeveral) return args[0] ?? { kind: "void" };
  const fields = args.map((type, index) => ({
    name: argNames[index] ?? unnamedArgument(index),
    type,
    span,
    doc: [],
  }));
  return { kind: "struct", name: `${name}_args`, fields, span, doc: [] };
}

/** Whether the file has named this type. The compiler names the typedefs for arguments such as `string`. */
function isDeclared(type: NamedType): boolean {
  return type.kind !== "typedef" || !type.isGiven;
}

function definitionsOf(types: Both<NamedType>): Both<Slot> {
  return mapBoth(types, (type) => ({ name: type.name, type, span: type.span }));
}

/** Pairs definitions by name. Definitions with the same name, from different namespaces or files, are paired in order. */
function matchByName<Item extends { readonly name: string }>(
  items: Both<readonly Item[]>,
): { pairs: Both<Item>[]; removed: Item[]; added: Item[] } {
  const unpaired = new Map<string, Item[]>();
  for (const item of items.new) unpaired.set(item.name, [...(unpaired.get(item.name) ?? []), item]);
  const pairs: Both<Item>[] = [];
  const removed: Item[] = [];
  for (const old of items.old) {
    const namesake = unpaired.get(old.name)?.shift();
    if (namesake === undefined) removed.push(old);
    else pairs.push({ old, new: namesake });
  }
  return { pairs, removed, added: [...unpaired.values()].flat() };
}
