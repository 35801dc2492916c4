import {
  discriminantType,
  type FieldModel,
  type Type,
  type UnionModel,
} from "../../../src/rpcgen/resolve/model.ts";
import { tailLink } from "../../../src/rpcgen/resolve/recursion.ts";
import type { Chance } from "./chance.ts";
import { type Item, type ItemKind, type Items, type Part, paddingOf, word } from "./items.ts";

/** How far random values go into types that contain themselves. */
const DEPTH_MAX = 6;
const LIST_MAX = 12;

const WORDS = [0, 1, 2, 0x7f, 0xff, 0x7fff_ffff, 0x8000_0000, 0xffff_fffe, 0xffff_ffff];
/** Zero and minus zero, the infinities, quiet and signalling NaN, the least number that is not zero. */
const FLOATS = [0, 0x8000_0000, 0x7f80_0000, 0xff80_0000, 0x7fc0_0000, 0x7f80_0001, 0xffff_ffff, 1];
const DOUBLES = FLOATS.map((high) => (high & 0x7f80_0000 ? (high & 0x8000_0000) | 0x7ff0_0000 : high));
/** All of them are UTF-8, one to four bytes long, the byte order mark and a noncharacter among them. */
const CHARACTERS = ["a", "Z", " ", "\0", "é", "ß", "€", "\ufeff", "\uffff", "𝄞", "\u{10ffff}"].map((text) =>
  Buffer.from(text),
);

/** Makes random values of the types of a `.x` file, as items of a message. */
export class RandomItems {
  private readonly chance: Chance;
  private readonly part: Part;
  private readonly excessOdds: number;
  private readonly items: Items;

  /**
   * @param items  where they are put
   * @param excessOdds  one in so many lengths is, in good order, beyond its bound; `Infinity`: none
   */
  constructor(items: Items, part: Part, chance: Chance, excessOdds: number) {
    this.items = items;
    this.part = part;
    this.chance = chance;
    this.excessOdds = excessOdds;
  }

  put(type: Type, name: string, depth: number = 0): void {
    switch (type.kind) {
      case "void":
        return;
      case "int":
      case "uint":
        this.add(type.kind, name, this.number());
        return;
      case "hyper":
      case "uhyper":
        this.add("hyper", name, Buffer.concat([this.number(), this.number()]));
        return;
      case "float":
        this.add("float", name, this.chance.oneIn(3) ? word(this.chance.pick(FLOATS)) : this.chance.bytes(4));
        return;
      case "double":
        this.add("double", name, this.double());
        return;
      case "quadruple":
        this.add("opaque", name, this.chance.bytes(16));
        return;
      case "bool":
        this.add("bool", name, word(this.chance.below(2)));
        return;
      case "enum": {
        const members = type.members.map((member) => member.value);
        this.add("enum", name, word(this.chance.pick(members)), undefined, members);
        return;
      }
      case "fixed opaque":
        this.addPadded("opaque", name, this.chance.bytes(type.bound!.value), type.bound!.value);
        return;
      case "variable opaque":
      case "string":
        this.addBytes(type.kind === "string" ? "text" : "opaque", name, type.bound?.value ?? 64);
        return;
      default:
        this.putCompound(type, name, depth);
    }
  }

  private putCompound(type: Type, name: string, depth: number): void {
    switch (type.kind) {
      case "fixed array":
        for (let left = type.bound!.value; left > 0; left--) this.put(type.element, name, depth + 1);
        return;
      case "variable array": {
        const count = this.length(type.bound?.value ?? 4);
        this.add("count", name, word(count), type.bound?.value);
        for (let left = count; left > 0; left--) this.put(type.element, name, depth + 1);
        return;
      }
      case "optional": {
        const isThere = depth < DEPTH_MAX && this.chance.oneIn(2);
        this.add("flag", name, word(isThere ? 1 : 0));
        if (isThere) this.put(type.element, name, depth + 1);
        return;
      }
      case "typedef":
        this.put(type.target, name, depth);
        return;
      case "struct": {
        const tail = tailLink(type);
        const links =
          tail === undefined || depth > 3 ? 0 : this.chance.below(this.chance.pick([1, 4, LIST_MAX]));
        const fields = type.fields.filter((field) => field !== tail);
        this.putFields(fields, depth);
        for (let left = links; left > 0; left--) {
          this.add("flag", tail!.name, word(1));
          this.putFields(fields, depth);
        }
        if (tail !== undefined) this.add("flag", tail.name, word(0));
        return;
      }
      case "union":
        this.putUnion(type, depth);
        return;
      default:
        throw new Error(`no value of ${type.kind} can be made`);
    }
  }

  private putFields(fields: readonly FieldModel[], depth: number): void {
    for (const { type, name } of fields) this.put(type, name, depth + 1);
  }

  private putUnion(union: UnionModel, depth: number): void {
    const type = discriminantType(union);
    const labels = union.arms.flatMap((arm) => arm.labels.map((label) => Number(label.value)));
    const members = type.kind === "enum" ? type.members.map((member) => member.value) : labels;
    const value = this.chance.pick(members);
    this.add("discriminant", union.discriminant.name, word(value), undefined, members);
    const arm =
      union.arms.find((one) => one.labels.some((label) => label.value === value)) ?? union.otherwise;
    if (arm?.field !== undefined) this.put(arm.field.type, arm.field.name, depth + 1);
  }

  private addBytes(kind: "opaque" | "text", name: string, bound: number): void {
    const length = this.length(bound);
    const content = kind === "opaque" ? this.chance.bytes(length) : this.text(length);
    this.add("length", name, word(content.length), bound);
    this.addPadded(kind, name, content, bound);
  }

  private addPadded(kind: "opaque" | "text", name: string, content: Buffer, bound: number): void {
    this.add(kind, name, content, bound);
    this.add("padding", name, Buffer.alloc(paddingOf(content.length)));
  }

  private add(
    kind: ItemKind,
    name: string,
    bytes: Buffer,
    bound?: number,
    members?: readonly number[],
  ): void {
    const item: Item = { kind, part: this.part, name, bytes, bound, members };
    this.items.push(item);
  }

  /** Any length is as likely as another, but for none, all there may be, and, where that is asked for, too many. */
  private length(bound: number): number {
    if (this.excessOdds !== Number.POSITIVE_INFINITY && this.chance.oneIn(this.excessOdds))
      return bound + this.chance.between(1, 5);
    return this.chance.oneIn(6) ? this.chance.pick([0, bound]) : this.chance.below(bound + 1);
  }

  /** UTF-8 of at most so many bytes. */
  private text(lengthMax: number): Buffer {
    const characters: Buffer[] = [];
    let length = 0;
    while (length < lengthMax) {
      const character = this.chance.pick(CHARACTERS);
      const fitting = length + character.length <= lengthMax ? character : CHARACTERS[0]!;
      characters.push(fitting);
      length += fitting.length;
    }
    return Buffer.concat(characters);
  }

  private number(): Buffer {
    return word(this.chance.oneIn(3) ? this.chance.pick(WORDS) : this.chance.word());
  }

  private double(): Buffer {
    if (!this.chance.oneIn(3)) return this.chance.bytes(8);
    return Buffer.concat([word(this.chance.pick(DOUBLES)), word(this.chance.pick([0, 1]))]);
  }
}
