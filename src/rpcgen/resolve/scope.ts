/**
 * The symbol table of a `.x` file, and the checks for duplicate names.
 *
 * Tested in `test/rpcgen/resolve/meaning-errors.test.ts` and `test/rpcgen/project/sets.test.ts`.
 */

import type { RelatedPlace } from "../errors.ts";
import type { Report } from "../report.ts";
import type { Span } from "../source.ts";
import type { ConstantDefinition, EnumMember, Identifier, Reference, Value } from "../syntax/ast.ts";
import { inNamespace, outwardsFrom } from "../syntax/cpp-namespace.ts";
import type {
  ConstantModel,
  EnumMemberModel,
  EnumModel,
  ExternalType,
  NamedType,
  ScalarType,
} from "./model.ts";

/** A constant of the file that is compiled. */
export interface OwnConstant {
  readonly kind: "const";
  readonly node: ConstantDefinition;
  /** The name is a program, version or procedure, whose number is a constant in C. */
  readonly isNumber?: true;
}

/** A member of an enum of the file that is compiled. */
export interface OwnMember {
  readonly kind: "member";
  readonly node: EnumMember;
  readonly owner: EnumModel;
  /** The previous member, which determines the value if none is given. */
  readonly before: OwnMember | undefined;
}

/** What a name stands for. Constants, types, members of enums and programs share one name space. */
export type Declared =
  | OwnConstant
  | OwnMember
  | NamedType
  | ExternalType
  | { readonly kind: "program" }
  /** A constant or enum member from another file or a C header, with its value. */
  | {
      readonly kind: "known";
      readonly constant: ConstantModel | EnumMemberModel;
      /** The enum of a member. */
      readonly owner?: EnumModel;
    }
  /** A number whose name is defined only in C, such as `ENOENT`. */
  | { readonly kind: "number"; readonly value: bigint }
  /** A scalar type whose name is defined only in C, such as `u_int`. */
  | { readonly kind: "scalar"; readonly type: ScalarType };

/** An entry in the symbol table. */
export interface Entry {
  readonly declared: Declared;
  /** Where it is declared; undefined for names that no `.x` file declares. */
  readonly span: Span | undefined;
  /** The error to report if the name is used in strict mode. */
  readonly beyondRfc?: string;
}

/** The names that a file may use without declaring them. */
export interface OutsideNames {
  /** Looks up a built-in C name, such as `u_int` or `TRUE`. */
  builtIn(name: string): Entry | undefined;
  /** Looks up a type in the `imports` option, or a built-in C name. Both are independent of namespaces. */
  elsewhere(name: string): Entry | undefined;
  /**
   * Looks up a name in `.x` files that are not included.
   * @param keys  the candidate qualified names, such as `a::b::name`, with the innermost namespace first
   */
  inFiles(keys: readonly string[]): Entry | undefined;
  /** Looks up a name in `%` lines and standard C headers, as a last resort. */
  inHeaders(name: string): Entry | undefined;
  isNamespace(name: string): boolean;
  /** Reports the missing files of the `imports` option, at the use of a name that they might define. */
  reportMissing(user: Span): void;
  /** Returns a location and a hint that help to explain why a name is undefined. */
  placeFor(name: string, usage: Usage): RelatedPlace | undefined;
  /** The flag that would define a name. */
  flagFor(keys: readonly string[], name: string, usage: Usage): string;
}

/** Whether a name is used as a type or as a value. */
export type Usage = "type" | "value";

/** An undefined name, with its first use. */
interface UnknownName {
  readonly name: Reference;
  readonly usage: Usage;
  uses: number;
}

/** The symbol table of a file, including its namespaces (RFC 4506 §6.4 (3), RFC 5531 §12.3 (4)). */
export class Scope {
  readonly report: Report;
  /** The declarations by qualified name. */
  private readonly entries = new Map<string, Entry>();
  /**
   * Members of different enums that have the same name, keyed by the first of them. Other compilers accept this too.
   */
  private readonly namesakes = new Map<Entry, Entry[]>();
  private readonly outside: OutsideNames;
  private readonly numbers: ReadonlyMap<string, OwnConstant>;
  /** Some definitions could not be understood, so unknown names are not reported. */
  private readonly isIncomplete: boolean;
  /** Undefined names, by name and usage, with the first place that uses each. */
  private readonly unknown = new Map<string, UnknownName>();

  /** @param numbers  the numbers of programs, versions and procedures, by name */
  constructor(outside: OutsideNames, numbers: ReadonlyMap<string, OwnConstant>, report: Report) {
    this.outside = outside;
    this.numbers = numbers;
    this.report = report;
    this.isIncomplete = report.isIncomplete;
  }

  declare(name: Identifier, declared: Declared): void {
    const key = inNamespace(name.namespace, name.text);
    this.add(key, name.text, { declared, span: name.span }, name.span);
  }

  /** Declares a name that an included file has. */
  adopt(key: string, entry: Entry): void {
    if (entry.span !== undefined) this.add(key, key, entry, entry.span);
  }

  private add(key: string, name: string, entry: Entry, span: Span): void {
    const first = this.entries.get(key);
    if (first === undefined) {
      this.entries.set(key, entry);
      return;
    }
    // Ignore a repeat of the very same declaration, which occurs if a separately compiled file is included twice.
    if (first.declared === entry.declared) return;
    const one = ownerOf(first.declared);
    const other = ownerOf(entry.declared);
    if (this.report.isStrict || one === undefined || other === undefined || one === other) {
      this.reportDuplicate(`"${name}" is already declared`, span, first.span);
      return;
    }
    this.namesakes.set(first, [...(this.namesakes.get(first) ?? [first]), entry]);
  }

  /** Whether this file or an included file declares the qualified name `key`. */
  has(key: string): boolean {
    return this.entries.has(key);
  }

  /** Returns the declarations of this file and its included files, by qualified name. */
  all(): Iterable<[string, Entry]> {
    return this.entries;
  }

  /** Looks up `name` without reporting an error if it is undefined. */
  look(name: Reference): Declared | undefined {
    return this.entry(name)?.declared;
  }

  /** Looks up a built-in type of C, ignoring the file's own declarations. */
  scalarOfC(name: string): ScalarType | undefined {
    const declared = this.outside.builtIn(name)?.declared;
    return declared?.kind === "scalar" ? declared.type : undefined;
  }

  /** Looks up `name` as a value; programs, versions and procedures yield their numbers. */
  lookForValue(name: Reference): Declared | undefined {
    return this.valueEntry(name)?.declared;
  }

  private valueEntry(name: Reference): Entry | undefined {
    const entry = this.entry(name);
    const number = this.numbers.get(name.text);
    if (number === undefined || (entry !== undefined && entry.declared.kind !== "program")) return entry;
    return { declared: number, span: number.node.name.span };
  }

  /** Looks up `name`. If it is undefined, `reportUnknown` reports it. */
  find(name: Reference, usage: Usage): Declared | undefined {
    const entry = usage === "value" ? this.valueEntry(name) : this.entry(name);
    if (entry === undefined) {
      if (!this.mayBeMissing(name)) this.noteUnknown(name, usage);
      return undefined;
    }
    if (entry.beyondRfc !== undefined) this.report.beyondRfc(entry.beyondRfc, name.span);
    if (name.qualifiers.length === 0) this.checkUnambiguous(name, entry);
    return entry.declared;
  }

  private checkUnambiguous({ text, span }: Reference, entry: Entry): void {
    const namesakes = this.namesakes.get(entry);
    if (namesakes === undefined) return;
    const written = namesakes.map(({ declared }) => `${ownerOf(declared)?.name}::${text}`);
    this.report.mistake(`"${text}" is a member of several enums: write ${written.join(" or ")}`, span);
  }

  /** Whether a name may be that of a definition that could not be understood. */
  private mayBeMissing({ text, qualifiers }: Reference): boolean {
    const parts = [text, ...qualifiers.map((qualifier) => qualifier.text)];
    return this.isIncomplete || parts.some((part) => this.report.isHidden(part));
  }

  private noteUnknown(name: Reference, usage: Usage): void {
    const key = [usage, name.namespace, ...name.qualifiers.map(({ text }) => text), name.text].join(" ");
    const known = this.unknown.get(key);
    if (known === undefined) this.unknown.set(key, { name, usage, uses: 1 });
    else known.uses += 1;
  }

  /** Reports each undefined name once. */
  reportUnknown(): void {
    for (const unknown of this.unknown.values()) this.reportUndefined(unknown);
  }

  /** Suggests the flag that would define a missing value, without reporting an error. */
  adviseOn(value: Value): void {
    if (value.kind !== "reference" || this.valueEntry(value) !== undefined) return;
    this.report.advise(this.outside.flagFor(keysOf(value), value.text, "value"));
  }

  /** Returns a "declared here" note for an error about `name`. */
  placeOf(name: Reference): RelatedPlace | undefined {
    const span = this.entry(name)?.span;
    return span && { message: "declared here", span };
  }

  /** Reports a duplicate name or number. `first` is the location of its earlier occurrence. */
  reportDuplicate(
    message: string,
    span: Span,
    first: Span | undefined,
    note: string = "first declared here",
  ): void {
    this.report.mistake(message, span, first && { message: note, span: first });
  }

  private entry(name: Reference): Entry | undefined {
    const keys = keysOf(name);
    return (
      firstOf(keys, (key) => this.entries.get(key)) ??
      this.memberOfEnum(name) ??
      this.outside.elsewhere(name.text) ??
      this.outside.inFiles(keys) ??
      this.outside.inHeaders(name.text)
    );
  }

  /** Resolves a name such as `color::RED`, where `color` is an enum. Members share the namespace of their enum. */
  private memberOfEnum({ qualifiers, text, span, namespace }: Reference): Entry | undefined {
    const last = qualifiers.at(-1);
    if (last === undefined) return undefined;
    const outer = qualifiers.slice(0, -1);
    const owner = this.look({ ...last, namespace, qualifiers: outer });
    if (owner?.kind !== "enum") return undefined;
    const first = this.entry({ text, span, namespace, qualifiers: outer });
    if (first === undefined) return undefined;
    const namesakes = this.namesakes.get(first) ?? [first];
    return namesakes.find(({ declared }) => ownerOf(declared) === owner);
  }

  private reportUndefined({ name, usage, uses }: UnknownName): void {
    const more = uses === 1 ? "" : ` (used ${uses} times)`;
    const last = name.qualifiers.at(-1);
    this.outside.reportMissing(name.span);
    if (last === undefined) {
      const place = this.outside.placeFor(name.text, usage);
      this.report.mistake(`"${name.text}" is not defined${more}`, name.span, place);
      this.report.advise(this.outside.flagFor(keysOf(name), name.text, usage));
      return;
    }
    const path = name.qualifiers.map(({ text }) => text).join("::");
    const owner = this.look({ ...last, namespace: name.namespace, qualifiers: name.qualifiers.slice(0, -1) });
    const isNamespace = outwardsFrom(name.namespace).some((namespace) =>
      this.outside.isNamespace(inNamespace(namespace, path)),
    );
    const isKnown = owner?.kind === "enum" || isNamespace;
    const message = isKnown
      ? `there is no "${name.text}" in "${path}"`
      : `"${path}" is neither a namespace nor an enum`;
    this.report.mistake(`${message}${more}`, isKnown ? name.span : last.span);
  }
}

/** Returns the qualified names that a reference may mean, with the innermost namespace first. */
function keysOf({ namespace, qualifiers, text }: Reference): string[] {
  const qualified = [...qualifiers.map((qualifier) => qualifier.text), text].join("::");
  return outwardsFrom(namespace).map((outer) => inNamespace(outer, qualified));
}

function firstOf<Found>(
  keys: readonly string[],
  find: (key: string) => Found | undefined,
): Found | undefined {
  for (const key of keys) {
    const found = find(key);
    if (found !== undefined) return found;
  }
  return undefined;
}

function ownerOf(declared: Declared): EnumModel | undefined {
  return declared.kind === "member" || declared.kind === "known" ? declared.owner : undefined;
}

/** Reports duplicate names within one struct, union, version or similar list. */
export function reportDuplicates(scope: Scope, names: readonly Identifier[], where: string): void {
  const first = new Map<string, Span>();
  for (const { text, span } of names) {
    const before = first.get(text);
    if (before === undefined) first.set(text, span);
    else scope.reportDuplicate(`"${text}" is already declared in ${where}`, span, before);
  }
}

/** Describes the kind of a declaration for an error message, such as "a struct" or "an enum". */
export function describe(declared: Declared): string {
  switch (declared.kind) {
    case "const":
    case "number":
      return "a constant";
    case "member":
      return "a member of an enum";
    case "known":
      return declared.constant.kind === "const" ? "a constant" : "a member of an enum";
    case "typedef":
    case "scalar":
    case "external":
      return "a type";
    case "enum":
      return "an enum";
    default:
      return `a ${declared.kind}`;
  }
}
