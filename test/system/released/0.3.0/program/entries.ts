/** Uses the methods and options that 0.3.0 added to `KvClient`. */
import assert from "node:assert/strict";
import {
  type KvAddOptions,
  type KvBatch,
  KvClient,
  type KvEntriesOptions,
  type KvEntry,
  type KvEntryList,
  type KvEntryOptions,
  type KvHistoryOptions,
  type KvHistoryPage,
  type KvVersion,
  type KvWhoamiOk,
  type OnOutage,
} from "sundial-kv";

export async function useEntries(server: string): Promise<void> {
  const onOutage: OnOutage = (error) => console.error(error?.message);
  const kv = new KvClient({ servers: [server], timeoutMs: 60_000, onOutage });
  const first = await kv.put("0.3/session", "one", { ttlMs: 600_000, ifAbsent: true });
  const second = await kv.put("0.3/session", "two", { keepLease: true });
  assert.deepEqual([second.prevRevision, second.keyVersion], [first.revision, 2]);
  await kv.put("0.3/new", "", { keepLease: true });
  const expiring: KvAddOptions = { ttlMs: 600_000 };
  assert.equal(await kv.add("0.3/hits", 2, expiring), 2);

  const withValue: KvEntryOptions = { values: true };
  const entry: KvEntry | undefined = await kv.entry("0.3/session", withValue);
  assert.deepEqual([entry?.value.toString(), entry?.size, entry?.lease?.ttlMs], ["two", 3, 600_000]);
  const all: KvEntriesOptions = { prefix: "0.3/" };
  const list: KvEntryList = (await kv.entries(all).next()).value!;
  assert.deepEqual(
    list.entries.map(({ lease }) => lease !== undefined),
    [true, false, true],
  );

  const latest: KvHistoryOptions = { limit: 1 };
  const page: KvHistoryPage = (await kv.history("0.3/session", latest).next()).value!;
  const version: KvVersion = page.changes[0]!;
  assert.deepEqual([version.kind, version.modRevision], ["put", second.revision]);

  const batches = kv.watchBatches({ prefix: "0.3/", withState: true });
  const batch: KvBatch = (await batches.next()).value!;
  assert.deepEqual([batch.kind, batch.changes.length], ["state", 3]);
  await batches.return();

  const caller: KvWhoamiOk = await kv.access.whoami();
  assert.equal(caller.unrestricted, true);
  kv.close();
}
