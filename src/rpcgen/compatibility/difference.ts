/** The vocabulary that the comparisons in this folder share. */
import type { Type } from "../resolve/model.ts";
import type { Span } from "../source.ts";

/** The same thing in the old file and in the new file. */
export interface Both<T> {
  readonly old: T;
  readonly new: T;
}

export type Side = keyof Both<unknown>;

export function mapBoth<T, U>(both: Both<T>, convert: (value: T) => U): Both<U> {
  return { old: convert(both.old), new: convert(both.new) };
}

/** A use of a type: a field, an argument, an element or a definition. */
export interface Slot {
  /** The step that it adds to a path, such as `name`, `origin.x` or `[]`. It is empty if there is no step. */
  readonly name: string;
  readonly type: Type;
  readonly span: Span;
}

/** Appends a step to the path of a field. */
export function pathTo(path: string, step: string): string {
  return path === "" || step === "" || step.startsWith("[") ? path + step : `${path}.${step}`;
}

/** What a difference does to the data that the two sides exchange. */
export type Effect =
  /** Neither side can read what the other writes. */
  | "incompatible"
  /** The old side can write something that the new side rejects. */
  | "narrowed"
  /** The bytes are valid on both sides, but mean something else. */
  | "reinterpreted"
  /** The new side can write something that the old side rejects. */
  | "widened"
  /** Only generated code changes. */
  | "renamed";

export function isSafe({ effect }: Difference): boolean {
  return effect === "widened" || effect === "renamed";
}

export interface Difference {
  readonly effect: Effect;
  readonly message: string;
  /** The last step of the path, if the difference is in one part of the compared things. */
  readonly step?: string;
  /** The old and new names of the enum member, procedure or version that has changed, if there is one. */
  readonly items?: readonly string[];
  /** The declarations. One is missing if something was added or removed. */
  readonly spans: Partial<Both<Span>>;
}

/** Two slots that have the same position on the wire. */
export interface Counterparts extends Both<Slot> {
  /** For union arms: the enum members that have lost the value which selects both arms. */
  readonly items?: readonly string[];
}

/** The result of comparing one level of two types. */
export interface Findings {
  readonly differences: readonly Difference[];
  /** The parts that correspond to each other, and must be compared next. */
  readonly parts: readonly Counterparts[];
}

export function spansOf(both: Both<{ readonly span: Span }>): Both<Span> {
  return mapBoth(both, ({ span }) => span);
}

/** Identifies a place in a file. It is the same in all copies that `#include` makes. */
export function placeKey({ source, start }: Span): string {
  return `${source.name}:${start}`;
}

const SCALAR_NAMES: Partial<Record<Type["kind"], string>> = {
  uint: "unsigned int",
  uhyper: "unsigned hyper",
};

/** Describes a type for a message, such as `string<80>` or `struct pair`. */
export function describe(type: Type): string {
  switch (type.kind) {
    case "enum":
    case "struct":
    case "union":
      return `${type.kind} ${type.name}`;
    case "typedef":
    case "external":
      return type.name;
    case "optional":
      return `${describe(type.element)} *`;
    case "fixed array":
      return `${describe(type.element)}[${type.bound?.value}]`;
    case "variable array":
      return `${describe(type.element)}<${type.bound?.value ?? ""}>`;
    case "fixed opaque":
      return `opaque[${type.bound?.value}]`;
    case "variable opaque":
      return `opaque<${type.bound?.value ?? ""}>`;
    case "string":
      return `string<${type.bound?.value ?? ""}>`;
    default: {
      const name = SCALAR_NAMES[type.kind] ?? type.kind;
      return "range" in type && type.range !== undefined ? `${name} (${type.range.join(" to ")})` : name;
    }
  }
}

/** Creates the difference for a slot whose type has changed. */
export function typeChange(effect: Effect, slots: Both<Slot>): Difference {
  const message = `the type changed from ${describe(slots.old.type)} to ${describe(slots.new.type)}`;
  return { effect, message, spans: spansOf(slots) };
}
