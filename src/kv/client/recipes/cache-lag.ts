import type { KvEvent } from "../../gen/kv.ts";

/** A cache applies a backlog of this many bytes more than its own size, because a reload merges revisions. */
const SLACK_BYTES = 4 << 20;

/** Measures the backlog of changes that a cache had when it last learned the store's revision (rule 13.3). */
export class CacheLag {
  /** True while the backlog needs more than one response. */
  isBehind = false;
  /** The store's revision at that time. */
  private storeRevision = 0;
  /** The size of the changes that the cache has received since, without reaching that revision. */
  private bytes = 0;

  /** Call this after applying the `events` of a response. */
  note(events: readonly KvEvent[], cacheRevision: number, storeRevision: number): void {
    if (cacheRevision < this.storeRevision) {
      // An empty response may come from a server that lags, which must not be polled in a tight loop.
      this.isBehind = events.length > 0;
      for (const { pair } of events) this.bytes += pair.key.length + pair.value.length;
      return;
    }
    this.isBehind = this.bytes > 0 && cacheRevision < storeRevision;
    this.storeRevision = storeRevision;
    this.bytes = 0;
  }

  isWorthReloading(cacheBytes: number): boolean {
    return this.bytes > cacheBytes + SLACK_BYTES;
  }
}
