import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  decodeXdr,
  encodeXdr,
  floatCodec,
  varOpaqueCodec,
  XdrError,
  XdrReader,
} from "../../src/xdr/index.ts";

const codec = varOpaqueCodec();

test("decoded bytes have a buffer of their own, which can be transferred", () => {
  for (const length of [0, 0, 1, 64, 65, 100_000]) {
    const input = encodeXdr(codec, new Uint8Array(length).fill(7));
    const decoded = [decodeXdr(codec, input), new XdrReader(input.subarray(4)).fixedOpaque(length)];
    input.fill(0);
    for (const bytes of decoded)
      assert.equal(new Uint8Array(bytes.buffer.transfer()), new Uint8Array(length).fill(7));
  }
});

test("with the option views, decoded bytes share the memory of the input", () => {
  const input = encodeXdr(codec, Uint8Array.of(1, 2, 3));
  assert.is(decodeXdr(codec, input, { views: true }).buffer, input.buffer);
});

test("a finite number that a float cannot hold is rejected", () => {
  for (const number of [1e39, -1e39])
    assert.throws(
      () => encodeXdr(floatCodec, number),
      (error: unknown) => error instanceof XdrError && error.code === "XDR_OUT_OF_RANGE",
    );
  for (const number of [3.4028235e38, Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY])
    assert.is(decodeXdr(floatCodec, encodeXdr(floatCodec, number)), Math.fround(number));
});

test.run();
