import { test } from "uvu";
import * as assert from "uvu/assert";
import { compactedAt, EtcdError, timedOut } from "../../../src/kv/etcd/errors.ts";
import { readingOf } from "../../../src/kv/etcd/range-requests.ts";
import { EtcdReader } from "../../../src/kv/etcd/reader.ts";
import { WINDOW_KEYS_MAX } from "../../../src/kv/etcd/split-points.ts";
import type { RangeRequest } from "../../../src/kv/gen/etcd.ts";
import { failureOfClass } from "../../support/failure.ts";
import { keyValue, rangeOf, scriptedEtcd } from "./scripted-etcd.ts";

test("a page of a large range is returned although splitting the range fails", async () => {
  let splits = 0;
  const parts = scriptedEtcd(({ countOnly }) => {
    if (countOnly !== true) return rangeOf([keyValue("a1")], WINDOW_KEYS_MAX + 1);
    splits += 1;
    throw timedOut("etcd");
  });
  const span = { start: Buffer.from("a"), end: Buffer.from("b") };
  const { pairs, more } = await new EtcdReader(parts, parts.etcd.newCall()).page(span, { limit: 1 });
  assert.equal([pairs.length, more, splits], [1, true, 1]);
});

test("separate reads start over after a compaction, unless they ask for a compacted revision", async () => {
  const readAfterCompaction = (second: RangeRequest) => {
    let present = 4;
    const ask = async (_method: unknown, { revision }: RangeRequest) => {
      if (revision === undefined) return { header: { revision: String(++present) } };
      if (Number(revision) < 6) throw compactedAt(6);
      return { count: `read at ${revision}` };
    };
    const connection = { traits: { readsInTransactions: false }, ask };
    return readingOf([{ key: Buffer.from("a") }, second], false)(connection as never, {} as never, 1_000);
  };
  const key = Buffer.from("b");
  const { header, responses } = await readAfterCompaction({ key });
  assert.equal([header?.revision, responses[1]?.range?.count], ["6", "read at 6"]);
  assert.is((await failureOfClass(EtcdError, readAfterCompaction({ key, revision: 3 }))).code, "COMPACTED");
});

test.run();
