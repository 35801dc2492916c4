import { test } from "uvu";
import * as assert from "uvu/assert";
import { RpcProtocolError } from "../../../src/oncrpc/index.ts";
import { RecordReader } from "../../../src/oncrpc/message/record-reader.ts";
import { RecordSearch } from "../../../src/oncrpc/message/record-search.ts";
import { bytes, hex } from "../../support/bytes.ts";

const MIB = 1024 * 1024;
const WANTED = "80000004 aabbccdd";
const isWanted = (record: Uint8Array): boolean => record[0] === 0xaa;

test("RFC 5531 §11: the record is found however the stream is cut, and what is around it comes back", () => {
  // Records of one fragment, of two, of none; then the one that is wanted, itself in two fragments.
  const others = bytes("80000002 0102 00000003 010203 80000001 04 80000000 00000001 05 80000000");
  const wanted = bytes("00000001 aa 80000003 bbccdd");
  const behind = bytes("80000001 aa 8000");
  const stream = Buffer.concat([others, wanted, behind]);
  for (let size = 1; size <= stream.length; size++) {
    const search = new RecordSearch(64, isWanted);
    let found: ReturnType<RecordSearch["push"]>;
    let at = 0;
    while (found === undefined && at < stream.length) {
      found = search.push(stream.subarray(at, at + size));
      at += size;
    }
    assert.is(hex(found!.record), "aabbccdd");
    const unread = Buffer.concat([found!.unread, stream.subarray(at)]);
    assert.is(hex(unread), hex(Buffer.concat([others, behind])));
  }
});

test("a long record before the one that is wanted is not read byte by byte", () => {
  const { push } = RecordReader.prototype;
  let pushes = 0;
  RecordReader.prototype.push = function (chunk) {
    pushes += 1;
    return push.call(this, chunk);
  };
  try {
    const search = new RecordSearch(4 * MIB, isWanted);
    const long = Buffer.alloc(4 + MIB);
    long.writeUInt32BE(0x8000_0000 + MIB);
    assert.is(search.push(long), undefined);
    const found = search.push(Buffer.from(bytes(WANTED)));
    assert.is(hex(found!.record), "aabbccdd");
    assert.is(found!.unread.length, long.length);
    assert.ok(pushes < 10, `${pushes} pieces`);
  } finally {
    RecordReader.prototype.push = push;
  }
});

test("too long a record, too many bytes and too many records are not looked through", () => {
  const long = new RecordSearch(16, isWanted);
  assert.throws(
    () => long.push(Buffer.from(bytes("80000011"))),
    (error: unknown) => error instanceof RpcProtocolError && error.code === "RECORD_TOO_LARGE",
  );
  const much = new RecordSearch(16, isWanted);
  assert.is(
    much.push(Buffer.from(bytes("80000004 00000000 80000004 00000000 80000004 00000000"))),
    undefined,
  );
  assert.throws(() => much.push(Buffer.alloc(9)), /too much data/);
  const many = new RecordSearch(MIB, isWanted);
  const empty = Buffer.from(bytes("80000000"));
  assert.throws(() => many.push(Buffer.concat(new Array<Buffer>(2000).fill(empty))), /too much data/);
});

test.run();
