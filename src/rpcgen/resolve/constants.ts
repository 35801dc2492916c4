import { NOT_A_TEXT } from "../parse/declaration-parser.ts";
import type { Span } from "../source.ts";
import type { ConstantDefinition, ConstantReference, EnumMember, Value } from "../syntax/ast.ts";
import type { Bound, ConstantModel, EnumMemberModel } from "./model.ts";
import { type Declared, describe, type OwnConstant, type OwnMember, type Scope } from "./scope.ts";

export const INT_MIN = -0x8000_0000;
export const INT_MAX = 0x7fff_ffff;
export const UINT_MAX = 0xffff_ffff;

/** A value that was written as a number or as the name of one. */
export interface Evaluated {
  readonly value: bigint;
  readonly constant: ConstantModel | EnumMemberModel | undefined;
}

/** The number of a program, version or procedure. */
export interface NumberModel {
  readonly value: number;
  /** The literal as written in the source, either directly or in the constant that it refers to. */
  readonly text: string;
}

/** The placeholder for an invalid number, whose error has already been reported. */
export const NO_NUMBER: NumberModel = { value: 0, text: "0" };

type Own = OwnConstant | OwnMember;
type Known = ConstantModel | EnumMemberModel;

/** Evaluates constants, enum members and other uses of the grammar's `value` production. */
export class Constants {
  /** Constants that come from numeric macros instead of a `const`. */
  readonly macroConstants: Map<string, ConstantModel> = new Map();
  private readonly scope: Scope;
  private readonly includedMacroConstants: readonly ReadonlyMap<string, ConstantModel>[];
  private readonly known = new Map<EnumMember | ConstantDefinition, Known | "under way">();

  /** @param includedMacroConstants  the `macroConstants` of included files that are separate modules */
  constructor(scope: Scope, includedMacroConstants: readonly ReadonlyMap<string, ConstantModel>[]) {
    this.scope = scope;
    this.includedMacroConstants = includedMacroConstants;
  }

  /**
   * Evaluates a literal or a constant's name. If that fails, it reports an error and returns undefined.
   * @param isNamed  whether a macro that produced the value should become a named constant of the file
   */
  evaluate(node: Value, isNamed: boolean = false): Evaluated | undefined {
    if (node.kind === "constant") {
      return { value: node.value, constant: isNamed ? this.constantForMacro(node) : undefined };
    }
    const declared = this.scope.find(node, "value");
    if (declared === undefined) return undefined;
    if (declared.kind === "number") return { value: declared.value, constant: undefined };
    const constant = this.constantBehind(declared, node);
    if (constant === undefined) return undefined;
    if (typeof constant.value !== "string") {
      const value = BigInt(constant.value);
      if (declared.kind !== "const" || declared.isNumber !== true) return { value, constant };
      const message = `a program, version or procedure is not a constant (RFC 4506 §6.3): write ${value}`;
      this.scope.report.beyondRfc(message, node.span);
      return { value, constant: undefined };
    }
    this.scope.report.mistake(
      `"${node.text}" is a string, not a number`,
      node.span,
      this.scope.placeOf(node),
    );
    return undefined;
  }

  private constantBehind(declared: Declared, node: ConstantReference): Known | undefined {
    switch (declared.kind) {
      case "known":
        return declared.constant;
      case "const":
      case "member":
        return this.resolve(declared);
      default:
        this.scope.report.mistake(`"${node.text}" is ${describe(declared)}, not a constant`, node.span);
        return undefined;
    }
  }

  /** The constant for a macro, if the macro always has this value and its name is otherwise unused. */
  private constantForMacro({
    macro,
    value,
    text,
  }: Extract<Value, { kind: "constant" }>): ConstantModel | undefined {
    if (macro === undefined || this.scope.has(macro.name)) return undefined;
    for (const macroConstants of this.includedMacroConstants) {
      const included = macroConstants.get(macro.name);
      if (included?.value === value) return included;
    }
    const first = this.macroConstants.get(macro.name);
    if (first !== undefined) return first.value === value ? first : undefined;
    const model: ConstantModel = {
      kind: "const",
      name: macro.name,
      value,
      text,
      doc: macro.doc,
      span: macro.span,
    };
    this.macroConstants.set(macro.name, model);
    return model;
  }

  /** Evaluates a `const` definition of this file. */
  constant(declared: OwnConstant): ConstantModel | undefined {
    const known = this.resolve(declared);
    return known?.kind === "const" ? known : undefined;
  }

  /** Evaluates an enum member, whose value may be any constant, including another member (RFC 4506 §4.3). */
  member(declared: OwnMember): EnumMemberModel | undefined {
    const known = this.resolve(declared);
    return known?.kind === "member" ? known : undefined;
  }

  /** A constant or member as other files see it: a lazily computed value. */
  forOthers(declared: Own): Extract<Declared, { kind: "known" }> {
    const computed = (): Known => this.resolve(declared) ?? this.compute(declared);
    return {
      kind: "known",
      get constant() {
        return computed();
      },
      ...(declared.kind === "member" && { owner: declared.owner }),
    };
  }

  private resolve(declared: Own): Known | undefined {
    const { node } = declared;
    const known = this.known.get(node);
    if (known === "under way") {
      const span = node.value?.span ?? node.name.span;
      this.scope.report.mistake(`the value of "${node.name.text}" depends on itself`, span);
      return undefined;
    }
    if (known !== undefined) return known;
    // Resolve dependencies first, iteratively: a long chain could overflow the stack.
    let computed: Known | undefined;
    for (const link of this.unresolvedChain(declared).reverse()) computed = this.compute(link);
    return computed;
  }

  /** The constant and the chain of constants that its value comes from, up to one whose value is known. */
  private unresolvedChain(declared: Own): Own[] {
    const found: Own[] = [];
    let next: Declared | undefined = declared;
    while (next !== undefined && (next.kind === "member" || next.kind === "const")) {
      if (this.known.has(next.node)) break;
      this.known.set(next.node, "under way");
      found.push(next);
      next = this.source(next);
    }
    return found;
  }

  /** Returns the declaration that a value depends on: the name that it refers to, or the previous enum member. */
  private source(declared: Own): Declared | undefined {
    const { value } = declared.node;
    if (value?.kind === "reference") return this.scope.lookForValue(value);
    return value === undefined && declared.kind === "member" ? declared.before : undefined;
  }

  private compute(declared: Own): Known {
    const model = declared.kind === "const" ? this.computeConstant(declared) : this.computeMember(declared);
    this.known.set(declared.node, model);
    return model;
  }

  private computeConstant({ node }: OwnConstant): ConstantModel {
    const { name, value, doc } = node;
    const base = { kind: "const" as const, name: name.text, doc, span: name.span };
    if (value.kind === "text") return { ...base, value: value.value, text: value.value };
    if (value.kind === "constant") return { ...base, value: value.value, text: numberText(value) };
    const text = this.textBehind(value);
    if (text !== undefined) {
      this.scope.report.beyondRfc(NOT_A_TEXT, value.span);
      return { ...base, value: text, text };
    }
    const evaluated = this.evaluate(value);
    const number = evaluated?.value ?? 0n;
    if (evaluated !== undefined) {
      this.scope.report.beyondRfc(`a constant must be a number (RFC 4506 §6.3): write ${number}`, value.span);
    }
    const { constant } = evaluated ?? {};
    if (constant?.kind !== "const") return { ...base, value: number, text: number.toString() };
    return { ...base, value: number, text: constant.text, origin: constant.origin ?? constant };
  }

  /** Returns the value of the referenced constant if it is a string, or undefined otherwise. */
  private textBehind(value: ConstantReference): string | undefined {
    const declared = this.scope.lookForValue(value);
    const known = declared?.kind === "const" ? this.known.get(declared.node) : undefined;
    const constant = declared?.kind === "known" ? declared.constant : known;
    return typeof constant === "object" && typeof constant.value === "string" ? constant.value : undefined;
  }

  private computeMember(declared: OwnMember): EnumMemberModel {
    const { node, owner } = declared;
    const evaluated = node.value === undefined ? this.implicitValue(declared) : this.evaluate(node.value);
    const what = `the value of "${node.name.text}"`;
    const span = node.value?.span ?? node.name.span;
    const isWritten = evaluated !== undefined && node.value !== undefined;
    const written = isWritten ? this.asInt(evaluated.value, what, span) : evaluated?.value;
    const inRange = written !== undefined && this.inRange(written, INT_MIN, INT_MAX, what, span);
    // An invalid value has already been reported. Use 0, so that dependent values cause no further errors.
    const value = inRange ? Number(written) : 0;
    return { kind: "member", name: node.name.text, value, owner, doc: node.doc, span: node.name.span };
  }

  /** Reinterprets an unsigned 32-bit value as signed, as C does: `0xffffffff` becomes −1. */
  asInt(value: bigint, what: string, span: Span): bigint {
    if (value <= BigInt(INT_MAX) || value > BigInt(UINT_MAX)) return value;
    const int = BigInt.asIntN(32, value);
    this.scope.report.beyondRfc(`${what} must be an int (RFC 4506 §4.1): write ${int}`, span);
    return int;
  }

  /**
   * Numbers an enum member that has no explicit value. As in C, it is the previous value plus 1, or 0 for the first.
   */
  private implicitValue({ node, before }: OwnMember): Evaluated | undefined {
    const known = before && this.member(before);
    if (before !== undefined && known === undefined) return undefined;
    const value = known === undefined ? 0n : BigInt(known.value) + 1n;
    const { text, span } = node.name;
    this.scope.report.beyondRfc(
      `an enum member needs a value (RFC 4506 §6.3): write "${text} = ${value}"`,
      span,
    );
    return { value, constant: undefined };
  }

  /** The length or bound of an array, opaque or string (RFC 4506 §6.4 (2)). */
  bound(node: Value): Bound | undefined {
    const evaluated = this.evaluate(node, true);
    if (evaluated === undefined) return undefined;
    if (!this.inRange(evaluated.value, 0, UINT_MAX, "a length", node.span)) return undefined;
    this.checkDeclaredBefore(node, evaluated.value);
    return { value: Number(evaluated.value), constant: evaluated.constant };
  }

  private checkDeclaredBefore(node: Value, value: bigint): void {
    const declared = node.kind === "reference" ? this.scope.lookForValue(node) : undefined;
    if (declared === undefined || declared.kind === "known") return;
    const at = declared.kind === "const" && declared.isNumber !== true ? declared.node.name.span : undefined;
    if (at !== undefined && (at.source !== node.span.source || at.start < node.span.start)) return;
    const message = `a named length must be a "const" that is declared earlier (RFC 4506 §6.4 (2)): write ${value}`;
    this.scope.report.beyondRfc(message, node.span);
  }

  /** Evaluates the unsigned number of a program, version or procedure (RFC 5531 §12.3 (5)), or returns NO_NUMBER. */
  number(node: Value, what: string): NumberModel {
    const evaluated = this.evaluate(node);
    const inRange =
      evaluated !== undefined &&
      this.inRange(evaluated.value, 0, UINT_MAX, `the number of ${what}`, node.span);
    if (!inRange) return NO_NUMBER;
    const { value, constant } = evaluated;
    if (node.kind === "reference") {
      this.scope.report.beyondRfc(
        `the number of ${what} cannot be a name (RFC 5531 §12.2): write ${value}`,
        node.span,
      );
    }
    if (node.kind === "constant") return { value: Number(value), text: numberText(node) };
    return { value: Number(value), text: constant?.kind === "const" ? constant.text : value.toString() };
  }

  inRange(value: bigint, low: number | bigint, high: number | bigint, what: string, span: Span): boolean {
    if (value >= BigInt(low) && value <= BigInt(high)) return true;
    this.scope.report.mistake(`${what} must be ${low} to ${high}, not ${value}`, span);
    return false;
  }
}

/** Returns a literal's source text, or the decimal code for a character literal. */
function numberText({ text, value }: Extract<Value, { kind: "constant" }>): string {
  return text.startsWith("'") ? value.toString() : text;
}
