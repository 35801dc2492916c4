/** Strings whose bytes are no UTF-8: read, and written as they were. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { decodeXdr, encodeXdr, stringCodec, stringFromBytes, stringToBytes } from "../../src/xdr/index.ts";

const bytes = (hex: string): Uint8Array => Uint8Array.from(Buffer.from(hex, "hex"));

test("bytes that are no UTF-8 stand alone in the string, and what is around them is read as always", () => {
  assert.is(stringFromBytes(bytes("636166e9")), "caf\udce9");
  assert.is(stringFromBytes(bytes("e9c3a9f09f9880ff")), "\udce9é\u{1f600}\udcff");
  assert.not(
    (stringFromBytes(bytes("636166e9")) as { isWellFormed?: () => boolean }).isWellFormed?.() ?? false,
  );
});

test("what Unicode's table 3-7 does not have is no UTF-8: overlong, a surrogate, beyond the last, cut off", () => {
  const cases = [
    "80",
    "c080",
    "c1bf",
    "e08080",
    "e09fbf",
    "eda080",
    "edbfbf",
    "f08fbfbf",
    "f4908080",
    "f5808080",
  ];
  for (const hex of [...cases, "c3", "e282", "f09d", "f09d84", "ff", "c328", "e28228"]) {
    const text = stringFromBytes(bytes(hex));
    const expected = [...bytes(hex)].map((byte) => String.fromCharCode(byte < 0x80 ? byte : 0xdc00 + byte));
    assert.is(text, expected.join(""), hex);
    assert.equal(stringToBytes(text), bytes(hex), hex);
  }
});

test("all strings of up to two bytes, and long ones of all kinds, come back as they were", () => {
  const codec = stringCodec();
  const sameAgain = (value: Uint8Array): void => {
    const message = encodeXdr(codec, stringFromBytes(value));
    if (Buffer.compare(message.subarray(4, 4 + value.length), value) !== 0)
      assert.unreachable("written otherwise");
    const again = stringToBytes(decodeXdr(codec, message));
    if (Buffer.compare(again, value) !== 0) assert.unreachable("read otherwise");
  };
  for (let one = 0; one < 256; one++) {
    sameAgain(Uint8Array.of(one));
    for (let other = 0; other < 256; other++) sameAgain(Uint8Array.of(one, other));
  }
  for (const part of ["ff", "61ff", "c3a9ff", "f09f9880e9"]) {
    sameAgain(bytes(part.repeat(Math.floor(100_000 / part.length))));
  }
});

test("the limit of a string counts its bytes, whatever they are", () => {
  const three = "\udcff\udcfe\udcfd";
  assert.is(encodeXdr(stringCodec(3), three).length, 8);
  assert.throws(() => encodeXdr(stringCodec(2), three), /^length 3 exceeds 2$/);
});

test("half a surrogate pair that stands for no byte has no bytes", () => {
  for (const text of ["\ud800", "\udc00", "\udc7f", "\udd00", "\udfff", "é\ud83d"]) {
    assert.throws(
      () => stringToBytes(text, "a.b"),
      /^a\.b: string contains a lone surrogate and cannot be encoded as UTF-8$/,
    );
  }
  assert.equal(stringToBytes("ä€\u{1f600}\0"), bytes("c3a4e282acf09f988000"));
});

test("the first and last character of each UTF-8 length are converted beside an invalid byte", () => {
  for (const code of [0, 0x7f, 0x80, 0x7ff, 0x800, 0xffff, 0x1_0000, 0x10_ffff]) {
    const character = String.fromCodePoint(code);
    const encoded = Uint8Array.of(0xff, ...Buffer.from(character));
    assert.is(stringFromBytes(encoded), `\udcff${character}`);
    assert.equal(stringToBytes(`\udcff${character}`), encoded);
  }
});

test.run();
