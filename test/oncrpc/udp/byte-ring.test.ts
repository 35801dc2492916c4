import { test } from "uvu";
import * as assert from "uvu/assert";
import { ByteRing } from "../../../src/oncrpc/udp/byte-ring.ts";
import fc from "../../support/fast-check.ts";

const SIZE_BYTES = 64;

for (const largest of [16, SIZE_BYTES])
  test(`pieces of up to ${largest} bytes are kept until they are given up, and little room is wasted`, async () => {
    const sizes = fc.array(fc.integer({ min: 0, max: largest }), { maxLength: 200, size: "max" });
    await fc.assert(
      fc.property(sizes, (lengths) => {
        const ring = new ByteRing(SIZE_BYTES);
        const pieces: { start: number; bytes: Uint8Array }[] = [];
        for (const [i, length] of lengths.entries()) {
          const bytes = new Uint8Array(length).fill(i);
          let start = ring.put(bytes, pieces[0]?.start);
          while (start === undefined) {
            // What is wasted is the rest at the end, which was too short for some piece.
            const wanted = pieces.reduce((sum, piece) => sum + piece.bytes.length, length);
            assert.ok(wanted + largest >= SIZE_BYTES, `there should be room for ${wanted} bytes`);
            pieces.shift();
            start = ring.put(bytes, pieces[0]?.start);
          }
          pieces.push({ start, bytes });
          for (const piece of pieces) assert.equal(ring.copy(piece.start, piece.bytes.length), piece.bytes);
        }
      }),
    );
  });

test("a copy stays as it is", () => {
  const ring = new ByteRing(2);
  const copy = ring.copy(ring.put(Uint8Array.of(1, 2), undefined)!, 2);
  ring.put(Uint8Array.of(3, 4), undefined);
  assert.equal(copy, Uint8Array.of(1, 2));
});

test.run();
