/** Decides whether bytes are values of a type of a `.x` file (RFC 4506), by the model and without the code under test. */
import type { StructModel, Type, UnionModel } from "../../../src/rpcgen/resolve/model.ts";
import { tailLink } from "../../../src/rpcgen/resolve/recursion.ts";
import { RECURSION } from "./gauntlet-model.ts";

/** Deeper values are refused (`XdrReaderOptions.depthLimit`); how deep they may be RFC 4506 does not say. */
const DEPTH_LIMIT = 128;

/** A float or double that is not a number, and may come back as another one: JavaScript has only one. */
export interface NotANumber {
  readonly at: number;
  readonly size: 4 | 8;
}

interface Pending {
  readonly type: Type;
  /** Trees around it. */
  readonly depth: number;
  /** It is the rest of a list, and no deeper than the part of it before. */
  readonly isTail: boolean;
}

/** A walk over one value. What is still to come lies on a stack of its own, so that no value is too deep for it. */
class Walk {
  at: number;
  readonly notNumbers: NotANumber[] = [];
  private readonly bytes: Buffer;
  private readonly correctsBools: boolean;
  private readonly pending: Pending[] = [];

  constructor(bytes: Buffer, start: number, correctsBools: boolean) {
    this.correctsBools = correctsBools;
    this.bytes = bytes;
    this.at = start;
  }

  /** Returns whether there is a value of the type at `at`, which is then behind it. */
  pass(type: Type): boolean {
    this.pending.push({ type, depth: 0, isTail: false });
    for (let next = this.pending.pop(); next !== undefined; next = this.pending.pop())
      if (!this.step(next)) return false;
    return true;
  }

  private step({ type, depth, isTail }: Pending): boolean {
    switch (type.kind) {
      case "void":
        return true;
      case "int":
      case "uint":
        return this.skip(4);
      case "hyper":
      case "uhyper":
        return this.skip(8);
      case "quadruple":
        return this.skip(16);
      case "float":
      case "double":
        return this.float(type.kind === "float" ? 4 : 8);
      case "bool":
        return this.flag() !== undefined;
      case "enum": {
        const value = this.int();
        return type.members.some((member) => member.value === value);
      }
      case "fixed opaque":
        return this.padded(type.bound!.value);
      case "variable opaque":
      case "string":
        return this.counted(type.bound?.value);
      case "optional": {
        const isThere = this.flag();
        if (isThere === true) this.pending.push({ type: type.element, depth, isTail });
        return isThere !== undefined;
      }
      case "typedef":
        this.pending.push({ type: type.target, depth, isTail });
        return true;
      case "fixed array":
        this.elements(type.element, type.bound!.value, depth);
        return true;
      case "variable array":
        return this.array(type.element, type.bound?.value, depth);
      case "struct":
        return this.struct(type, depth, isTail);
      case "union":
        return this.union(type, depth);
      case "external":
        throw new Error(`nothing is known of ${type.name}`);
    }
  }

  private struct(struct: StructModel, depth: number, isTail: boolean): boolean {
    const inside = RECURSION.isRecursive(struct) && !isTail ? depth + 1 : depth;
    if (inside > DEPTH_LIMIT) return false;
    const tail = tailLink(struct);
    for (const field of struct.fields.toReversed())
      this.pending.push({ type: field.type, depth: inside, isTail: field === tail });
    return true;
  }

  private union(union: UnionModel, depth: number): boolean {
    const start = this.at;
    if (!this.step({ type: union.discriminant.type, depth, isTail: false })) return false;
    const value = this.bytes.readInt32BE(start);
    const arm =
      union.arms.find(({ labels }) => labels.some((label) => label.value === value)) ?? union.otherwise;
    if (arm?.field !== undefined) this.pending.push({ type: arm.field.type, depth, isTail: false });
    return arm !== undefined;
  }

  private array(element: Type, bound: number = 0xffff_ffff, depth: number): boolean {
    const count = this.uint();
    // No type of the models that this is for takes less than a word.
    if (count === undefined || count > bound || count * 4 > this.bytes.length - this.at) return false;
    this.elements(element, count, depth);
    return true;
  }

  private elements(type: Type, count: number, depth: number): void {
    for (let left = count; left > 0; left--) this.pending.push({ type, depth, isTail: false });
  }

  private counted(bound: number = 0xffff_ffff): boolean {
    const length = this.uint();
    return length !== undefined && length <= bound && this.padded(length);
  }

  private padded(length: number): boolean {
    const padding = -length & 3;
    if (!this.skip(length + padding)) return false;
    return this.bytes.subarray(this.at - padding, this.at).every((byte) => byte === 0);
  }

  private float(size: 4 | 8): boolean {
    const { at } = this;
    if (!this.skip(size)) return false;
    if (isNotANumber(this.bytes, { at, size })) this.notNumbers.push({ at, size });
    return true;
  }

  private flag(): boolean | undefined {
    const value = this.uint();
    if (this.correctsBools && value !== undefined && value > 1) {
      this.bytes.writeUInt32BE(1, this.at - 4);
      return true;
    }
    return value === 0 || value === 1 ? value === 1 : undefined;
  }

  private int(): number | undefined {
    return this.skip(4) ? this.bytes.readInt32BE(this.at - 4) : undefined;
  }

  private uint(): number | undefined {
    return this.skip(4) ? this.bytes.readUInt32BE(this.at - 4) : undefined;
  }

  private skip(count: number): boolean {
    if (count > this.bytes.length - this.at) return false;
    this.at += count;
    return true;
  }
}

export function isNotANumber(bytes: Buffer, { at, size }: NotANumber): boolean {
  return Number.isNaN(size === 4 ? bytes.readFloatBE(at) : bytes.readDoubleBE(at));
}

/**
 * Whether `bytes` are, from `start` to their end, one value of `type`.
 * @param correctsBools  accept any nonzero bool, and change it to 1 in `bytes`
 * @returns the places in them where a number is none; undefined: they are no value of the type
 */
export function readWhole(
  type: Type,
  bytes: Buffer,
  start: number = 0,
  correctsBools: boolean = false,
): NotANumber[] | undefined {
  const walk = new Walk(bytes, start, correctsBools);
  return walk.pass(type) && walk.at === bytes.length ? walk.notNumbers : undefined;
}
