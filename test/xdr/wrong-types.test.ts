/**
 * Values of another JavaScript type than belongs there, as a program without types passes them: refused, with the field
 * named, and nothing that is encoded later suffers.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  type Codec,
  doubleCodec,
  encodeXdr,
  floatCodec,
  hyperCodec,
  hyperNumberCodec,
  stringCodec,
  uhyperCodec,
  uint32Codec,
  varOpaqueCodec,
  XdrError,
  XdrWriter,
} from "../../src/xdr/index.ts";
import { hex } from "../support/bytes.ts";
import { gauntletArraysCodec } from "../support/gauntlet/gen/gauntlet.ts";

type Write = (writer: XdrWriter, value: never) => void;

/** Has no text of its own. */
const BARE = Object.create(null) as unknown;
const NOTHING_PROPER: readonly unknown[] = [
  ...[undefined, null, true, Symbol("s"), {}, BARE, { length: 2 }, { length: "2" }, { length: -8 }],
  ...[new Date(0), new Set([1]), new ArrayBuffer(8), new DataView(new ArrayBuffer(8)), () => 1],
];
const NUMBERS: readonly unknown[] = [42, Number.NaN, 1.5, 7n];
const LISTS: readonly unknown[] = [[1, 2], ["a"], new Uint16Array(2)];
const BYTES = new Uint8Array(2);

const CASES: readonly (readonly [string, Write, readonly unknown[]])[] = [
  ["string", (to, value) => to.string(value, 100, "s.f"), [...NUMBERS, ...LISTS, BYTES]],
  ["opaque<>", (to, value) => to.varOpaque(value, 100, "s.f"), [...NUMBERS, ...LISTS, "ab", ""]],
  ["opaque[2]", (to, value) => to.fixedOpaque(value, 2, "s.f"), [...NUMBERS, ...LISTS, "ab"]],
  ["quadruple", (to, value) => to.quadruple(value, "s.f"), [...NUMBERS, ...LISTS, "sixteen letters."]],
  [
    "array<>",
    (to, value) => to.arrayLength(value, 100, "s.f"),
    [...NUMBERS, BYTES, "ab", new Uint16Array(2)],
  ],
  ["array[2]", (to, value) => to.fixedArrayLength(value, 2, "s.f"), [...NUMBERS, BYTES, "ab"]],
  ["bool", (to, value) => to.bool(value, "s.f"), [0, 1, 1n, "true"].concat(NUMBERS as never)],
  ["float", (to, value) => to.float(value, "s.f"), [7n, "5", ...LISTS]],
  ["double", (to, value) => to.double(value, "s.f"), [7n, "5", ...LISTS]],
  ["hyper", (to, value) => to.hyper(value, "s.f"), [5, "5", ...LISTS]],
  ["unsigned hyper", (to, value) => to.uhyper(value, "s.f"), [5, "5", ...LISTS]],
  ["hyper of a number", (to, value) => to.hyperNumber(value, "s.f"), [Number.NaN, 1.5, 5n, "5", ...LISTS]],
  ["int", (to, value) => to.int32(value, "s.f"), [Number.NaN, 1.5, 5n, "5", ...LISTS]],
  ["unsigned int", (to, value) => to.uint32(value, "s.f"), [Number.NaN, 1.5, 5n, "5", ...LISTS]],
];

for (const [type, write, others] of CASES) {
  test(`${type}: a value of another JavaScript type is refused, and the writer stays sound`, () => {
    const wrong = type === "bool" ? NOTHING_PROPER.filter((value) => value !== true) : NOTHING_PROPER;
    for (const value of [...wrong, ...others]) {
      const writer = new XdrWriter(16);
      writer.uint32(1);
      assert.throws(
        () => write(writer, value as never),
        (error: unknown) =>
          error instanceof XdrError && error.code === "XDR_OUT_OF_RANGE" && error.field === "s.f",
      );
      writer.truncate(4);
      writer.uint32(2);
      writer.string("abcdefgh", 8);
      assert.is(hex(writer.view()), "00000001 00000002 00000008 61626364 65666768");
    }
  });
}

test("encodeXdr: what was encoded before and what is encoded after a mistyped value is right", () => {
  const codecs = [stringCodec(), varOpaqueCodec(), hyperCodec, hyperNumberCodec, uhyperCodec, floatCodec];
  for (const codec of [...codecs, doubleCodec] as readonly Codec<unknown>[]) {
    for (const value of NOTHING_PROPER) {
      const before = encodeXdr(uint32Codec, 0x11223344);
      assert.throws(
        () => encodeXdr(codec, value),
        (error: unknown) => error instanceof XdrError,
      );
      const after = encodeXdr(stringCodec(), "ok");
      assert.equal([hex(before), hex(after)], ["11223344", "00000002 6f6b0000"]);
    }
  }
});

test("encodeXdr: a codec that gives the writer a length that is none, or goes back too far, is not believed", () => {
  const spoiling: readonly ((writer: XdrWriter) => void)[] = [
    (writer) => writer.int32Array({ length: "x" } as never),
    (writer) => writer.int32Array({ length: -2 } as never),
    (writer) => writer.uint32Array(5 as never),
    (writer) => writer.encoded({ length: -8 } as never),
    (writer) => writer.truncate(-4),
    (writer) => writer.truncate(Number.NaN),
  ];
  for (const encode of spoiling) {
    const before = encodeXdr(uint32Codec, 0x11223344);
    assert.throws(() => encodeXdr({ encode, decode: () => undefined }, undefined));
    const after = encodeXdr(uint32Codec, 2);
    assert.equal([hex(before), hex(after)], ["11223344", "00000002"]);
  }
});

test("generated code: what is no array where one belongs is refused, by the name of its field", () => {
  const proper = { pair: [1, 2], words: [3], items: [] };
  const before = hex(encodeXdr(gauntletArraysCodec, proper as never));
  for (const field of ["pair", "words", "items"]) {
    for (const value of [...NOTHING_PROPER, 42, "ab", BYTES]) {
      assert.throws(
        () => encodeXdr(gauntletArraysCodec, { ...proper, [field]: value } as never),
        (error: unknown) => error instanceof XdrError && error.field === `gauntlet_arrays.${field}`,
      );
    }
  }
  assert.is(hex(encodeXdr(gauntletArraysCodec, proper as never)), before);
});

test("Uint8Arrays of all kinds are bytes, also those of another realm", async () => {
  const { runInNewContext } = await import("node:vm");
  const foreign = runInNewContext("Uint8Array.of(97, 98)") as Uint8Array;
  const shared = new Uint8Array(new SharedArrayBuffer(2));
  shared.set([97, 98]);
  for (const bytes of [foreign, shared, Buffer.from("ab"), Uint8Array.of(97, 98)]) {
    assert.is(hex(encodeXdr(varOpaqueCodec(), bytes)), "00000002 61620000");
  }
});

test("an error shows what was found, and not all of it", () => {
  const writer = new XdrWriter();
  assert.throws(() => writer.string(42 as never, 9, "p.name"), /^p\.name: 42 is not of type string$/);
  assert.throws(() => writer.int32("42" as never, "p.size"), /^p\.size: "42" is not of type int$/);
  assert.throws(() => writer.varOpaque(new Date(0) as never, 9), /^\[object Date\] is not of type opaque$/);
  assert.throws(() => writer.varOpaque("x".repeat(999) as never, 9), /^"x{40}…" is not of type opaque$/);
});

test("an error does not print the source of a function", () => {
  assert.throws(() => new XdrWriter().int32((() => 1) as never), /^a function is not of type int$/);
});

test.run();
