/** The codecs that keep a backup's items encoded must accept and reject the same bytes as the generated ones. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type KvSnapshotReadRes, KvStatus, kvSnapshotReadResCodec } from "../../../src/kv/gen/kv.ts";
import { StoreRecordKind } from "../../../src/kv/gen/store.ts";
import {
  type Change,
  changeCodec,
  changeOutlineDecoder,
} from "../../../src/kv/record-format/change-codec.ts";
import { leapTo } from "../../../src/kv/record-format/leap.ts";
import { decodeVerified, seal } from "../../../src/kv/record-format/record-codec.ts";
import { pieceResponseCodec } from "../../../src/kv/record-format/snapshot-piece.ts";
import { decodeXdr, encodeXdr } from "../../../src/xdr/index.ts";
import { HEADER } from "../native/support/kv-service-bench.ts";

const PIECE = {
  sessions: [Buffer.from("abcde")],
  records: ["", "12345678", "é"].map((text) => Buffer.from(text)),
};
const RESPONSES: readonly KvSnapshotReadRes[] = [
  { header: HEADER, result: { status: KvStatus.KV_OK, ok: PIECE } },
  { header: HEADER, result: { status: KvStatus.KV_NOT_FOUND, message: "closed" } },
];

/** Yields the bytes as they are, with four more, with each bit changed, and cut off at each length. */
function* variantsOf(bytes: Uint8Array): Iterable<Uint8Array> {
  yield bytes;
  yield Buffer.concat([bytes, new Uint8Array(4)]);
  for (let at = 0; at < bytes.length; at++) {
    yield bytes.subarray(0, at);
    for (let bit = 0; bit < 8; bit++) yield new Uint8Array(bytes).with(at, bytes[at]! ^ (1 << bit));
  }
}

function outcomeOf(decode: () => unknown): unknown {
  try {
    return decode();
  } catch (error) {
    return String(error);
  }
}

test("a response has the same bytes and errors as with the generated codec, whatever its damage", () => {
  for (const response of RESPONSES)
    for (const bytes of variantsOf(encodeXdr(kvSnapshotReadResCodec, response)))
      assert.equal(
        outcomeOf(() => encodeXdr(pieceResponseCodec, decodeXdr(pieceResponseCodec, bytes))),
        outcomeOf(() => encodeXdr(kvSnapshotReadResCodec, decodeXdr(kvSnapshotReadResCodec, bytes))),
      );
});

test("a decoded piece has its items in memory of its own", () => {
  const bytes = encodeXdr(kvSnapshotReadResCodec, RESPONSES[0]!);
  const { result } = decodeXdr(pieceResponseCodec, bytes, { views: true });
  bytes.fill(0);
  assert.ok(result.status === KvStatus.KV_OK);
  const { records } = result.ok;
  assert.equal(records.items().map(Buffer.from), PIECE.records);
  assert.is(records.bytes.buffer.byteLength, records.bytes.length);
});

test("the outline of a record has the same fields and errors as the whole record, whatever its damage", () => {
  const fields = { recordRevision: 7, createRevision: 3, keyVersion: 2, key: Buffer.from("k") };
  const put: Change = { ...fields, kind: StoreRecordKind.STORE_PUT, value: Buffer.from("value") };
  for (const change of [put, { ...put, together: { before: 1, behind: 2 } }, leapTo(2 ** 40)])
    for (const item of variantsOf(seal(changeCodec, change))) {
      const whole = outcomeOf(() => {
        const { kind, recordRevision, keyVersion, key } = decodeVerified(changeCodec, item, 0, item.length);
        return {
          recordRevision,
          keyVersion,
          isPut: kind === StoreRecordKind.STORE_PUT,
          hasKey: key.length > 0,
        };
      });
      assert.equal(
        outcomeOf(() => decodeVerified(changeOutlineDecoder, item, 0, item.length)),
        whole,
      );
    }
});

test.run();
