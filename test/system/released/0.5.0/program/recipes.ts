/** Uses the namespaces, recipes and log that 0.5.0 added to the client. */
import assert from "node:assert/strict";
import {
  json,
  type KvCache,
  type KvCacheChanges,
  type KvCacheOptions,
  type KvChangeRef,
  type KvChangeStamp,
  type KvClient,
  type KvCodec,
  KvDecodeError,
  type KvDeleteRangeOptions,
  type KvInput,
  type KvLeadOptions,
  type KvLogChange,
  type KvLogEntry,
  type KvLogOptions,
  type KvLogPage,
  type KvNamespace,
  type KvNamespaceOptions,
  type KvRegisterOptions,
  type KvRegistration,
  type KvSchema,
  type KvStampOptions,
  type KvTypedBatch,
  type KvTypedChange,
  type KvTypedHistoryPage,
  type KvUpdate,
  text,
} from "sundial-kv";

const NUMBER: KvSchema<number> = {
  "~standard": {
    validate: (value) => (typeof value === "number" ? { value } : { issues: [{ message: "not a number" }] }),
  },
};
const LIST: KvCodec<string[]> = {
  toBytes: (items) => items.join(),
  fromBytes: (bytes) => bytes.toString().split(","),
};

async function firstOf<Item>(items: AsyncIterable<Item>): Promise<Item> {
  for await (const item of items) return item;
  throw new Error("there is no item");
}

export async function useNamespaces(kv: KvClient): Promise<void> {
  const options: KvNamespaceOptions<number> = { codec: json(NUMBER) };
  const numbers: KvNamespace<number> = kv.namespace("0.5/numbers/", options);
  const value: KvInput<number> = 7;
  const { revision } = await numbers.put("a", value);
  const history: KvTypedHistoryPage<number> = await firstOf(numbers.history("a"));
  const change: KvTypedChange<number> = history.changes[0]!;
  assert.equal(change.value, 7);
  const batches = numbers.watchBatches({ from: revision });
  for await (const batch of batches) {
    const { changes }: KvTypedBatch<number> = batch;
    if (changes.length > 0) break;
  }
  await kv.namespace("0.5/", { codec: text() }).put("numbers/b", '"seven"');
  await assert.rejects(async () => (await numbers.get("b"))?.value, KvDecodeError);

  const lists = kv.namespace("0.5/lists/", { codec: LIST });
  await lists.put("a", ["one", "two"]);
  assert.deepEqual((await lists.get("a"))?.value, ["one", "two"]);
}

export async function useRecipes(kv: KvClient): Promise<void> {
  const cached: KvCacheOptions = { prefix: "0.5/web/", withoutLocks: true, maxBytes: 1 << 20 };
  const cache: KvCache = await kv.cache(cached);
  const next = firstOf(cache.changes());
  const registering: KvRegisterOptions = { ttlMs: 600_000, onLoss: assert.fail };
  const registration: KvRegistration = await kv.register("0.5/web/1", "up", registering);
  const { revision }: KvCacheChanges = await next;
  await cache.waitFor(revision);
  assert.ok(registration.isRegistered && !registration.signal.aborted);
  await registration.setValue("draining");
  await cache.waitFor((await kv.get("0.5/web/1"))!.modRevision);
  assert.equal(cache.get("0.5/web/1")?.value.toString(), "draining");
  await registration.close();
  cache.close();

  const double = async (tx: KvUpdate): Promise<number> => {
    const doubled = 2 * Number((await tx.get("0.5/jobs/count"))?.value ?? 1);
    tx.put("0.5/jobs/count", String(doubled));
    return doubled;
  };
  assert.equal(await kv.update(double), 2);

  const leading: KvLeadOptions = { ttlMs: 600_000, value: "me", signal: undefined };
  const data: KvDeleteRangeOptions = { prefix: "0.5/jobs/", withoutLocks: true };
  const keptLock = await kv.lead(
    "0.5/jobs/leader",
    async ({ place }) => {
      assert.equal(await kv.deleteRange(data), 1);
      return (await kv.entry(place))?.isLock;
    },
    leading,
  );
  assert.equal(keptLock, true);
}

export async function useLog(kv: KvClient): Promise<void> {
  await kv.put("0.5/logged", "old");
  const { revision } = await kv.put("0.5/logged", "new");
  const options: KvLogOptions = { key: "0.5/logged", values: true, limit: 1, since: new Date(0) };
  const page: KvLogPage = await firstOf(kv.log(options));
  const entry: KvLogEntry = page.entries[0]!;
  const change: KvLogChange = entry.changes[0]!;
  assert.deepEqual([entry.revision, change.kind, String(change.previous?.value)], [revision, "put", "old"]);

  const changes: KvChangeRef[] = ["0.5/logged", change];
  const reading: KvStampOptions = { serializable: false };
  const stamps: KvChangeStamp[] = await kv.stamps(changes, reading);
  const stamp: KvChangeStamp = { time: entry.time, author: undefined, isExpiry: false };
  assert.deepEqual(stamps, [stamp, stamp]);
  assert.equal(await kv.revisionAt(entry.time!), revision);
  assert.equal(await kv.cluster.recordsStamps(), true);
}
