/** Checks the table of connections in docs/operations/capacity.md. */
import * as assert from "uvu/assert";
import type { KvResource, KvV1Client } from "../../../src/kv/gen/kv.ts";
import { eventually } from "../../support/eventually.ts";
import { grant, newId, requireOk } from "../ageing/requests.ts";
import type { Clients } from "./clients.ts";
import { CALLS_IN_FLIGHT, fillKeys } from "./fill.ts";
import { Ledger } from "./ledger.ts";
import { MIB } from "./peak-memory.ts";
import { runPool } from "./pool.ts";
import type { Site } from "./site.ts";
import { awaitChange, WATCHER_TIMEOUT_MS, type WatchOutcome } from "./watcher.ts";

const KEY_BYTES = 1_000;
const KEY_OVERHEAD_BYTES = 50;
const CONCURRENCY = 8;
const WATCHING_SHARE = 7 / 8;
const WATCHED_KEY = "watched";

export interface ConnectionRow {
  readonly memoryMib: number;
  /** The memory for keys to fill, unless the leases leave less. */
  readonly keysMib: number;
  readonly leases: number;
  readonly hasTls: boolean;
  readonly connections: number;
}

/** Of the manual's rows with the same number of plain connections, only the fullest is listed. */
export const CONNECTION_ROWS: readonly ConnectionRow[] = [
  { memoryMib: 512, keysMib: 0, leases: 0, hasTls: true, connections: 4_096 },
  { memoryMib: 512, keysMib: 128, leases: 0, hasTls: true, connections: 2_600 },
  { memoryMib: 512, keysMib: 256, leases: 0, hasTls: true, connections: 970 },
  { memoryMib: 512, keysMib: 256, leases: 0, hasTls: false, connections: 4_096 },
  { memoryMib: 512, keysMib: 256, leases: 700_000, hasTls: true, connections: 128 },
  { memoryMib: 512, keysMib: 256, leases: 700_000, hasTls: false, connections: 640 },
  { memoryMib: 1_024, keysMib: 500, leases: 0, hasTls: true, connections: 4_096 },
];

/** Lets every connection of the row watch. Seven eighths must get the change, and the others a refusal. */
export async function checkFullConnections(site: Site, clients: Clients, row: ConnectionRow): Promise<void> {
  const server = site.members[0]!;
  const from = await fill(site, row);
  const observer = clients.stub(server);
  const watched = { key: WATCHED_KEY, from, flags: 0 };
  const count = row.connections - 1;
  const watches: Promise<unknown>[] = [];
  const outcomes: WatchOutcome[] = [];
  await runPool({ count, concurrency: CONCURRENCY }, (at) => {
    const stub = clients.stub(server, WATCHER_TIMEOUT_MS);
    watches[at] = awaitChange(stub, watched).then((outcome) => outcomes.push(outcome));
    // The watch reports the same failure.
    return stub.null().catch(() => {});
  });
  await eventually(
    "each watch waits or has ended",
    async () => (await resourceOf(observer, "watchers")).used + outcomes.length >= count || undefined,
  );
  const open = (await resourceOf(observer, "connections")).used;
  const keysMib = Math.round((await resourceOf(observer, "key_memory")).used / MIB);
  console.log(`  ${open} connections and ${keysMib} MiB of keys in ${server.anonymousMib} MiB`);

  // This connection is beyond the promised number, so an idle one may have to make room.
  await clients.kv([server]).delete(WATCHED_KEY);
  await Promise.all(watches);
  const others = outcomes.filter((outcome) => outcome.kind !== "delivered");
  const delivered = count - others.length;
  console.log(`  ${delivered} got the change, and ${others.length} did not: ${others[0]?.text}`);
  assert.ok(open >= row.connections, "too few connections stayed open");
  assert.ok(delivered >= Math.floor(WATCHING_SHARE * row.connections), "too few connections could watch");
  assert.ok(others.length > 0, "no watch was refused");
  for (const { kind, text } of others) assert.is(kind, "refused", `a watch failed: ${text}`);
}

/** Returns the revision from which to watch. */
async function fill(site: Site, { keysMib, leases }: ConnectionRow): Promise<number> {
  const clients = site.newClients();
  const kv = clients.kv(site.members);
  const stub = clients.stub(site.members[0]!);
  await kv.put(WATCHED_KEY, "v");
  await runPool({ count: leases, concurrency: CALLS_IN_FLIGHT }, () => grant(stub, newId()).then(requireOk));
  const mib = Math.floor((keysMib * KEY_BYTES) / (KEY_BYTES + KEY_OVERHEAD_BYTES));
  console.log(`  ${await fillKeys(kv, new Ledger(), mib, KEY_BYTES)}`);
  const { revision } = await kv.range({ prefix: WATCHED_KEY });
  clients.close();
  return revision + 1;
}

async function resourceOf(stub: KvV1Client, name: string): Promise<KvResource> {
  const { resources } = await stub.resources({ withHolders: false });
  return resources.find((resource) => resource.name === name)!;
}
