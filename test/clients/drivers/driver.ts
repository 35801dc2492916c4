/** The driver of `KvClient`; see `../driver.ts`. */
import { once } from "node:events";
import { createInterface } from "node:readline";
import { certificates, type KvBatch, KvClient, KvError, type KvLock } from "../../../src/kv/index.ts";

const [servers = "", timeoutMs, tryTimeoutMs, certs = ""] = process.argv.slice(2);
const kv = new KvClient({
  servers: servers.split(","),
  timeoutMs: Number(timeoutMs),
  tryTimeoutMs: Number(tryTimeoutMs),
  ...(certs === "" ? {} : { transport: certificates(certs) }),
});
let batches: AsyncGenerator<KvBatch, void>;
let holders: ReturnType<KvClient["holders"]>;
let lease: Awaited<ReturnType<KvClient["leases"]["grant"]>>;
let lock: KvLock;

const ifRevision = (text: string | undefined): object =>
  text === undefined ? {} : { ifRevision: Number(text) };

const COMMANDS: Record<string, (...words: string[]) => Promise<unknown>> = {
  put: async (key, value, revision) => (await kv.put(key, value, ifRevision(revision))).revision,
  expiring: async (key, ttlMs, revision) =>
    (await kv.put(key, "", { ttlMs: Number(ttlMs), ...ifRevision(revision) })).revision,
  get: async (key, revision = "0") => (await kv.get(key, { revision: Number(revision) }))?.value,
  delete: async (key, revision) => (await kv.delete(key, ifRevision(revision))) !== undefined,
  update: async (key, value) => (await kv.put(key, value, { ifExists: true })).revision,
  "add-existing": (key) => kv.add(key, 1, { ifExists: true }),
  add: (key) => kv.add(key, 1),
  async race(key, count) {
    return new Set(await Promise.all(Array.from({ length: Number(count) }, () => kv.add(key, 1)))).size;
  },
  async scan(prefix, limit, reverse) {
    const pairs = [];
    for await (const { key, value } of kv.scan({
      prefix,
      limit: Number(limit),
      reverse: reverse !== undefined,
    }))
      pairs.push(`${key}=${value}`);
    return pairs.join(" ");
  },
  async levels(prefix) {
    const keys = [];
    for await (const { entries } of kv.list({ prefix, separator: "/" }))
      keys.push(...entries.map(({ key }) => key));
    return keys.join(" ");
  },
  count: (prefix) => kv.count({ prefix }),
  clear: (prefix) => kv.deleteRange({ prefix }),
  async reserve(key, value) {
    const done = await kv.txn().if(key).isMissing().put(key, value).else().get(key).commit();
    return done.branch === 0 ? "reserved" : done.results[0]?.value;
  },
  async watch(prefix, after) {
    batches = kv.watchBatches({ prefix, withState: true, after });
  },
  /** The next batch that is not progress: its kind and position, and those of each change. */
  async next() {
    let batch: KvBatch;
    do batch = (await batches.next()).value!;
    while (batch.kind === "progress");
    const changes = batch.changes.map(
      ({ kind, key, value, position }) => ` ${kind},${key},${value}@${position}`,
    );
    return `${batch.kind}@${batch.position}${changes.join("")}`;
  },
  async lease(ttlMs) {
    lease = await kv.leases.grant(Number(ttlMs));
  },
  leased: async (key, revision) => (await kv.put(key, "", { lease, ...ifRevision(revision) })).revision,
  end: async () => void (await lease.end()),
  async lock(name, ttlMs, value, noWait) {
    lock = await kv.lock(name, { ttlMs: Number(ttlMs), value, ...(noWait && { waitMs: 0 }) });
    return lock.ticket;
  },
  held: async () => lock.isHeld,
  lost: async () => void (lock.signal.aborted || (await once(lock.signal, "abort"))),
  fenced: async (key) => (await kv.txn().if(lock.place).exists().put(key, "").commit()).revision,
  release: () => lock.release(),
  async observe(name) {
    holders = kv.holders(name);
  },
  holder: async () => (await holders.next()).value?.value,
  close: async () => kv.close(),
};

for await (const line of createInterface(process.stdin)) {
  const [command = "", ...words] = line.split(" ");
  try {
    console.log(String((await COMMANDS[command]!(...words)) ?? "-"));
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    console.error(error.message);
    console.log(`error ${error.code}`);
  }
}
process.exit();
