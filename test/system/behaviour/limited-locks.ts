/** Calls for locks with a limit, as a program with stock stubs makes them. */
import {
  KvConsistency,
  type KvLockOk,
  type KvLockResult,
  type KvLockWithLimitArgs,
} from "../../../src/kv/gen/kv.ts";
import { eventually } from "../../support/eventually.ts";
import { B, type Caller, firstTurn, granted } from "./caller.ts";

export async function join(
  { stub }: Caller,
  name: string,
  limit: number,
  more: Partial<KvLockWithLimitArgs> = {},
): Promise<KvLockResult> {
  const args = { ...firstTurn(), name: B(name), value: B(""), ttlMs: 600_000, onlyIfFree: false, limit };
  return (await stub.lockWithLimit({ ...args, ...more })).result;
}

/** Adds `count` entries to a queue, one after the other. */
export async function joinMany(
  caller: Caller,
  name: string,
  limit: number,
  count: number,
): Promise<KvLockOk[]> {
  const entries: KvLockOk[] = [];
  while (entries.length < count) entries.push(granted(await join(caller, name, limit)));
  return entries;
}

/** Renews the entries, and returns for each whether it holds the lock. */
export function whoHolds(caller: Caller, entries: readonly KvLockOk[]): Promise<boolean[]> {
  return Promise.all(entries.map(async ({ place }) => granted(await caller.lockWait(place)).held));
}

export async function holdersOf({ stub }: Caller, name: string): Promise<[limit: number, tickets: number[]]> {
  const { result } = await stub.lockHolders({ name: B(name), consistency: KvConsistency.KV_LINEARIZABLE });
  return [granted(result).limit, [...granted(result).tickets]];
}

/** Resolves when a server has this many waiting calls of KV_LOCK_WAIT. */
export async function waitingCalls({ stub }: Caller, count: number): Promise<void> {
  await eventually(`${count} calls wait`, async () => {
    const { clients } = granted((await stub.clients()).result);
    return clients.reduce((sum, { lockWaiters }) => sum + lockWaiters, 0) === count || undefined;
  });
}
