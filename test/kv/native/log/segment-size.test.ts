import { test } from "uvu";
import * as assert from "uvu/assert";
import { segmentBytesFor } from "../../../../src/kv/native/log/segment-size.ts";

const MIB = 2 ** 20;

test("a segment takes at most a quarter of a volume, and between 4 and 16 MiB", () => {
  const segmentsMib = [1, 16, 32, 50, 64, 1_000_000].map((mib) => segmentBytesFor(mib * MIB) / MIB);
  assert.equal(segmentsMib, [4, 4, 8, 12, 16, 16]);
  assert.is(segmentBytesFor(undefined), 16 * MIB);
});

test.run();
