import { test } from "uvu";
import * as assert from "uvu/assert";
import { authStatCodec } from "../../../src/oncrpc/gen/rpc.ts";
import { writeResult } from "../../../src/oncrpc/late-result.ts";
import { type WriterLeniency, writerWith } from "../../../src/oncrpc/message/lenient-writer.ts";
import { int32Codec, XdrError, type XdrWriter } from "../../../src/xdr/index.ts";
import { hex } from "../../support/bytes.ts";

type Write = (writer: XdrWriter) => void;

function written(leniency: WriterLeniency, write: Write): string {
  const writer = writerWith(leniency, 16);
  write(writer);
  return hex(writer.view()).replaceAll(" ", "");
}

function rejects(leniency: WriterLeniency, write: Write): void {
  assert.throws(
    () => written(leniency, write),
    (error: unknown) => error instanceof XdrError,
    String(write),
  );
}

const CONVERTING = { convertNumbers: true };

test("convertNumbers converts as an assignment in C does, and nothing else converts", () => {
  const conversions: [Write, string][] = [
    [(writer) => writer.int32(100_000 * 100_000), "540be400"],
    [(writer) => writer.int32(-7 / 2), "fffffffd"],
    [(writer) => writer.uint32(-1), "ffffffff"],
    [(writer) => writer.bool(4 as never), "00000001"],
    [(writer) => writer.hyper(2n ** 63n), "8000000000000000"],
    [(writer) => writer.uhyper(-1n), "ffffffffffffffff"],
    [(writer) => writer.hyperNumber(-2.5), "fffffffffffffffe"],
    [(writer) => writer.uhyperNumber(-1), "ffffffffffffffff"],
    [(writer) => writer.int32Array([2 ** 32 + 1]), "00000001"],
    [(writer) => writer.uint32Array([-2]), "fffffffe"],
    [(writer) => writer.int32(writer.narrowed(40_000, -0x8000, 0x7fff)), "ffff9c40"],
    [(writer) => writer.uint32(writer.narrowed(-1, 0, 0xffff)), "0000ffff"],
    [(writer) => writer.uint32(writer.narrowed(300, 0, 0xff)), "0000002c"],
    [(writer) => writer.int32(writer.narrowed(511, -0x80, 0xff)), "ffffffff"],
  ];
  for (const [write, expected] of conversions) {
    assert.is(written(CONVERTING, write), expected, String(write));
    rejects({}, write);
    rejects({ allowUnknownEnums: true }, write);
  }
});

test("convertNumbers rejects values that C has no integer for", () => {
  for (const value of [Number.NaN, Number.POSITIVE_INFINITY, undefined, null, "1"] as never[]) {
    rejects(CONVERTING, (writer) => writer.int32(value));
    rejects(CONVERTING, (writer) => writer.bool(value));
    rejects(CONVERTING, (writer) => writer.uhyperNumber(value));
    rejects(CONVERTING, (writer) => writer.uint32(writer.narrowed(value, 0, 0xff)));
  }
});

test("a discriminant is not converted, but the arm after it is", () => {
  rejects(CONVERTING, (writer) => writer.discriminant().bool(1 as never));
  rejects(CONVERTING, (writer) => writer.discriminant().uhyperNumber(-1));
  rejects({ ...CONVERTING, allowUnknownEnums: true }, (writer) => authStatCodec.encode(writer, 1.5 as never));
  const union: Write = (writer) => {
    writer.discriminant().int32(1);
    writer.int32(2.5);
  };
  assert.is(written(CONVERTING, union), "0000000100000002");
});

test("only allowUnknownEnums sends an unknown enum value", () => {
  const write: Write = (writer) => authStatCodec.encode(writer, 99 as never);
  rejects(CONVERTING, write);
  for (const convertNumbers of [false, true])
    assert.is(written({ allowUnknownEnums: true, convertNumbers }, write), "00000063");
});

test("a result that RPCSEC_GSS protects is converted too", () => {
  const write: Write = (writer) => writeResult(writer, int32Codec, 2.5, { seal: (bytes) => bytes });
  assert.is(written(CONVERTING, write), "00000002");
});

test.run();
