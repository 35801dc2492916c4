/**
 * Compares two versions of a set of `.x` files, for `rpcgen-ts --compatible-with`. Procedures are matched by their
 * numbers, and types by their structure. Start reading at `compareInterfaces` in this file.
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
import { type Interface, isDeclared, type NamedValue } from "./interface.ts";
import { type Matching, matchByName } from "./namesakes.ts";
import { compareNumbered, namesOf } from "./numbered.ts";
import { unnamedArgument } from "./positions.ts";
import { TypeGraph } from "./type-graph.ts";

export type { Change, Party } from "./changes.ts";

export interface Comparison {
  /** Whether all changes are additions, renamings or ignored. */
  readonly compatible: boolean;
  readonly changes: readonly Change[];
  /** The ignored names that match no change. */
  readonly unmatched: readonly string[];
}

/** @param ignored  the names of the definitions and enum members whose changes are accepted */
export function compareInterfaces(files: Both<Interface>, ignored: readonly string[] = []): Comparison {
  const found = new Changes(ignored);
  new FileComparison(files, found).run();
  const changes = found.list();
  const compatible = changes.every(
    (change) => change.ignored || change.kind === "addition" || change.kind === "rename",
  );
  return { compatible, changes, unmatched: [...found.unmatched] };
}

class FileComparison {
  private readonly files: Both<Interface>;
  private readonly graph: TypeGraph;
  private readonly changes: Changes;
  /** The new type that was found in the place of each old type. */
  private readonly successors = new Map<Type, NamedType>();
  /** The old roots of the searches that have found an ignored difference. */
  private readonly accepted = new Set<Type>();

  constructor(files: Both<Interface>, changes: Changes) {
    this.files = files;
    this.graph = new TypeGraph(files);
    this.changes = changes;
  }

  run(): void {
    this.compareVersions();
    const types = matchByName(
      this.files,
      (file) => file.types.filter(isDeclared),
      (old, candidates) => this.findEquivalent(old, candidates),
    );
    this.compareDefinedTypes(types);
    this.comparePartsOfAccepted(types.pairs);
    const constants = matchByName(
      this.files,
      (file) => file.constants,
      (old, candidates) => candidates.find(({ value }) => value === old.value),
    );
    this.compareConstants(constants);
    this.compareMovedValues(types, constants);
  }

  private compareVersions(): void {
    const namesakes = matchByName(
      this.files,
      (file) => file.versions,
      (old, candidates) => candidates.find(({ number }) => number === old.number),
    );
    const versions = compareNumbered(
      "version",
      mapBoth(this.files, (file) => file.versions),
      new Map(namesakes.pairs.map((pair) => [pair.old, pair.new])),
    );
    this.changes.add(versions.differences, "", IN_CALLS, []);
    for (const pair of versions.pairs) {
      const path = pair.new.version.name;
      const owners = [pair.old, pair.new].flatMap(namesOf);
      const procedures = compareNumbered(
        "procedure",
        mapBoth(pair, ({ version }) => version.procedures),
      );
      this.changes.add(procedures.differences, path, IN_CALLS, owners);
      for (const procedure of procedures.pairs) {
        const names = [...owners, procedure.old.name, procedure.new.name];
        this.compareProcedures(procedure, pathTo(path, procedure.new.name), names);
      }
    }
  }

  private compareProcedures(procedures: Both<ProcedureModel>, path: string, owners: readonly string[]): void {
    const hasSeveral = procedures.old.args.length > 1 || procedures.new.args.length > 1;
    const args = mapBoth(procedures, (procedure) => ({
      name: pathTo(path, "args"),
      type: argumentsOf(procedure, hasSeveral),
      span: procedure.span,
    }));
    this.follow([args], IN_CALLS, owners);
    const results = mapBoth(procedures, ({ result, span }) => ({
      name: pathTo(path, "result"),
      type: result,
      span,
    }));
    this.follow([results], IN_REPLIES, owners);

    if (procedures.old.name !== procedures.new.name) return;
    const names = this.files.new.generatedNames(procedures.new);
    for (const [what, oldName] of Object.entries(this.files.old.generatedNames(procedures.old))) {
      if (names[what] === oldName) continue;
      const advice = what === "method" ? "; --method-prefix keeps method names" : "";
      const message = `the generated ${what} ${oldName} was renamed to ${names[what]}${advice}`;
      this.changes.add([{ effect: "renamed", message, spans: spansOf(procedures) }], path, IN_CALLS, owners);
    }
  }

  /** Reports the differences in the roots and in all types within them. */
  private follow(roots: readonly Both<Slot>[], flow: Flow, rootOwners?: readonly string[]): void {
    let hasIgnored = false;
    for (const { slots, path, owners, differences } of this.graph.search(roots, rootOwners)) {
      this.changes.add(differences, path, flow, owners);
      const old = this.files.old.original(slots.old.type);
      const current = this.files.new.original(slots.new.type);
      hasIgnored ||= differences.some((difference) => this.changes.ignores(difference, owners));
      if (isNamed(old) && isNamed(current) && !this.successors.has(old)) this.successors.set(old, current);
    }
    if (hasIgnored) for (const { old } of roots) this.accepted.add(old.type);
  }

  /**
   * Compares the types that no procedure uses as data, because they may be stored, or sent within opaque data. Then
   * reports the names of types that are gone.
   */
  private compareDefinedTypes({ pairs, removed, added }: Matching<NamedType>): void {
    const covered = this.files.old.typesInCalls();
    const cover = (types: readonly Type[]): void => {
      for (const type of this.files.old.typesWithin(types, covered)) covered.add(type);
    };
    const kept = pairs.filter(({ old }) => !covered.has(old));
    this.follow(kept.map(definitionsOf), IN_DATA);
    cover(kept.map(({ old }) => old));

    const candidates = new Set(added);
    // Take the outer types first, because they reveal what has become of their parts.
    const isRemoved = new Set<Type>(removed);
    const outerFirst = [...this.files.old.typesWithin(removed)]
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
      this.changes.add([this.lossOfName(old, successor, isRoot)], old.name, IN_DATA, [old.name]);
    }
  }

  /** A break can end a search before it reaches the types inside. Ignoring that break must not hide their changes. */
  private comparePartsOfAccepted(pairs: readonly Both<NamedType>[]): void {
    const parts = this.files.old.typesWithin([...this.accepted]);
    const missed = pairs.filter((pair) => parts.has(pair.old) && this.successors.get(pair.old) !== pair.new);
    this.follow(missed.map(definitionsOf), IN_DATA);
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
    const isLost = isRoot && !this.files.old.isBesideProgram(old);
    const message = `${describe(old)} was removed${isLost ? ", and no new type has its encoding" : ""}`;
    return { effect: isLost ? "narrowed" : "renamed", message, spans: { old: old.span } };
  }

  /** A constant that is not a bound may be a flag or a code in an integer field, so a new value changes a meaning. */
  private compareConstants({ pairs, removed }: Matching<ConstantModel>): void {
    const report = (old: ConstantModel, difference: Difference): void => {
      const flow = this.files.old.isBesideProgram(old) ? IN_CALLS : IN_DATA;
      this.changes.add([difference], old.name, flow, [old.name]);
    };
    const bounds = mapBoth(this.files, (file) => file.bounds());
    for (const pair of pairs) {
      if (pair.old.value === pair.new.value || this.isBound(pair, bounds)) continue;
      const message = `constant ${pair.old.name} changed from ${pair.old.text} to ${pair.new.text}`;
      report(pair.old, { effect: "reinterpreted", message, spans: spansOf(pair) });
    }
    for (const old of removed)
      report(old, {
        effect: "renamed",
        message: `constant ${old.name} was removed`,
        spans: { old: old.span },
      });
  }

  /** Reports each name that has left its definition, and has another number in the one that it has joined. */
  private compareMovedValues(types: Matching<NamedType>, constants: Matching<ConstantModel>): void {
    const namesakes = new Map(types.pairs.map((pair) => [pair.old, pair.new]));
    const bounds = mapBoth(this.files, (file) => file.bounds());
    const current = new Map<string, NamedValue[]>();
    for (const value of this.files.new.namedValues)
      current.set(value.name, [...(current.get(value.name) ?? []), value]);
    const kept = new Set(constants.pairs.map(({ old }) => old));
    // The comparisons of constants and of enums have reported the names that stay in their definition.
    const hasStayed = (old: NamedValue, value: NamedValue): boolean =>
      old.kind === "const"
        ? kept.has(old)
        : value.kind === "member" &&
          [namesakes.get(old.owner), this.successors.get(old.owner)].includes(value.owner);
    for (const old of this.files.old.namedValues) {
      const candidates = current.get(old.name) ?? [];
      const isSame = (value: NamedValue): boolean => String(value.value) === String(old.value);
      const [moved] = candidates;
      if (moved === undefined || candidates.some((value) => isSame(value) || hasStayed(old, value))) continue;
      if (bounds.old.has(old) || bounds.new.has(moved)) continue;
      const message = `${old.name} changed from ${old.value} (${originOf(old)}) to ${moved.value} (${originOf(moved)})`;
      const definition = old.kind === "const" ? old : old.owner;
      const flow = this.files.old.isBesideProgram(definition) ? IN_CALLS : IN_DATA;
      const difference = { effect: "reinterpreted", message, spans: spansOf({ old, new: moved }) } as const;
      this.changes.add([difference], old.name, flow, [old.name, definition.name]);
    }
  }

  /** Whether a constant is a bound, or in both files another name for the same bound. */
  private isBound(constants: Both<ConstantModel>, bounds: Both<ReadonlySet<unknown>>): boolean {
    const origins = {
      old: this.files.old.original(constants.old.origin),
      new: this.files.new.original(constants.new.origin),
    };
    const names =
      origins.old !== undefined && origins.old.name === origins.new?.name
        ? [constants, origins]
        : [constants];
    return names.some((pair) => bounds.old.has(pair.old) || bounds.new.has(pair.new));
  }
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

function originOf(value: NamedValue): string {
  return value.kind === "const" ? "a constant" : `in ${describe(value.owner)}`;
}

function definitionsOf(types: Both<NamedType>): Both<Slot> {
  return mapBoth(types, (type) => ({ name: type.name, type, span: type.span }));
}
