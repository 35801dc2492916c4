/** `encodeXdr` and `decodeXdr` use a writer and a reader again and again: nobody must notice. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  type Codec,
  decodeXdr,
  encodeXdr,
  int32Codec,
  stringCodec,
  varOpaqueCodec,
  XdrError,
  XdrWriter,
} from "../../src/xdr/index.ts";
import { hex } from "../support/bytes.ts";

const KIB = 1024;
const opaqueCodec = varOpaqueCodec();

function opaque(length: number, fill: number): { readonly value: Uint8Array; readonly encoded: string } {
  const value = new Uint8Array(length).fill(fill);
  const writer = new XdrWriter();
  writer.varOpaque(value, length);
  return { value, encoded: hex(writer.view()) };
}

function throwsXdrError(action: () => unknown): void {
  assert.throws(action, (error: unknown) => error instanceof XdrError);
}

test("encodeXdr: bytes that were handed out do not change, whatever is encoded after them", () => {
  // Small and large ones, so that they meet the end of the shared buffer in many ways.
  const lengths = Array.from({ length: 400 }, (_, i) => (i * 997) % (i % 50 === 0 ? 300 * KIB : 3 * KIB));
  const made = lengths.map((length, i) => {
    const { value, encoded } = opaque(length, i % 256);
    return { bytes: encodeXdr(opaqueCodec, value), encoded };
  });
  for (const { bytes, encoded } of made) assert.is(hex(bytes), encoded);
});

test("encodeXdr: a value that fails leaves nothing behind, however far it came", () => {
  for (const length of [0, 10, 200 * KIB]) {
    const failing: Codec<Uint8Array> = {
      encode(writer, value) {
        writer.varOpaque(value, value.length);
        throw new XdrError("XDR_OUT_OF_RANGE", "no");
      },
      decode: () => new Uint8Array(0),
    };
    const before = encodeXdr(int32Codec, 1);
    throwsXdrError(() => encodeXdr(failing, new Uint8Array(length)));
    const behind = encodeXdr(int32Codec, 2);
    assert.equal([hex(before), hex(behind)], ["00000001", "00000002"]);
  }
});

test("encodeXdr: a codec may use it itself", () => {
  const nested: Codec<string> = {
    encode(writer, value) {
      writer.uint32(1);
      writer.varOpaque(encodeXdr(stringCodec(), value), 100);
      writer.uint32(2);
    },
    decode: () => "",
  };
  for (let i = 0; i < 3; i++) {
    assert.is(hex(encodeXdr(nested, "ab")), "00000001 00000008 00000002 61620000 00000002");
  }
});

test("encodeXdr: positions in a codec count from where its value begins, also when the buffer changes", () => {
  const measured: Codec<number> = {
    encode(writer, value) {
      assert.is(writer.position, 0);
      writer.uint32(0);
      writer.varOpaque(new Uint8Array(value), value);
      writer.patchUint32(0, writer.position);
    },
    decode: (reader) => reader.uint32(),
  };
  for (let i = 0; i < 300; i++) {
    const bytes = encodeXdr(measured, 1000);
    assert.is(bytes.length, 1008);
    assert.is(new DataView(bytes.buffer, bytes.byteOffset).getUint32(0), 1008);
  }
});

test("decodeXdr: a codec may use it itself, and one that failed does not spoil the next", () => {
  const inner = encodeXdr(stringCodec(), "inner");
  const nested: Codec<[string, number]> = {
    encode() {},
    decode: (reader) => [decodeXdr(stringCodec(), inner), reader.int32()],
  };
  const bytes = encodeXdr(int32Codec, 5);
  for (let i = 0; i < 3; i++) {
    throwsXdrError(() => decodeXdr(int32Codec, bytes.subarray(0, 3)));
    throwsXdrError(() => decodeXdr(int32Codec, new Uint8Array(8)));
    assert.equal(decodeXdr(nested, bytes), ["inner", 5]);
  }
});

test("handOut: the writer goes on behind what it handed out, and never writes over it", () => {
  const writer = new XdrWriter(32);
  const made: Uint8Array[] = [];
  for (let i = 0; i < 20; i++) {
    writer.uint32(i);
    writer.uint32(i);
    if (i % 3 === 0) writer.truncate(4);
    assert.is(writer.position, i % 3 === 0 ? 4 : 8);
    made.push(writer.handOut());
    assert.is(writer.position, 0);
    assert.throws(() => writer.truncate(4), RangeError);
  }
  for (const [i, bytes] of made.entries()) {
    const word = i.toString(16).padStart(8, "0");
    assert.is(hex(bytes), i % 3 === 0 ? word : `${word} ${word}`);
  }
  writer.uint32(7);
  assert.is(hex(writer.view()), "00000007");
  assert.is(hex(writer.viewFrom(0)), "00000007");
  assert.is(hex(writer.copy()), "00000007");
  assert.is(hex(writer.take()), "00000007");
});

test("encodeXdr: a result may be transferred, and has no other value in its memory", () => {
  const kept = encodeXdr(int32Codec, 1);
  const given = encodeXdr(int32Codec, 2);
  assert.is(structuredClone(given, { transfer: [given.buffer as ArrayBuffer] }).buffer.byteLength, 4);
  assert.equal([hex(kept), hex(encodeXdr(int32Codec, 3))], ["00000001", "00000003"]);
});

test("decodeXdr: what is no Uint8Array is refused as such", () => {
  for (const input of ["AAAAKAAA", new ArrayBuffer(4), [0, 0, 0, 1]])
    for (const options of [undefined, {}])
      assert.throws(() => decodeXdr(int32Codec, input as never, options), /is not of type Uint8Array/);
});

test("encodeXdr reuses its writer, unless the writer has grown large", () => {
  const writers: XdrWriter[] = [];
  const recording: Codec<Uint8Array<ArrayBuffer>> = {
    ...opaqueCodec,
    encode(writer, value) {
      writers.push(writer);
      opaqueCodec.encode(writer, value);
    },
  };
  for (const length of [1, 200 * KIB, 1]) encodeXdr(recording, new Uint8Array(length));
  assert.is(writers[1], writers[0]);
  assert.is.not(writers[2], writers[1]);
});

test("decodeXdr leaves no message in its idle reader", () => {
  const readAgain = decodeXdr(
    {
      encode() {},
      decode(reader) {
        reader.int32();
        return () => reader.viewFrom(0);
      },
    },
    new Uint8Array(4),
  );
  assert.is(readAgain().length, 0);
});

test.run();
