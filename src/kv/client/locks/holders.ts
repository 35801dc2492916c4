import { type KvBranch, KvField, KvRelation, KvStatus, type KvTxnOk } from "../../gen/kv.ts";
import { lockOf, notAPlaceMessage, queueOf } from "../../protocol/lease.ts";
import type { KvCallOptions, KvRangeOptions } from "../arguments/call-options.ts";
import { type KvBytes, keyBytes } from "../arguments/key-value-bytes.ts";
import { limitsOf } from "../arguments/read-arguments.ts";
import { areTooOld } from "../calls/try-failure.ts";
import { KvRefusedError } from "../errors.ts";
import type { KvEntriesOptions, KvEntryList } from "../keys/entries.ts";
import { guessIsLock } from "../keys/old-servers.ts";
import type { KvPair } from "../keys/results.ts";
import { leavable } from "../watches/leavable.ts";
import { type WatchParts, watchChanges } from "../watches/watch.ts";

/** The holder of a lock, or the leader of an election. */
export interface KvHolder {
  /** The fencing token, which is greater than that of every earlier holder. */
  readonly ticket: number;
  /** The value that the holder supplied, see `KvLockOptions.value`. */
  readonly value: Buffer;
}

export interface HolderParts extends WatchParts {
  readonly entries: (options: KvEntriesOptions) => AsyncGenerator<KvEntryList, void>;
  readonly transact: (branches: readonly KvBranch[], options: KvCallOptions) => Promise<KvTxnOk>;
}

/** Yields the current holder of the lock, then each successor. It yields undefined when the lock is free. */
export function holdersOf(
  parts: HolderParts,
  name: KvBytes,
  options: KvCallOptions,
): AsyncGenerator<KvHolder | undefined, void> {
  return leavable(options, (signal) => holders(parts, name, { ...limitsOf(options), signal }));
}

async function* holders(
  parts: HolderParts,
  name: KvBytes,
  limits: KvCallOptions,
): AsyncGenerator<KvHolder | undefined, void> {
  const span = { ...limits, ...queueOf(keyBytes(name)) };
  let last: KvHolder | undefined | null = null;
  for (;;) {
    const { first, revision } = await parts.outages.outlast(limits, () => readHead(parts, span));
    if (first !== undefined && !(first.isLock && Buffer.compare(lockOf(first.key), keyBytes(name)) === 0))
      throw new KvRefusedError("the client", KvStatus.KV_INVALID, notAPlaceMessage(span.start, first.key));
    const holder = first && { ticket: first.createRevision, value: first.value };
    if (last === null || !isSame(last, holder))
      yield holder && { ...holder, value: Buffer.from(holder.value) };
    last = holder;
    // Watch only the holder's key, because a waiter that leaves does not change the holder.
    const watched = first === undefined ? span : { ...limits, key: first.key };
    try {
      for await (const _ of watchChanges(parts, { ...watched, from: revision + 1 })) break;
    } catch (error) {
      // Ignore a watch that fails because of a compaction. The next iteration reads the lock's current holder anyway.
      if (!(error instanceof KvRefusedError && error.code === "COMPACTED")) throw error;
    }
  }
}

/** The first key in a lock's queue, and the revision at which it was read. */
interface QueueHead {
  readonly first: (KvPair & { readonly isLock: boolean }) | undefined;
  readonly revision: number;
}

async function readHead(parts: HolderParts, queue: KvRangeOptions): Promise<QueueHead> {
  try {
    const { entries, revision } = (await parts.entries({ ...queue, limit: 1, values: true }).next()).value!;
    return { first: entries[0], revision };
  } catch (error) {
    if (!areTooOld(error)) throw error;
  }
  // Fall back to a range read for release 0.2.0, which has locks but not KV_ENTRIES.
  const { pairs, revision } = await parts.range({ ...queue, limit: 1 });
  const [pair] = pairs;
  if (pair === undefined) return { first: undefined, revision };
  const isLock = guessIsLock(pair.key, undefined) && !(await isPermanent(parts, pair, limitsOf(queue)));
  return { first: { ...pair, isLock }, revision };
}

/** Whether the key has no lease. */
async function isPermanent(
  { transact }: HolderParts,
  { key }: KvPair,
  limits: KvCallOptions,
): Promise<boolean> {
  const none = new Uint8Array(0);
  const check = {
    field: KvField.KV_KEY_LEASE,
    relation: KvRelation.KV_EQUAL,
    key,
    end: none,
    number: 0,
    value: none,
  };
  const { branch } = await transact(
    [
      { checks: [check], ops: [] },
      { checks: [], ops: [] },
    ],
    limits,
  );
  return branch === 0;
}

function isSame(a: KvHolder | undefined, b: KvHolder | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return a.ticket === b.ticket && a.value.equals(b.value);
}
