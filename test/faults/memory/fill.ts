/** Fills a cluster with keys, leases and sessions, as fast as it accepts them. */
import { KV_OPS_MAX, KvStatus, type KvV1Client, KvWhen } from "../../../src/kv/gen/kv.ts";
import { type KvClient, KvRefusedError } from "../../../src/kv/index.ts";
import { grant, newId, newName, type Response } from "../ageing/requests.ts";
import type { Ledger } from "./ledger.ts";
import { MIB } from "./peak-memory.ts";
import { runPool, timeLimit } from "./pool.ts";
import { Tally } from "./tally.ts";

export const TRANSACTIONS_IN_FLIGHT = 4;
export const CALLS_IN_FLIGHT = 1_000;
const KEYS_LIMIT_MS = 120_000;
/** On a very slow machine, a seed gets fewer leases and sessions than it has planned. */
const CALLS_LIMIT_MS = 30_000;
const MISSING_KEY = Buffer.from("missing");

/** Writes `mib` of keys in transactions of about 1 MiB, or fewer if the cluster is full. Returns a summary. */
export async function fillKeys(kv: KvClient, ledger: Ledger, mib: number, keyBytes: number): Promise<string> {
  const keysPerBatch = Math.min(KV_OPS_MAX, Math.floor(MIB / keyBytes));
  const count = Math.ceil((mib * MIB) / (keysPerBatch * keyBytes));
  const isLate = timeLimit(KEYS_LIMIT_MS);
  let keys = 0;
  let isFull = false;
  await runPool({ count, concurrency: TRANSACTIONS_IN_FLIGHT, shouldStop: () => isFull }, async () => {
    if (isLate())
      throw new Error(`the cluster accepted only ${keys} keys in ${KEYS_LIMIT_MS} ms, and refused none`);
    const prefix = `${newName("fill/")}/`;
    let transaction = kv.txn();
    for (let at = 0; at < keysPerBatch; at++)
      transaction = transaction.put(`${prefix}${at}/`.padEnd(keyBytes, "k"), "v");
    try {
      await transaction.commit();
      ledger.batches.set(prefix, keysPerBatch);
      keys += keysPerBatch;
    } catch (error) {
      if (!isNoSpace(error)) throw error;
      isFull = true;
    }
  });
  return `${keys} keys, ${Math.round((keys * keyBytes) / MIB)} MiB${isFull ? ", then NO_SPACE" : ""}`;
}

export function isNoSpace(error: unknown): boolean {
  return error instanceof KvRefusedError && error.code === "NO_SPACE";
}

export function fillLeases(stub: KvV1Client, ledger: Ledger, count: number): Promise<string> {
  return pipeline(count, KvStatus.KV_OK, async () => {
    const lease = newId();
    const response = await grant(stub, lease);
    if (response.result.status === KvStatus.KV_OK) ledger.leases.push(lease);
    return response;
  });
}

export function fillSessions(stub: KvV1Client, count: number): Promise<string> {
  return pipeline(count, KvStatus.KV_NOT_FOUND, () => openSession(stub));
}

/** The new session deletes a key that does not exist, which costs no memory for keys. */
export function openSession(stub: KvV1Client): Promise<Response> {
  return stub.delete({
    key: MISSING_KEY,
    session: newId(),
    sequence: 1,
    condition: { when: KvWhen.KV_ALWAYS },
  });
}

async function pipeline(count: number, success: KvStatus, call: () => Promise<Response>): Promise<string> {
  const tally = new Tally();
  const isLate = timeLimit(CALLS_LIMIT_MS);
  const shouldStop = (): boolean => isLate() || tally.countOf("KV_NO_SPACE") > 0;
  await runPool({ count, concurrency: CALLS_IN_FLIGHT, shouldStop }, async () => {
    const { status } = (await call()).result;
    tally.add(status === success ? "created" : statusName(status));
  });
  return String(tally);
}

export function statusName(status: KvStatus): string {
  return Object.entries(KvStatus).find(([, value]) => value === status)?.[0] ?? `status ${status}`;
}
