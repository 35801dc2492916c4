import type { EnumModel, ScalarType } from "../rpcgen/resolve/model.ts";
import { intWithin, narrowInt, XdrError, type XdrReader, type XdrWriter } from "../xdr/index.ts";
import { fromHex, opaquePart, toHex } from "./bytes.ts";
import { expected, listed } from "./misfit.ts";
import type { Json, Part } from "./part.ts";

const DECIMAL = /^-?\d{1,20}$/;
const NAN = /^NaN\((\w+)\)$/;
const TWO_32 = 0x1_0000_0000;
/** A 64-bit integer whose upper 32 bits are below this limit fits exactly in a JavaScript number. */
const SAFE_HIGH = 0x20_0000;

export function scalarPart({ kind, range }: ScalarType): Part {
  switch (kind) {
    case "int":
    case "uint": {
      const [low, high] = range ?? (kind === "int" ? [-(2 ** 31), 2 ** 31 - 1] : [0, TWO_32 - 1]);
      const encode = (writer: XdrWriter, value: unknown): void => {
        if (!Number.isInteger(value)) throw expected("a whole number", value);
        writer.int32(intWithin(value as number, low, high) | 0);
      };
      const read: (reader: XdrReader) => number =
        kind === "int" ? (reader) => reader.int32() : (reader) => reader.uint32();
      return { encode, decode: range === undefined ? read : (reader) => narrowInt(read(reader), low, high) };
    }
    case "hyper":
    case "uhyper":
      return hyperPart(kind);
    case "float":
    case "double":
      return floatPart(kind);
    case "quadruple":
      return opaquePart({ kind: "fixed opaque", bound: { value: 16, constant: undefined } }, false);
    case "bool":
      return {
        decode: (reader) => reader.bool(),
        encode(writer, value) {
          if (typeof value !== "boolean") throw expected("true or false", value);
          writer.bool(value);
        },
      };
  }
}

function hyperPart(kind: "hyper" | "uhyper"): Part {
  return {
    decode(reader) {
      const high = kind === "hyper" ? reader.int32() : reader.uint32();
      const low = reader.uint32();
      return String(Math.abs(high) < SAFE_HIGH ? high * TWO_32 + low : (BigInt(high) << 32n) + BigInt(low));
    },
    encode(writer, value) {
      if (!(typeof value === "string" ? DECIMAL.test(value) : Number.isSafeInteger(value)))
        throw expected('a whole number in quotes, as in "12"', value);
      writer[kind](BigInt(value as string | number));
    },
  };
}

function floatPart(kind: "float" | "double"): Part {
  const usualNan = kind === "float" ? "7fc00000" : "7ff8000000000000";
  const isNan = (bytes: Uint8Array): boolean =>
    Number.isNaN(Buffer.from(bytes)[kind === "float" ? "readFloatBE" : "readDoubleBE"]());
  return {
    decode(reader: XdrReader): Json {
      const { position } = reader;
      const number = reader[kind]();
      if (Object.is(number, -0)) return "-0";
      if (Number.isFinite(number)) return kind === "float" ? shortest(number) : number;
      const bits = toHex(reader.viewFrom(position));
      return !Number.isNaN(number) || bits === usualNan ? String(number) : `NaN(${bits})`;
    },
    encode(writer, value) {
      const nan = fromHex(value === "NaN" ? usualNan : typeof value === "string" && NAN.exec(value)?.[1]);
      if (nan?.length === usualNan.length / 2 && isNan(nan)) return writer.encoded(nan);
      const fits =
        typeof value === "number" && Number.isFinite(kind === "float" ? Math.fround(value) : value);
      if (!fits && value !== "Infinity" && value !== "-Infinity" && value !== "-0")
        throw expected(`a number that fits a ${kind}, "Infinity", "-Infinity", "NaN" or "-0"`, value);
      writer[kind](Number(value));
    },
  };
}

/** The number with the fewest digits that is the same float: 0.1, not 0.10000000149011612. */
function shortest(float: number): number {
  for (let digits = 1; ; digits++) {
    const number = Number(float.toPrecision(digits));
    if (Math.fround(number) === float) return number;
  }
}

export function enumPart({ name, members }: EnumModel): Part {
  // If several members have the same value, decoding returns the name of the first.
  const names = new Map(members.toReversed().map((member) => [member.value, member.name]));
  const values = new Map(members.map((member) => [member.name, member.value]));
  return {
    decode(reader) {
      const value = reader.int32();
      const known = names.get(value);
      if (known !== undefined || reader.allowsUnknownEnums) return known ?? value;
      throw new XdrError("XDR_BAD_ENUM", `${value} is not a member of the enum ${name}`);
    },
    encode(writer, value) {
      const number = names.has(value as number) ? (value as number) : values.get(value as string);
      if (number === undefined) throw expected(`one of ${listed([...values.keys()])}`, value, "XDR_BAD_ENUM");
      writer.int32(number);
    },
  };
}
