/**
 * Keeps a job's range deletions away from the locks that the job runs under. The option `withoutLocks` is unsuitable,
 * because it would spare all other locks too.
 */

import { boundsOf } from "../../../kv/client/arguments/read-arguments.ts";
import type { KvSpanOptions } from "../../../kv/client/keys/transaction.ts";
import type { KeySpan } from "../../../kv/protocol/arguments.ts";
import { lockOf, placeOf } from "../../../kv/protocol/lease.ts";
import { heldPlaces } from "../job/held-locks.ts";
import { dataKeys } from "./range-deletion.ts";
import type { SkippedKeys } from "./skipped-keys.ts";
import { hasCode, type StoreReader, spanAround } from "./store-reader.ts";

/**
 * Splits a key range into the sorted parts that contain no holder or waiter of the job's own locks, and records their
 * keys as skipped. A range without such a lock is returned whole, without a request.
 */
export async function aroundOwnLocks(
  reader: StoreReader,
  range: KvSpanOptions,
  skipped: SkippedKeys,
): Promise<KeySpan[]> {
  const parts: KeySpan[] = [];
  let rest: KeySpan = boundsOf(range);
  for (const place of heldPlaces().sort(Buffer.compare)) {
    // Find the part of the range that holds the keys of this lock's holders and waiters. Other holders can precede the job.
    const name = lockOf(place);
    const queue = overlap(rest, { start: placeOf(name, 0), end: placeOf(name, Number.MAX_SAFE_INTEGER) });
    if (queue === undefined) continue;
    if (Buffer.compare(rest.start, queue.start) < 0) parts.push({ start: rest.start, end: queue.start });
    parts.push(...(await deletableParts(reader, place, queue, skipped)));
    if (Buffer.compare(queue.end, rest.end) === 0) return parts;
    rest = { start: queue.end, end: rest.end };
  }
  return [...parts, rest];
}

/** Returns the ranges of the ordinary keys in a lock's queue. A user who may not read the queue deletes nothing in it. */
async function deletableParts(
  reader: StoreReader,
  place: Buffer,
  queue: KeySpan,
  skipped: SkippedKeys,
): Promise<KeySpan[]> {
  const parts: KeySpan[] = [];
  try {
    // Delete the whole range if the job's lock entry is not here, because its lock may belong to another cluster.
    if ((await reader.kv.get(place)) === undefined) return [queue];
    for await (const { runs } of dataKeys(reader, queue, skipped)) parts.push(...runs.map(spanAround));
  } catch (error) {
    if (!hasCode(error, "DENIED")) throw error;
  }
  return parts;
}

/** Returns the part of `queue` that lies in `span`, whose end may be open. */
function overlap(span: KeySpan, queue: KeySpan): KeySpan | undefined {
  const start = Buffer.compare(span.start, queue.start) > 0 ? span.start : queue.start;
  const end = span.end.length > 0 && Buffer.compare(span.end, queue.end) < 0 ? span.end : queue.end;
  return Buffer.compare(start, end) < 0 ? { start, end } : undefined;
}
