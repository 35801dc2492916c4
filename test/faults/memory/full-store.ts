/** Fills the store to a size that the manual promises. Each check requires the refusal beyond it, and a restart. */
import * as assert from "uvu/assert";
import { KV_KEY_MAX, KV_OPS_MAX, KvConsistency, KvStatus, type KvV1Client } from "../../../src/kv/gen/kv.ts";
import { eventually, HopelessError } from "../../support/eventually.ts";
import { grant, joinQueue, LONG_TTL_MS, newId, newName, requireOk } from "../ageing/requests.ts";
import type { Clients } from "./clients.ts";
import { CALLS_IN_FLIGHT, isNoSpace, openSession, statusName, TRANSACTIONS_IN_FLIGHT } from "./fill.ts";
import type { LimitedServer } from "./limited-server.ts";
import { MIB } from "./peak-memory.ts";
import { runPool } from "./pool.ts";
import { restartAll } from "./recovery.ts";
import type { Site } from "./site.ts";
import { LARGE_VALUE } from "./store.ts";

// These numbers are copied from the manual, so that a lower limit in the server fails the checks.
const KEY_BYTES = 40;
const KEYS_PER_MIB = 20_000_000 / 4_096;
const LEASES = 1_000_000;
const RESERVED_LOCKS = 10_000;
const SESSIONS = 11_000_000;
const QUOTA_MIB = 8_192;
const HISTORY_MIB = 1_024;

const PROGRESS_SESSIONS = 500_000;

interface Response {
  readonly result: { readonly status: KvStatus; readonly message?: string };
}

export async function checkFullKeys(site: Site, clients: Clients): Promise<void> {
  const kv = clients.kv(site.members);
  const promised = Math.ceil(site.subject.memoryMib * KEYS_PER_MIB);
  const batches = await writeUntilFull(Math.ceil((2 * promised) / KV_OPS_MAX), /memory/, (batch) => {
    const transaction = kv.txn();
    for (let at = 0; at < KV_OPS_MAX; at++) transaction.put(keyOf(batch * KV_OPS_MAX + at), "v");
    return transaction.commit();
  });
  const keys = batches * KV_OPS_MAX;
  assert.ok(keys >= promised, `only ${keys} of ${promised} keys fit`);
  await requireRecovery(site, clients, keys);
}

export async function checkFullLeases(site: Site, clients: Clients): Promise<void> {
  const kv = clients.kv(site.members);
  const stub = clients.stub(site.members[0]!);
  const lock = (): Promise<Response> => joinQueue(stub, newName("lock/"), LONG_TTL_MS);
  await runPool({ count: LEASES, concurrency: CALLS_IN_FLIGHT }, (at) =>
    kv.put(keyOf(at), "v", { ttlMs: LONG_TTL_MS }),
  );
  requireBusy(`${LEASES} expiring keys`, await grant(stub, newId()), /leases/);
  await runPool({ count: RESERVED_LOCKS, concurrency: CALLS_IN_FLIGHT }, () => lock().then(requireOk));
  requireBusy(`${RESERVED_LOCKS} locks`, await lock(), /leases/);
  await requireRecovery(site, clients, LEASES);
}

/** Sessions expire, so this fails on a machine that cannot open about 25,000 of them a second. */
export async function checkFullSessions(site: Site, clients: Clients): Promise<void> {
  await clients.kv(site.members).put(keyOf(0), "v");
  const sessions = await openSessionsUntilBusy(site, clients);
  assert.ok(sessions >= SESSIONS, `only ${sessions} of ${SESSIONS} sessions fit`);
  await requireRecovery(site, clients, 1);
}

/** A full store accepts deletes, so their sessions must not use up the rest of the memory. */
export async function checkFullState(site: Site, clients: Clients): Promise<void> {
  const kv = clients.kv(site.members);
  const keys = await writeUntilFull((site.subject.memoryMib * MIB) / KV_KEY_MAX, /memory/, (at) =>
    kv.put(keyOf(at).padEnd(KV_KEY_MAX, "k"), "v"),
  );
  await openSessionsUntilBusy(site, clients);
  await requireRecovery(site, clients, keys);
}

/** Returns the number of accepted sessions. */
async function openSessionsUntilBusy(site: Site, clients: Clients): Promise<number> {
  const server = await site.leader();
  const stub = clients.stub(server);
  let sessions = 0;
  let refusal: Response | undefined;
  const shouldStop = (): boolean => refusal !== undefined;
  await runPool({ count: 2 * SESSIONS, concurrency: CALLS_IN_FLIGHT, shouldStop }, async () => {
    const response = await openSessionPatiently(stub);
    if (response.result.status !== KvStatus.KV_NOT_FOUND) refusal ??= response;
    else if (++sessions % PROGRESS_SESSIONS === 0)
      console.log(`  ${sessions} sessions in ${server.anonymousMib} MiB`);
  });
  assert.ok(refusal, `none of ${sessions} sessions was refused`);
  requireBusy(`${sessions} sessions`, refusal, /sessions/);
  await requireBackupOrRefusal(server, clients);
  return sessions;
}

/** The measured memory can stop new sessions while their copy still fits. The server must then complete a backup. */
async function requireBackupOrRefusal(server: LimitedServer, clients: Clients): Promise<void> {
  const stub = clients.stub(server);
  const opened = await stub.snapshotOpen({ revision: 0, consistency: KvConsistency.KV_LINEARIZABLE });
  if (!("ok" in opened.result)) return requireBusy("a backup", opened, /sessions/);
  const { id, sessions, revision } = opened.result.ok;
  // Reading the last record closes this snapshot.
  await stub.snapshotRead({ id, fromSession: sessions, fromRevision: revision });
  let bytes = 0;
  for await (const chunk of await clients.kv([server]).snapshot()) bytes += chunk.length;
  console.log(`  a backup of ${Math.round(bytes / MIB)} MiB completed`);
}

/** The room for requests shrinks as the memory fills. A refusal for that reason says nothing about sessions. */
function openSessionPatiently(stub: KvV1Client): Promise<Response> {
  return eventually("the server has room for the request", async () => {
    const response: Response = await openSession(stub).catch((cause: unknown) => {
      throw new HopelessError("a request for a new session failed", { cause });
    });
    return response.result.message?.includes("send fewer at a time") ? undefined : response;
  });
}

/** @param quotaMib  a quota to set instead of the default, with a history in the same proportion */
export async function checkFullQuota(
  site: Site,
  clients: Clients,
  quotaMib: number = QUOTA_MIB,
): Promise<void> {
  const kv = clients.kv(site.members);
  const historyMib = Math.ceil((quotaMib * HISTORY_MIB) / QUOTA_MIB);
  if (quotaMib !== QUOTA_MIB)
    await kv.changeSettings({ quotaBytes: quotaMib * MIB, historyBytes: historyMib * MIB });
  await runPool({ count: 2 * historyMib, concurrency: TRANSACTIONS_IN_FLIGHT }, () =>
    kv.put(keyOf(0), LARGE_VALUE),
  );
  const keys = await writeUntilFull(2 * quotaMib, /quota/, (at) => kv.put(keyOf(at), LARGE_VALUE));
  // The quota also counts the keys and the overhead of each record.
  assert.ok(Math.abs(keys - quotaMib) <= 0.02 * quotaMib, `${keys} MiB fit into a quota of ${quotaMib} MiB`);
  const historyBytes = await eventually("the history is compacted to its limit", async () => {
    const { used } = (await kv.settings()).historyBytes;
    return used <= historyMib * MIB ? used : undefined;
  });
  console.log(`  ${Math.round(historyBytes / MIB)} MiB of history remain`);
  await requireRecovery(site, clients, keys);
}

function keyOf(number: number): string {
  return `full/${number % 1_000}/${number}/`.padEnd(KEY_BYTES, "k");
}

/** Returns the number of accepted writes. Fails unless one of `count` writes gets KV_NO_SPACE for this reason. */
async function writeUntilFull(
  count: number,
  reason: RegExp,
  write: (index: number) => Promise<unknown>,
): Promise<number> {
  let accepted = 0;
  let refusal: string | undefined;
  const shouldStop = (): boolean => refusal !== undefined;
  await runPool({ count, concurrency: TRANSACTIONS_IN_FLIGHT, shouldStop }, async (index) => {
    try {
      await write(index);
      accepted += 1;
    } catch (error) {
      if (!isNoSpace(error)) throw error;
      refusal ??= (error as Error).message;
    }
  });
  assert.ok(refusal, `none of ${count} writes was refused`);
  console.log(`  after ${accepted} writes: KV_NO_SPACE, ${refusal}`);
  assert.match(refusal, reason);
  return accepted;
}

function requireBusy(after: string, { result: { status, message = "" } }: Response, reason: RegExp): void {
  console.log(`  after ${after}: ${statusName(status)}, ${message}`);
  assert.is(status, KvStatus.KV_BUSY, "the refusal must be KV_BUSY");
  assert.match(message, reason);
}

async function requireRecovery(site: Site, clients: Clients, keys: number): Promise<void> {
  await restartAll(site, "SIGKILL");
  const found = await clients.kv(site.members).count({ prefix: "full/" });
  console.log(`  after SIGKILL and a restart: ${found} keys in ${site.members[0]!.anonymousMib} MiB`);
  assert.is(found, keys, `${keys} keys were acknowledged`);
}
