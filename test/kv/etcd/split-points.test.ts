import { createHash } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EtcdClient } from "../../../src/kv/etcd/client.ts";
import { EtcdReader, partsFor } from "../../../src/kv/etcd/reader.ts";
import { realClock } from "../../../src/kv/front/real-ports.ts";
import type { RangeRequest } from "../../../src/kv/gen/etcd.ts";
import type { KeySpan } from "../../../src/kv/protocol/arguments.ts";
import { keyAfter } from "../../../src/kv/protocol/key-prefix.ts";
import { B, T } from "../../system/behaviour/caller.ts";

const hash = (number: number): string => createHash("md5").update(String(number)).digest("hex");
const SHAPES: Readonly<Record<string, (at: number) => string>> = {
  numbered: (at) => `k/${String(at).padStart(16, "0")}`,
  binary: (at) => T(new Uint8Array(Uint32Array.of(Math.imul(at, 0x9e37_79b1)).buffer)),
  grouped: (at) => `users/${hash(at % 60)}/items/${at}`,
  "deeply nested": (at) => `${"directory/".repeat(10)}${at}`,
};

/** Lists sorted keys from a model of etcd, and returns how often each key was visited on average. */
async function visitsPerKey(keys: readonly string[], isBackwards: boolean): Promise<number> {
  const parts = partsFor(new EtcdClient({ urls: [], tls: {}, user: undefined }, realClock, 60_000));
  const rank = (key: string, low = 0, high = keys.length): number => {
    if (low === high) return low;
    const middle = (low + high) >>> 1;
    return keys[middle]! < key ? rank(key, middle + 1, high) : rank(key, low, middle);
  };
  let visits = 0;
  const respond = ({ key, rangeEnd, limit = 0, sortOrder }: RangeRequest) => {
    const end = T(rangeEnd as Uint8Array);
    const found = keys.slice(rank(T(key as Uint8Array)), end === "\0" ? undefined : rank(end));
    visits += found.length;
    if (sortOrder === "DESCEND") found.reverse();
    const kvs = found.slice(0, Number(limit)).map((name) => B(String.fromCharCode(10, name.length) + name));
    return {
      range: { kvs, more: found.length > kvs.length, count: String(found.length) },
      deleteRange: null,
    };
  };
  parts.reads.read = async (_call, ranges) => ({ responses: ranges.map(respond), revision: 2 });
  const listed: string[] = [];
  for (let span: KeySpan = { start: B(""), end: B("") }; ;) {
    const { pairs, more } = await new EtcdReader(parts, parts.etcd.newCall()).page(span, {
      limit: 1_000,
      isBackwards,
    });
    listed.push(...pairs.map(({ key }) => T(key)));
    if (!more) break;
    assert.is(pairs.length, 1_000);
    const { key } = pairs.at(-1)!;
    span = isBackwards ? { ...span, end: key } : { ...span, start: keyAfter(key) };
  }
  assert.ok(
    (isBackwards ? listed.reverse() : listed).join() === keys.join(),
    "the listing is complete and sorted",
  );
  return visits / keys.length;
}

for (const [shape, keyOf] of Object.entries(SHAPES))
  test(`listing 80,000 ${shape} keys visits each key a few times, in both directions`, async () => {
    const keys = Array.from({ length: 80_000 }, (_, at) => keyOf(at)).sort();
    for (const isBackwards of [false, true]) {
      const visits = await visitsPerKey(keys, isBackwards);
      // Without split points, the average is 40.
      assert.ok(visits < 20, `${visits} visits per key`);
    }
  });

test.run();
