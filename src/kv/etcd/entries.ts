import {
  KV_BACKWARDS,
  KV_KEY_MAX,
  KV_MARK_LOCKS,
  type KvEntriesArgs,
  type KvEntriesOk,
  type KvEntry,
  type KvListOk,
} from "../gen/kv.ts";
import {
  type EntryLease,
  levelEntry,
  listOf,
  markedAsLock,
  NO_LEASE_NAME,
  PAST_LEASE,
  pairEntry,
  weightOf,
} from "../protocol/model/entries.ts";
import { levelOf } from "../protocol/model/list-query.ts";
import type { EtcdClient } from "./client.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { NO_KEY } from "./keys.ts";
import { mapInBatches, stateOf } from "./leases.ts";
import { isLockEntry } from "./lock-entries.ts";
import { isOwnLease } from "./own-leases.ts";
import { type EtcdPair, pairsIn, requireCarriable } from "./pair.ts";
import { CAUTIOUS_PAIRS } from "./policy.ts";
import type { EtcdReader } from "./reader.ts";

export interface Listed extends Partial<Omit<KvListOk, "revision">> {
  readonly pairs?: readonly EtcdPair[];
}

interface Reading {
  readonly etcd: EtcdClient;
  readonly reader: EtcdReader;
  readonly call: EtcdCall;
}

/** Builds a KV_ENTRIES result from a listing. It needs the values, because etcd cannot return only their sizes. */
export async function entriesOf(
  { etcd, reader, call }: Reading,
  args: KvEntriesArgs,
  { pairs, keys = pairs!.map(({ key }) => key), next = NO_KEY }: Listed,
  limitBytes: number,
): Promise<KvEntriesOk> {
  const query = { start: listOf(args).span.start, separator: args.separator };
  const isLevel = (key: Uint8Array): boolean => pairs === undefined && levelOf(key, query) > 0;
  const leases = new Map<string, EntryLease>();
  const entries: KvEntry[] = [];
  const hurryMs = call.leftMs / 2;
  const listedBytes = call.claim?.heldBytes ?? 0;
  let bytes = 0;
  for (let at = 0; at < keys.length; at += CAUTIOUS_PAIRS) {
    const some = keys.slice(at, at + CAUTIOUS_PAIRS);
    const found =
      pairs?.slice(at, at + CAUTIOUS_PAIRS) ??
      (await reader.read(some.filter((key) => !isLevel(key)).map((key) => ({ key })))).flatMap(pairsIn);
    const unknown = new Set(found.map(({ lease }) => lease).filter((id) => id !== "0" && !leases.has(id)));
    await mapInBatches([...unknown], async (id) => {
      const state = await stateOf(etcd, call, id, false);
      if (state.ttlMs > 0) leases.set(id, isOwnLease(id) ? { ...state, lease: NO_LEASE_NAME } : state);
      else leases.set(id, PAST_LEASE);
    });
    for (const key of some) {
      // Use the listed key, which does not keep a response with values in memory.
      const pair = isLevel(key) ? undefined : { ...found.shift()!, key };
      const entry =
        pair === undefined ? levelEntry(key) : pairEntry(args.flags, pair, leases.get(pair.lease));
      bytes += weightOf(entry);
      const isFull = bytes > limitBytes || call.leftMs < hurryMs;
      if (isFull && entries.length > 0)
        return { entries, next: continuation(args, entry), revision: reader.revision };
      requireCarriable(entry.pair);
      const isMarked = (args.flags & KV_MARK_LOCKS) !== 0 && pair !== undefined && isLockEntry(pair);
      entries.push(isMarked ? markedAsLock(entry) : entry);
    }
    call.claim?.keepOnly(listedBytes + bytes);
  }
  return { entries, next, revision: reader.revision };
}

/**
 * Returns the key at which the next page starts. If the entry is a level (a directory-like group of keys), a backward
 * listing must resume at the end of that group.
 */
function continuation({ flags }: KvEntriesArgs, { pair: { key, modRevision } }: KvEntry): Uint8Array {
  const isAtEnd = modRevision === 0 && (flags & KV_BACKWARDS) !== 0;
  return isAtEnd ? Buffer.concat([key, Buffer.alloc(KV_KEY_MAX - key.length, 0xff)]) : key;
}
