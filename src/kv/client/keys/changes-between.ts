/** Searches the history for changes of keys. An undo uses it to find later changes. */
import { KV_WATCH, KV_WATCH_NO_VALUES, KvStatus } from "../../gen/kv.ts";
import { keyAfter } from "../arguments/key-value-bytes.ts";
import { boundsOf } from "../arguments/read-arguments.ts";
import { KvError } from "../errors.ts";
import type { KvClient } from "../kv-client.ts";
import type { KvPair } from "./results.ts";
import type { KvSpanOptions } from "./transaction.ts";

type ChangedKey = Pick<KvPair, "key" | "modRevision">;

/** Yields each change of the sorted keys at least once. It may also yield changes of the keys between them. */
export async function* changesAround(
  kv: Pick<KvClient, "delivery">,
  keys: readonly Buffer[],
  first: number,
  last: number,
): AsyncGenerator<ChangedKey, void> {
  try {
    yield* changesBetween(kv, { start: keys[0]!, end: keyAfter(keys.at(-1)!) }, first, last);
  } catch (error) {
    // The keys in between may be too large or forbidden.
    const maySplit = error instanceof KvError && (error.code === "TOO_LARGE" || error.code === "DENIED");
    if (!maySplit || keys.length === 1) throw error;
    const half = Math.floor(keys.length / 2);
    yield* changesAround(kv, keys.slice(0, half), first, last);
    yield* changesAround(kv, keys.slice(half), first, last);
  }
}

/** Yields the key and revision of each change in `span`, from revision `first` through `last`, which must exist. */
export async function* changesBetween(
  kv: Pick<KvClient, "delivery">,
  span: KvSpanOptions,
  first: number,
  last: number,
): AsyncGenerator<ChangedKey, void> {
  // Call KV_WATCH directly with `waitMs: 0`, because `KvClient.watch` would block if there is no further change.
  const args = { cluster: 0, spans: [boundsOf(span)], flags: KV_WATCH_NO_VALUES, waitMs: 0, gatherMs: 0 };
  for (let from = first; from <= last; ) {
    const delivery = kv.delivery(KV_WATCH, {});
    const { result } = await delivery.carryOut(KV_WATCH, { ...args, from });
    if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
    for (const { pair } of result.ok.events)
      if (pair.modRevision <= last) yield { key: Buffer.from(pair.key), modRevision: pair.modRevision };
    from = result.ok.next;
  }
}
