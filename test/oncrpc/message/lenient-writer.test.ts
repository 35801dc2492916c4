import { test } from "uvu";
import * as assert from "uvu/assert";
import { authStatCodec } from "../../../src/oncrpc/gen/rpc.ts";
import { writeResult } from "../../../src/oncrpc/late-result.ts";
import { type WriterLeniency, writerWith } from "../../../src/oncrpc/message/lenient-writer.ts";
import { XdrError, type XdrWriter } from "../../../src/xdr/index.ts";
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

const LENIENT = { allowUnknownEnums: true };

test("no writer converts a number that does not fit its type", () => {
  const writes: Write[] = [
    (writer) => writer.int32(100_000 * 100_000),
    (writer) => writer.int32(-7 / 2),
    (writer) => writer.uint32(-1),
    (writer) => writer.bool(4 as never),
    (writer) => writer.hyper(2n ** 63n),
    (writer) => writer.uhyper(-1n),
    (writer) => writer.hyperNumber(-2.5),
    (writer) => writer.uhyperNumber(-1),
    (writer) => writer.int32Array([2 ** 32 + 1]),
    (writer) => writer.uint32Array([-2]),
    (writer) => writer.int32(writer.narrowed(40_000, -0x8000, 0x7fff)),
    (writer) => writer.uint32(writer.narrowed(300, 0, 0xff)),
    (writer) => authStatCodec.encode(writer, 1.5 as never),
  ];
  for (const write of writes) for (const leniency of [{}, LENIENT]) rejects(leniency, write);
});

test("only allowUnknownEnums sends an unknown enum value", () => {
  const write: Write = (writer) => authStatCodec.encode(writer, 99 as never);
  rejects({}, write);
  assert.is(written(LENIENT, write), "00000063");
});

test("the leniency also applies to a result that RPCSEC_GSS protects", () => {
  const write: Write = (writer) =>
    writeResult(writer, authStatCodec, 99 as never, { seal: (bytes) => bytes });
  assert.is(written(LENIENT, write), "00000063");
});

test.run();
