import { test } from "uvu";
import * as assert from "uvu/assert";
import { decodeHeader, encodeHeader, HEADER_BYTES } from "../../../../src/kv/native/log/format.ts";

test("a segment's header does not keep the contents of its segment in memory", () => {
  const header = {
    logId: 7,
    segment: 3,
    sequence: 1,
    prevIndex: 0,
    prevTerm: 0,
    hardState: { currentTerm: 0, votedFor: 0, commitIndex: 0 },
    beginsAnew: false,
    fileBytes: 1 << 20,
    isFollowed: false,
  };
  const segment = Buffer.alloc(header.fileBytes);
  segment.set(encodeHeader(header));

  const views = Object.values(decodeHeader(segment, "segment", 3)).filter(ArrayBuffer.isView);

  assert.equal(
    views.map(({ buffer }) => buffer.byteLength),
    [HEADER_BYTES],
  );
});

test.run();
