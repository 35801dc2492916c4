/**
 * Generates the shortcut of a Python reader, which decodes a struct of numbers, opaques and strings without calling the
 * reader's methods. In Python, those calls cost more than the decoding itself.
 *
 * A shortcut only accepts input. It leaves anything unusual to the plain statements that follow it, which alone raise
 * errors and apply the decoding options.
 */
import type { StructModel, Type } from "../resolve/model.ts";
import { suite } from "./python-syntax.ts";
import type { TargetModule } from "./target-module.ts";

/** The format character of Python's `struct` module for each XDR number. */
const FORMATS: Partial<Record<Type["kind"], string>> = {
  int: "i",
  uint: "I",
  hyper: "q",
  uhyper: "Q",
  float: "f",
  double: "d",
};

/** A number that a shortcut unpacks, and the variable or field that receives it. */
interface Unpacked {
  readonly target: string;
  readonly format: string;
}

export class PythonShortcuts {
  private readonly module: TargetModule;
  private readonly layouts = new Set<string>();

  constructor(module: TargetModule) {
    this.module = module;
  }

  /** The module's definitions that the shortcuts have used so far. */
  get definitions(): string[] {
    return [...this.layouts].map((layout) => `_unpack_${layout} = xdr.unpacker("${layout}")`);
  }

  /** Returns the format character of a number, unless the number has a narrower range or is another module's type. */
  formatOf(declared: Type): string | undefined {
    const type = this.resolve(declared);
    return "range" in type && type.range !== undefined ? undefined : FORMATS[type.kind];
  }

  /** Returns the statements of the shortcut, or none if the struct has other fields or would gain nothing. */
  of(struct: StructModel): string[] {
    const { module } = this;
    if (struct.fields.length < 2) return [];
    const steps = ["_data, _at = r.data, r.at", `v = xdr.allocate(${module.name(struct)})`];
    let numbers: Unpacked[] = [];
    for (const field of struct.fields) {
      const target = `v.${module.name(field)}`;
      const format = this.formatOf(field.type);
      if (format !== undefined) {
        numbers.push({ target, format });
        continue;
      }
      const type = this.resolve(field.type);
      if (type.kind !== "variable opaque" && type.kind !== "string") return [];
      const isText = type.kind === "string" && type.isBytes !== true;
      numbers.push({ target: "_length", format: "I" });
      steps.push(
        this.unpack(numbers),
        ...suite(`if _length > ${module.bound(type.bound)}`, ["raise xdr.ShortcutMiss"]),
        `_start = _at + ${bytesOf(numbers)}`,
        "_at = _start + _length",
        `${target} = _data[_start:_at]${isText ? '.decode("utf-8", "surrogateescape")' : ""}`,
        ...suite("while _at % 4", [...suite("if _data[_at]", ["raise xdr.ShortcutMiss"]), "_at += 1"]),
      );
      numbers = [];
    }
    // A slice that is cut short raises no error. Either the next unpacking or the explicit check detects it.
    if (numbers.length > 0) steps.push(this.unpack(numbers), `r.at = _at + ${bytesOf(numbers)}`);
    else steps.push(...suite("if _at > r.size", ["raise xdr.ShortcutMiss"]), "r.at = _at");
    return [...suite("try", [...steps, "return v"]), ...suite("except xdr.SHORTCUT_MISSES", [])];
  }

  private unpack(numbers: readonly Unpacked[]): string {
    const layout = numbers.map(({ format }) => format).join("");
    const targets = numbers.map(({ target }) => target).join(", ");
    this.layouts.add(layout);
    return `${numbers.length === 1 ? `(${targets},)` : targets} = _unpack_${layout}(_data, _at)`;
  }

  /** Follows the typedefs of this module. */
  private resolve(type: Type): Type {
    return type.kind === "typedef" && !this.module.isImported(type) ? this.resolve(type.target) : type;
  }
}

function bytesOf(numbers: readonly Unpacked[]): number {
  return numbers.reduce((bytes, { format }) => bytes + ("qQd".includes(format) ? 8 : 4), 0);
}
