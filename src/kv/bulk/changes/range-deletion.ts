import { hasCode } from "../../client/calls/try-failure.ts";
import { KvConditionsError } from "../../client/errors.ts";
import type { KvKeysDeleted, KvSpanOptions, KvTransaction } from "../../client/keys/transaction.ts";
import type { KvClient } from "../../client/kv-client.ts";
import { hasLockForm } from "../../formats/lock-names.ts";
import { KV_OPS_MAX } from "../../gen/kv.ts";
import type { Findings } from "../base/findings.ts";
import { spanAround } from "../base/key-prefix.ts";
import { readAhead } from "../base/streams.ts";
import type { StoreReader } from "../reading/store-reader.ts";
import { isTooLarge } from "../writing/step-writer.ts";
import { deleteOversized } from "./oversized-keys.ts";

/** The keys for one transaction, as runs of neighbours with no lock key between them. */
export interface DataKeys {
  readonly runs: readonly (readonly Buffer[])[];
  readonly revision: number;
}

/** Deletes a range, except for its lock keys, which it adds to `findings`. Yields the result of each transaction. */
export async function* deleteData(
  reader: StoreReader<KvClient>,
  span: KvSpanOptions,
  findings: Findings,
): AsyncGenerator<KvKeysDeleted, void> {
  const { kv } = reader;
  // The servers spare the lock keys too, but cannot name them.
  if (!(await mayRead(kv, span))) return yield* kv.deletions(span);
  try {
    yield* deleteListed(kv, dataKeys(reader, span, findings));
  } catch (error) {
    if (!hasCode(error, "TOO_LARGE") || !(await reader.isGateway())) throw error;
    yield* deleteOversized(kv, span);
    findings.clear();
    yield* deleteListed(kv, dataKeys(reader, span, findings));
  }
}

async function mayRead(kv: KvClient, span: KvSpanOptions): Promise<boolean> {
  try {
    await kv.count({ ...span, limit: 1, withLocks: true });
  } catch (error) {
    if (hasCode(error, "DENIED")) return false;
    if (!hasCode(error, "TOO_LARGE")) throw error;
  }
  return true;
}

/** Lists the keys of a range, and records its lock keys as skipped. The last page may be empty. */
export async function* dataKeys(
  reader: StoreReader<KvClient>,
  span: KvSpanOptions,
  findings: Findings,
): AsyncGenerator<DataKeys, void> {
  let runs: Buffer[][] = [];
  let count = 0;
  let followsLock = false;
  let revision = 0;
  for await (const page of readAhead(reader.kv.list({ ...span, acrossCompaction: true, withLocks: true }))) {
    const keys = page.entries.map(({ key }) => key);
    // To find the locks, fetch details only for keys that are named like lock keys. Details cost far more than names.
    const candidates = keys.filter(hasLockForm);
    const entries = await reader.lookUp(candidates);
    const locks = new Set(candidates.filter((_, at) => entries[at]?.isLock));
    if (count === 0) revision = page.revision;
    for (const key of keys) {
      if (locks.has(key)) {
        findings.add("lock", key);
        followsLock = true;
        continue;
      }
      if (followsLock || count === 0) runs.push([]);
      followsLock = false;
      runs.at(-1)!.push(key);
      count += 1;
      if (count < KV_OPS_MAX) continue;
      yield { runs, revision };
      runs = [];
      count = 0;
      revision = page.revision;
    }
  }
  yield { runs, revision };
}

/** Deletes the listed keys. Keys that were created after the listing, such as the key of a new lock, are kept. */
async function* deleteListed(
  kv: KvClient,
  pages: AsyncIterable<DataKeys>,
): AsyncGenerator<KvKeysDeleted, void> {
  for await (const page of pages) {
    if (page.runs.length === 0) continue;
    try {
      yield await deleteRuns(kv, page);
    } catch (error) {
      if (!(error instanceof KvConditionsError || isTooLarge(error) || hasCode(error, "COMPACTED")))
        throw error;
      yield* deleteEach(kv, page.runs.flat());
    }
  }
}

/** Deletes each run of adjacent keys with one range deletion, so that 1,000 keys fit in a transaction on etcd too. */
async function deleteRuns(kv: KvClient, { runs, revision }: DataKeys): Promise<KvKeysDeleted> {
  const spans = runs.map((run) => spanAround([run[0]!, run.at(-1)!]));
  const deleteIf = (guard: (txn: KvTransaction, at: number) => void): Promise<KvKeysDeleted> => {
    const txn = kv.txn();
    for (const at of spans.keys()) guard(txn, at);
    for (const span of spans) txn.deleteRange(span);
    return commit(txn);
  };
  try {
    return await deleteIf((txn, at) => txn.if(spans[at]!).isUnchangedSince(revision));
  } catch (error) {
    if (!isTooLarge(error)) throw error;
    // On etcd, `isUnchangedSince` costs a comparison for each key. Fall back to checking that no range has grown.
    return deleteIf((txn, at) => txn.if(spans[at]!).hasAtMost(runs[at]!.length));
  }
}

async function* deleteEach(kv: KvClient, keys: readonly Buffer[]): AsyncGenerator<KvKeysDeleted, void> {
  const txn = kv.txn();
  for (const key of keys) txn.delete(key);
  try {
    yield await commit(txn);
  } catch (error) {
    if (!isTooLarge(error) || keys.length === 1) throw error;
    const half = Math.ceil(keys.length / 2);
    yield* deleteEach(kv, keys.slice(0, half));
    yield* deleteEach(kv, keys.slice(half));
  }
}

async function commit(txn: KvTransaction): Promise<KvKeysDeleted> {
  const { results, revision } = await txn.commit();
  return { keys: results.reduce((sum: number, deleted: unknown) => sum + Number(deleted), 0), revision };
}
