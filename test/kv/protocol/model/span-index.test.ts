/** Who is concerned by a change, found by its key. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { SpanIndex, spanMatcher } from "../../../../src/kv/protocol/model/span-index.ts";
import type { KeySpan } from "../../../../src/kv/protocol/procedures.ts";
import { seededRandom } from "../../../support/seeded-random.ts";
import { SEED } from "../../../support/seeds.ts";

const RUNS = 300;
const BYTES = [0, 1, 0x61, 0xfe, 0xff] as const;

interface Owner {
  readonly spans: readonly KeySpan[];
}

/** As `idl/kv.x` says it. */
function isIn({ start, end }: KeySpan, key: Uint8Array): boolean {
  if (end.length > 0 && Buffer.compare(start, end) === 0) return Buffer.compare(start, key) === 0;
  return Buffer.compare(start, key) <= 0 && (end.length === 0 || Buffer.compare(key, end) < 0);
}

test("the index finds exactly the spans that contain a key, after any additions and removals", () => {
  const random = seededRandom(SEED);
  const below = (limit: number): number => Math.floor(random() * limit);
  const key = (least: number): Uint8Array =>
    Uint8Array.from({ length: least + below(3) }, () => BYTES[below(BYTES.length)]!);
  const span = (): KeySpan => {
    const start = key(0);
    // Single keys, prefixes, and whatever else there is.
    const last = start.at(-1);
    if (below(3) === 0) return { start, end: start };
    if (below(2) === 0 && last !== undefined && last < 0xff)
      return { start, end: Uint8Array.of(...start.slice(0, -1), last + 1) };
    return { start, end: key(0) };
  };
  const index = new SpanIndex<Owner>();
  const owners = new Set<Owner>();
  for (let run = 0; run < RUNS; run++) {
    const owner = { spans: Array.from({ length: 1 + below(3) }, span) };
    owners.add(owner);
    for (const one of owner.spans) index.add(one, owner);
    if (below(3) === 0) {
      const leaving = [...owners][below(owners.size)]!;
      owners.delete(leaving);
      for (const one of leaving.spans) index.delete(one, leaving);
    }
    const asked = key(1);
    const found = new Set<Owner>();
    index.forEach(asked, (one) => found.add(one));
    const expected = [...owners].filter(({ spans }) => spans.some((one) => isIn(one, asked)));
    assert.is(found.size, expected.length, `run ${run}`);
    for (const one of expected) {
      assert.ok(found.has(one), `run ${run}`);
      assert.ok(spanMatcher(one.spans)(asked));
    }
  }
});

test("nothing stays of those who have left", () => {
  const index = new SpanIndex<string>();
  const spans = ["a", "b", ""].map((end) => ({ start: Buffer.from("a"), end: Buffer.from(end) }));
  for (const span of spans) index.add(span, "one");
  for (const span of spans) index.delete(span, "one");
  assert.is(index["tree"]["root"], undefined);
});

test("the index stays balanced when ranges are added and removed in order", () => {
  const index = new SpanIndex<number>();
  const spanOf = (at: number): KeySpan => ({
    start: Buffer.from(`${1e6 + at}/a`),
    end: Buffer.from(`${1e6 + at}/m`),
  });
  for (let at = 0; at < 4_096; at++) index.add(spanOf(at), at);
  assert.ok(index["tree"]["root"]!.height <= 13);
  for (let at = 0; at < 4_080; at++) index.delete(spanOf(at), at);
  assert.ok(index["tree"]["root"]!.height <= 5);
});

test.run();
