import { queueOf } from "../lease.ts";
import type { KvCallOptions, KvRangeOptions } from "./call-options.ts";
import { type KvBytes, keyBytes } from "./key-value-bytes.ts";
import type { KvRange } from "./results.ts";
import type { KvWatchOptions } from "./watch.ts";

/** The holder of a lock; in an election, the leader. */
export interface KvHolder {
  readonly ticket: number;
  /** The value that the holder supplied, see `KvLockOptions.value`. */
  readonly value: Buffer;
}

/** The client's methods for reading and watching. */
interface Reader {
  range(options: KvRangeOptions): Promise<KvRange>;
  watch(options: KvWatchOptions): AsyncIterable<unknown>;
}

/** Yields the current holder of the lock, then each successor; undefined: the lock is free. */
export async function* holdersOf(
  kv: Reader,
  name: KvBytes,
  options: KvCallOptions,
): AsyncGenerator<KvHolder | undefined, void> {
  const { start, end } = queueOf(keyBytes(name));
  const span = { ...options, start, end };
  let last: KvHolder | undefined | null = null;
  for (;;) {
    const { pairs, revision } = await kv.range({ ...span, limit: 1 });
    const first = pairs[0];
    const holder = first && { ticket: first.createRevision, value: first.value };
    if (last === null || !isSame(last, holder)) yield holder;
    last = holder;
    // Only the first place matters: the end of any other one changes nothing.
    const watched = first === undefined ? span : { ...options, key: first.key };
    for await (const _ of kv.watch({ ...watched, from: revision + 1 })) break;
  }
}

function isSame(a: KvHolder | undefined, b: KvHolder | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return a.ticket === b.ticket && a.value.equals(b.value);
}
