/** Uses everything that `sundial-kv/xdr` exports. */
import assert from "node:assert/strict";
import {
  boolCodec,
  type Codec,
  decodeXdr,
  doubleCodec,
  encodeXdr,
  floatCodec,
  hyperCodec,
  hyperNumberCodec,
  int32Codec,
  outOfRange,
  quadrupleCodec,
  quadrupleFromNumber,
  quadrupleToNumber,
  stringCodec,
  UNBOUNDED,
  uhyperCodec,
  uhyperNumberCodec,
  uint32Codec,
  varOpaqueCodec,
  voidCodec,
  XdrError,
  type XdrErrorCode,
  XdrReader,
  type XdrReaderOptions,
  XdrWriter,
} from "sundial-kv/xdr";

interface Point {
  readonly x: number;
  readonly label: string;
}

const pointCodec: Codec<Point> = {
  encode(writer: XdrWriter, { x, label }: Point): void {
    writer.int32(x, "point.x");
    writer.string(label, 8, "point.label");
  },
  decode: (reader: XdrReader): Point => ({
    x: reader.int32("point.x"),
    label: reader.string(8, "point.label"),
  }),
};

function goesThrough<T>(codec: Codec<T>, value: T, hex: string): void {
  const bytes = encodeXdr(codec, value);
  assert.equal(Buffer.from(bytes).toString("hex"), hex);
  assert.deepEqual(decodeXdr(codec, bytes), value);
}

export function useXdr(): void {
  goesThrough(pointCodec, { x: -2, label: "abc" }, "fffffffe0000000361626300");
  goesThrough(voidCodec, undefined, "");
  goesThrough(boolCodec, true, "00000001");
  goesThrough(int32Codec, -1, "ffffffff");
  goesThrough(uint32Codec, 0xffffffff, "ffffffff");
  goesThrough(hyperCodec, -1n, "ffffffffffffffff");
  goesThrough(uhyperCodec, 1n, "0000000000000001");
  goesThrough(hyperNumberCodec, -1, "ffffffffffffffff");
  goesThrough(uhyperNumberCodec, 2 ** 32, "0000000100000000");
  goesThrough(floatCodec, 1.5, "3fc00000");
  goesThrough(doubleCodec, 1.5, "3ff8000000000000");
  goesThrough(quadrupleCodec, quadrupleFromNumber(1), `3fff${"0".repeat(28)}`);
  goesThrough(stringCodec(3), "ab", "0000000261620000");
  goesThrough(varOpaqueCodec(UNBOUNDED), new Uint8Array([7]), "0000000107000000");
  assert.equal(quadrupleToNumber(quadrupleFromNumber(0.1)), 0.1);

  const options: XdrReaderOptions = { allowNonZeroPadding: true, allowTrailingBytes: true, depthLimit: 4 };
  const reader = new XdrReader(Buffer.from("0000000161ffffff00000000", "hex"), options);
  assert.equal(reader.string(1), "a");
  reader.finish();
  const writer = new XdrWriter(64);
  writer.arrayLength([1, 2], 2, "list");
  writer.int32Array([1, 2]);
  assert.equal(writer.copy().length, 12);
  assert.throws(
    () => decodeXdr(boolCodec, Buffer.from("00000002", "hex")),
    (error) => {
      assert.ok(error instanceof XdrError);
      const code: XdrErrorCode = error.code;
      assert.equal(code, "XDR_BAD_BOOL");
      return true;
    },
  );
  assert.equal(outOfRange(-1, "unsigned int", "point.x").code, "XDR_OUT_OF_RANGE");
}
