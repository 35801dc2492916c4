import { crc32 } from "node:zlib";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RangeChecksums } from "../../../../src/kv/native/log/range-checksums.ts";
import { seededRandom } from "../../../support/seeded-random.ts";

test("the checksum of any range equals that of zlib", () => {
  const random = seededRandom(1);
  const below = (limit: number): number => Math.floor(random() * limit);
  const bytes = Uint8Array.from({ length: 1 << 18 }, () => below(256));
  const checksums = new RangeChecksums(bytes);
  const edges = [0, 1, 1023, 1024, 1025, 2048, bytes.length - 1, bytes.length];
  const places = [...edges, ...Array.from({ length: 20 }, () => below(bytes.length))];
  for (const from of places)
    for (const to of places.filter((place) => place >= from))
      for (const seed of [0, 0xffff_ffff, below(2 ** 32)])
        assert.is(checksums.of(from, to, seed), crc32(bytes.subarray(from, to), seed), `${from} to ${to}`);
});

test.run();
