/** Checks the table of connections in docs/operations/capacity.md. */
import * as assert from "uvu/assert";
import type { KvResource, KvV1Client } from "../../../src/kv/gen/kv.ts";
import { eventually } from "../../support/eventually.ts";
import { grant, newId, newName, requireOk } from "../ageing/requests.ts";
import type { Clients } from "./clients.ts";
import { CALLS_IN_FLIGHT } from "./fill.ts";
import { MIB } from "./peak-memory.ts";
import { runPool } from "./pool.ts";
import type { Site } from "./site.ts";

const KEY_BYTES = 4_000;
const STEP_KEYS = 200;
const STEP_BYTES_MAX = MIB;
const CONCURRENCY = 8;
/** The fill can end a few MiB below the limit, and each MiB holds 64 plain connections. */
const SURPLUS = 500;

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

/** Opens more connections than the row promises. That number must stay open, and the server must close the surplus. */
export async function checkFullConnections(site: Site, clients: Clients, row: ConnectionRow): Promise<void> {
  const server = site.members[0]!;
  await fill(site, row);
  const count = row.connections + SURPLUS;
  await runPool({ count, concurrency: CONCURRENCY }, () => {
    const stub = clients.stub(server);
    // A full server refuses connections while all others are new.
    return eventually("a new connection is served", () => stub.status());
  });
  const observer = clients.stub(server);
  const { used } = await eventually("the server responds", () => resourceOf(observer, "connections"));
  console.log(`  ${used} of ${count} connections are open, in ${server.anonymousMib} MiB`);
  assert.ok(used >= row.connections, "too few connections stayed open");
  assert.ok(used < count, "no connection was closed");
}

/** Adds keys in small steps, and stops before they exceed the row's size. */
async function fill(site: Site, { keysMib, leases }: ConnectionRow): Promise<void> {
  const clients = site.newClients();
  const kv = clients.kv(site.members);
  const stub = clients.stub(site.members[0]!);
  await runPool({ count: leases, concurrency: CALLS_IN_FLIGHT }, () => grant(stub, newId()).then(requireOk));
  let keys = await resourceOf(stub, "key_memory");
  while (keys.used + STEP_BYTES_MAX <= Math.min(keysMib * MIB, keys.limit!)) {
    const transaction = kv.txn();
    for (let at = 0; at < STEP_KEYS; at++) transaction.put(newName("fill/").padEnd(KEY_BYTES), "v");
    await transaction.commit();
    keys = await resourceOf(stub, "key_memory");
  }
  console.log(`  the keys use ${(keys.used / MIB).toFixed(1)} MiB`);
  clients.close();
}

async function resourceOf(stub: KvV1Client, name: string): Promise<KvResource> {
  const { resources } = await stub.resources({ withHolders: false });
  return resources.find((resource) => resource.name === name)!;
}
