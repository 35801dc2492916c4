import type { Names } from "../../../src/rpcgen/emit/names.ts";
import {
  discriminantType,
  type FieldModel,
  reachableDefault,
  type Type,
  type UnionModel,
  withoutTypedefs,
} from "../../../src/rpcgen/resolve/model.ts";
import { isBoxed } from "../../../src/rpcgen/resolve/recursion.ts";

const LENGTH_MAX = 40;
/** Of one sequence without a bound in so many, one is long. */
const LONG_ODDS = 16;
const LONG = 1000;
const ARRAY_LENGTH_MAX = 5;
/** How far values go that contain themselves. */
const DEPTH_MAX = 8;
/** Of one number in so many, an edge of its type is taken. */
const EDGE_ODDS = 3;

/** 2^-149, 2^-126 and 2^128 - 2^104: the least and the least normal number of a float, and the largest. */
const FLOATS = [2 ** -149, 2 ** -126 - 2 ** -149, 2 ** -126, 2 ** 128 - 2 ** 104];
const DOUBLES = [Number.MIN_VALUE, 2 ** -1022 - Number.MIN_VALUE, 2 ** -1022, Number.MAX_VALUE];
const SPECIAL = [0, -0, 1, -1, Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY, Number.NaN];

/** Where words end, and where numbers of JavaScript stop being exact. */
const POWERS = [31n, 32n, 53n, 63n].flatMap((bits) => [2n ** bits - 1n, 2n ** bits]);

/** Pieces of text, without the zero byte, which ends a string in C. */
const PIECES = ["a", "Z", "7", " ", '"', "\\", "?", "\n", "\u007f", "\u0080", "é", "€", "\ufeff", "𝄞"];

/** Makes random values of the types of a `.x` file, in the form that generated codecs have them. */
export class RandomValues {
  private readonly names: Names;
  private readonly random: () => number;
  private readonly hyper: "bigint" | "number";
  private depth = 0;

  constructor(names: Names, random: () => number, hyper: "bigint" | "number") {
    this.names = names;
    this.random = random;
    this.hyper = hyper;
  }

  /**
   * A value that is a sequence of `bound + excess` elements. Of text each is one byte.
   * @param type  a sequence, or a typedef of one
   */
  ofLength(type: Type, bound: number, excess: number): unknown {
    const bare = withoutTypedefs(type);
    if (bare.kind === "string") return "s".repeat(bound + excess);
    if (bare.kind === "variable opaque") return this.bytes(bound + excess);
    if (bare.kind === "variable array") return this.array(bare.element, bound + excess);
    throw new Error(`a ${bare.kind} has no length`);
  }

  of(type: Type): unknown {
    switch (type.kind) {
      case "void":
        return undefined;
      case "bool":
        return this.below(2) === 1;
      case "int":
        return this.integer(...(type.range ?? [-(2 ** 31), 2 ** 31 - 1]));
      case "uint":
        return this.integer(...(type.range ?? [0, 2 ** 32 - 1]));
      case "hyper":
        return this.hyperOf(-(2n ** 63n), 2n ** 63n - 1n);
      case "uhyper":
        return this.hyperOf(0n, 2n ** 64n - 1n);
      case "float":
        return Math.fround(this.floating(FLOATS, 120));
      case "double":
        return this.floating(DOUBLES, 1000);
      case "quadruple":
        return this.bytes(16);
      case "enum":
        return this.pick(type.members).value;
      case "fixed opaque":
        return this.bytes(type.bound!.value);
      case "variable opaque":
        return this.bytes(this.length(type.bound?.value, LENGTH_MAX));
      case "string":
        return this.text(this.length(type.bound?.value, LENGTH_MAX));
      case "variable array":
        return this.array(type.element, this.length(type.bound?.value ?? ARRAY_LENGTH_MAX, ARRAY_LENGTH_MAX));
      case "fixed array":
        return this.array(type.element, type.bound!.value);
      case "optional":
        return this.optional(type.element);
      case "typedef":
        return this.of(type.target);
      case "struct":
        return this.fields(type.fields);
      case "union":
        return this.union(type);
      case "external":
        throw new Error(`nothing is known of ${type.name}`);
    }
  }

  private array(element: Type, length: number): unknown[] {
    return Array.from({ length }, () => this.of(element));
  }

  private optional(element: Type): unknown {
    if (this.depth >= DEPTH_MAX || this.below(2) === 0) return null;
    this.depth += 1;
    const value = this.of(element);
    this.depth -= 1;
    return isBoxed(element) ? { value } : value;
  }

  private fields(fields: readonly FieldModel[]): Record<string, unknown> {
    return Object.fromEntries(fields.map((field) => [this.names.field(field), this.of(field.type)]));
  }

  private union(union: UnionModel): Record<string, unknown> {
    const type = withoutTypedefs(union.discriminant.type);
    const [least, most] = ("range" in type && type.range) || [-Infinity, Infinity];
    const discriminant = this.pick(discriminants(union).filter((value) => least <= value && value <= most));
    const arm = union.arms.find(({ labels }) => labels.some(({ value }) => Number(value) === discriminant));
    const { field } = arm ?? union.otherwise ?? {};
    const number = type.kind.endsWith("hyper") ? BigInt(discriminant) : discriminant;
    const value = { [this.names.field(union.discriminant)]: type.kind === "bool" ? number === 1 : number };
    return field === undefined ? value : { ...value, ...this.fields([field]) };
  }

  private integer(least: number, most: number): number {
    if (this.below(EDGE_ODDS) === 0) return this.pick([least, least + 1, 0, 1, most - 1, most]);
    // Numbers of every size, most of which would never come up were all numbers as likely.
    const magnitude = Math.floor(2 ** (this.random() * Math.log2(most)));
    return least < 0 && this.below(2) === 0 ? Math.max(least, -magnitude) : magnitude;
  }

  private hyperOf(least: bigint, most: bigint): bigint | number {
    if (this.hyper === "number") {
      return this.integer(least < 0n ? Number.MIN_SAFE_INTEGER : 0, Number.MAX_SAFE_INTEGER);
    }
    if (this.below(EDGE_ODDS) === 0) {
      return this.pick([
        least,
        least + 1n,
        0n,
        1n,
        ...POWERS.filter((power) => power <= most),
        most - 1n,
        most,
      ]);
    }
    const bits = (BigInt(this.below(2 ** 32)) << 32n) | BigInt(this.below(2 ** 32));
    const shifted = bits >> BigInt(this.below(64));
    if (least === 0n) return shifted;
    return this.below(2) === 0 ? -(shifted >> 1n) : shifted >> 1n;
  }

  private floating(edges: readonly number[], exponentMax: number): number {
    const sign = this.below(2) === 0 ? 1 : -1;
    if (this.below(EDGE_ODDS) === 0) return this.pick([...SPECIAL, ...edges.map((edge) => sign * edge)]);
    return sign * this.random() * 2 ** ((2 * this.random() - 1) * exponentMax);
  }

  /** Empty and full ones as often as all others together. */
  private length(bound: number | undefined, most: number): number {
    if (bound === undefined && this.depth === 0 && this.below(LONG_ODDS) === 0) return LONG;
    const full = bound === undefined ? most : Math.min(bound, most);
    return this.pick([0, full, this.below(full + 1), this.below(full + 1)]);
  }

  private bytes(length: number): Uint8Array {
    return Uint8Array.from({ length }, () => this.below(256));
  }

  /** UTF-8 of exactly so many bytes; every second time of ASCII alone. */
  private text(lengthBytes: number): string {
    const pieces = this.below(2) === 0 ? PIECES : PIECES.filter((piece) => Buffer.byteLength(piece) === 1);
    let text = "";
    for (let left = lengthBytes; left > 0;) {
      const piece = this.pick(pieces.filter((candidate) => Buffer.byteLength(candidate) <= left));
      text += piece;
      left -= Buffer.byteLength(piece);
    }
    return text;
  }

  private pick<T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)]!;
  }

  private below(limit: number): number {
    return Math.floor(this.random() * limit);
  }
}

/** Values of the discriminant to choose from: all labels, and of those that only a default arm takes, some. */
export function discriminants(union: UnionModel): number[] {
  const labelled = union.arms.flatMap(({ labels }) => labels.map(({ value }) => Number(value)));
  if (reachableDefault(union) === undefined) return labelled;
  const type = discriminantType(union);
  return [...labelled, ...someOf(type).filter((value) => !labelled.includes(value))];
}

function someOf(type: ReturnType<typeof discriminantType>): number[] {
  switch (type.kind) {
    case "enum":
      return type.members.map(({ value }) => value);
    case "bool":
      return [0, 1];
    case "int":
      return [-(2 ** 31), -1, 12345, 2 ** 31 - 1];
    default:
      return [0, 12345, 2 ** 31, 2 ** 32 - 1];
  }
}
