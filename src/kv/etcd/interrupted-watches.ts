import { crc32 } from "node:zlib";
import { LruCache } from "../../base/lru-cache.ts";
import type { KvWatchArgs } from "../gen/kv.ts";

const WATCHES_MAX = 50_000;

/**
 * Remembers the epoch (see `EtcdProgress`) of watch calls that failed during an outage. A retry carries only a
 * revision, which a restored etcd may have reached again with different changes.
 */
export class InterruptedWatches {
  /** A client can have several identical watches, so each entry counts its calls. */
  private readonly entries = new LruCache<string, { readonly epoch: number; calls: number }>(WATCHES_MAX);

  add(peer: string, args: KvWatchArgs, epoch: number): void {
    const key = keyOf(peer, args);
    const entry = this.entries.get(key) ?? { epoch, calls: 0 };
    entry.calls += 1;
    this.entries.set(key, entry);
  }

  /** If this call is a retry, removes the failed call and returns its epoch. */
  take(peer: string, args: KvWatchArgs): number | undefined {
    const key = keyOf(peer, args);
    const entry = this.entries.get(key);
    if (entry !== undefined && --entry.calls === 0) this.entries.delete(key);
    return entry?.epoch;
  }
}

function keyOf(peer: string, { from, spans }: KvWatchArgs): string {
  const checksum = spans.reduce((sum, { start, end }) => crc32(end, crc32(start, sum)), 0);
  return `${peer} ${from} ${checksum}`;
}
