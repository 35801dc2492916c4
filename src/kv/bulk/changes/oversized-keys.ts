/**
 * Deletes keys that are too large, or whose values are too large, for an etcd gateway's responses. Other etcd clients
 * can write such keys.
 */

import { keyAfter } from "../../client/arguments/key-value-bytes.ts";
import { boundsOf } from "../../client/arguments/read-arguments.ts";
import { hasCode } from "../../client/calls/try-failure.ts";
import type { KvKeysDeleted, KvSpanOptions } from "../../client/keys/transaction.ts";
import type { KvClient } from "../../client/kv-client.ts";
import { KV_LIST, KvConsistency, KvListWhat, KvStatus } from "../../gen/kv.ts";
import type { KeySpan } from "../../protocol/arguments.ts";
import { BulkError } from "../base/errors.ts";

/**
 * The most adjacent oversized keys that can be deleted together. Each key costs one comparison, and etcd allows 128 in
 * a transaction by default.
 */
const ADJACENT_MAX = 100;

/** Deletes the keys of a range that are too large to read, by deleting the gaps between the readable keys. */
export async function* deleteOversized(
  kv: KvClient,
  range: KvSpanOptions,
): AsyncGenerator<KvKeysDeleted, void> {
  let { start, end } = boundsOf(range);
  for (;;) {
    try {
      for await (const { pairs } of kv.pages({ start, end, withLocks: true }))
        if (pairs.length > 0) start = keyAfter(pairs.at(-1)!.key);
      return;
    } catch (error) {
      if (!hasCode(error, "TOO_LARGE")) throw error;
    }
    const { gap, revision } = await leadingGap(kv, { start, end });
    // Start again if the first key is no longer oversized, because another client has changed it since the read above.
    if (await canReadFirstKey(kv, gap, revision)) continue;
    const deletion = await kv
      .txn()
      .if(gap)
      .isUnchangedSince(revision)
      .deleteRange({ ...gap, withLocks: true })
      .commit();
    yield { keys: deletion.results[0], revision: deletion.revision };
  }
}

/** Returns the part of a span that holds its first key and the oversized keys that directly follow it. */
async function leadingGap(kv: KvClient, span: KeySpan): Promise<{ gap: KeySpan; revision: number }> {
  const count = async (limit: number, revision: number) => {
    const delivery = kv.delivery(KV_LIST, {});
    const { result } = await delivery.carryOut(KV_LIST, {
      span,
      what: KvListWhat.KV_LIST_COUNT,
      backwards: false,
      separator: 0,
      limit,
      revision,
      consistency: KvConsistency.KV_LINEARIZABLE,
      from: new Uint8Array(0),
    });
    if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
    return result.ok;
  };
  const { revision } = await count(0, 0);
  for (let limit = 1; limit <= ADJACENT_MAX; limit++) {
    try {
      // Find the next key of normal size. A count returns only the first key after `limit`, and fails if that is
      // oversized.
      const { next } = await count(limit, revision);
      return { gap: { start: span.start, end: next.length > 0 ? Buffer.from(next) : span.end }, revision };
    } catch (error) {
      if (!hasCode(error, "TOO_LARGE")) throw error;
    }
  }
  throw new BulkError({ code: "oversizedKeys", limit: ADJACENT_MAX });
}

async function canReadFirstKey(kv: KvClient, span: KeySpan, revision: number): Promise<boolean> {
  try {
    await kv.pages({ ...span, revision, limit: 1, withLocks: true }).next();
    return true;
  } catch (error) {
    if (hasCode(error, "TOO_LARGE")) return false;
    throw error;
  }
}
