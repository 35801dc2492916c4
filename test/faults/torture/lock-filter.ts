/** Programs that keep data keys among the entries of a lock, and read them through the filter for lock entries. */
import type { KvClient } from "../../../src/kv/index.ts";
import { placeOf } from "../../../src/kv/protocol/lease.ts";

const LOCK = "~mixed/lock";
const RANGE = { prefix: "~mixed/" };
const FIXED_KEYS = ["0001", "00:15", "00c1f7e2-uuid", "00000000000000000042"].map(
  (tail) => `${LOCK}/${tail}`,
);
/** These data keys have the names that the next entries would get. */
const MOVING_KEYS = 12;
const TTL_MS = 2_000;

/** The value of each key tells what it is, without asking the servers. */
const Value = { ENTRY: "entry", FIXED: "fixed", MOVING: "moving" } as const;

/** Holds the lock for a moment. Data keys must never get it refused. */
export async function holdAmongData(kv: KvClient): Promise<string | undefined> {
  const options = { value: Value.ENTRY, ttlMs: TTL_MS, waitMs: TTL_MS };
  try {
    await kv.withLock(LOCK, () => kv.count(RANGE), options);
    return undefined;
  } catch (error) {
    if ((error as { code?: string }).code !== "INVALID") throw error;
    return `a lock among data keys is refused: ${error}`;
  }
}

/** Replaces the moving keys in one transaction, so that the number of data keys stays the same. */
export async function moveData(kv: KvClient): Promise<void> {
  const { pairs, revision } = await kv.range({ ...RANGE, withLocks: true });
  const old = pairs.filter(({ value }) => value.toString() === Value.MOVING);
  // The transaction itself takes a revision for each key that it changes.
  const nameAt = (at: number): Buffer => placeOf(Buffer.from(LOCK), revision + 2 * MOVING_KEYS + 1 + at);
  const txn = kv.txn();
  txn.if({ start: nameAt(0), end: nameAt(MOVING_KEYS) }).isUnchangedSince(revision);
  if (old.length > 0) txn.if(old[0]!.key).hasRevision(old[0]!.modRevision);
  else {
    txn.if(FIXED_KEYS[0]!).isMissing();
    for (const key of FIXED_KEYS) txn.put(key, Value.FIXED);
  }
  for (const { key } of old) txn.delete(key);
  for (let at = 0; at < MOVING_KEYS; at++) txn.put(nameAt(at), Value.MOVING);
  await txn.commit();
}

/** Returns what is wrong with the count and the listing of the data keys, if anything. */
export async function problemOfFilter(kv: KvClient): Promise<string | undefined> {
  const count = await kv.count(RANGE);
  if (count !== 0 && count !== FIXED_KEYS.length + MOVING_KEYS) return `${count} data keys are counted`;
  const { pairs, revision } = await kv.range(RANGE);
  const all = await kv.range({ ...RANGE, revision, withLocks: true });
  const expected = all.pairs
    .filter(({ value }) => value.toString() !== Value.ENTRY)
    .map(({ key }) => `${key}`);
  const listed = pairs.map(({ key }) => `${key}`);
  if (listed.join() !== expected.join())
    return `revision ${revision} lists ${listed} in place of ${expected}`;
  const earlier = await kv.count({ ...RANGE, revision });
  return earlier === expected.length
    ? undefined
    : `revision ${revision} has ${earlier} data keys by its count`;
}
