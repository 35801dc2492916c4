import type { Names } from "../../../src/rpcgen/emit/names.ts";
import type { FieldModel, Type, UnionModel } from "../../../src/rpcgen/resolve/model.ts";
import { isBoxed } from "../../../src/rpcgen/resolve/recursion.ts";

type Fields = Readonly<Record<string, unknown>>;

const scratch = new DataView(new ArrayBuffer(8));

/**
 * What a value is, in one line of text that the C of `c-source.ts` writes in the same way: numbers in decimal, floating
 * point by its bits, text and bytes in hex digits, `[…]` for arrays, `-` or `+…` for optionals, `{…}` for structs,
 * `(discriminant:…)` for unions.
 */
export class ValueText {
  private readonly names: Names;

  constructor(names: Names) {
    this.names = names;
  }

  of(type: Type, value: unknown): string {
    switch (type.kind) {
      case "void":
        return "";
      case "bool":
        return value === true ? "1" : "0";
      case "int":
      case "uint":
      case "hyper":
      case "uhyper":
      case "enum":
        return String(value);
      case "float":
        scratch.setFloat32(0, value as number);
        return `f${hex(scratch.getUint32(0), 8)}`;
      case "double":
        scratch.setFloat64(0, value as number);
        return `d${hex(scratch.getBigUint64(0), 16)}`;
      case "string":
        return `x${Buffer.from(value as string).toString("hex")}`;
      case "fixed opaque":
      case "variable opaque":
      case "quadruple":
        return `x${Buffer.from(value as Uint8Array).toString("hex")}`;
      case "fixed array":
      case "variable array":
        return `[${(value as readonly unknown[]).map((item) => this.of(type.element, item)).join(",")}]`;
      case "optional":
        if (value === null) return "-";
        return `+${this.of(type.element, isBoxed(type.element) ? (value as Fields)["value"] : value)}`;
      case "typedef":
        return this.of(type.target, value);
      case "struct":
        return `{${type.fields.map((field) => this.field(field, value as Fields)).join(",")}}`;
      case "union":
        return this.union(type, value as Fields);
      case "external":
        throw new Error(`nothing is known of ${type.name}`);
    }
  }

  private field(field: FieldModel, value: Fields): string {
    return this.of(field.type, value[this.names.field(field)]);
  }

  private union(union: UnionModel, value: Fields): string {
    const discriminant = Number(value[this.names.field(union.discriminant)]);
    const arm = union.arms.find(({ labels }) => labels.some((label) => label.value === discriminant));
    const { field } = arm ?? union.otherwise ?? {};
    return `(${discriminant}:${field === undefined ? "" : this.field(field, value)})`;
  }
}

function hex(bits: number | bigint, digits: number): string {
  return bits.toString(16).padStart(digits, "0");
}
