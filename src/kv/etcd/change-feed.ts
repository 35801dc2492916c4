import type { KeySpan } from "../protocol/arguments.ts";
import { SpanIndex } from "../protocol/model/span-index.ts";
import { EtcdError } from "./errors.ts";
import { FEED_KEPT_BYTES, FEED_STALLED_MS } from "./policy.ts";
import type { EtcdRevision } from "./revision-collector.ts";
import { revisionsFrom, type WatchParts } from "./revisions.ts";

/** A subscriber that receives each revision that changes a key in its ranges. */
export interface FeedListener {
  readonly spans: readonly KeySpan[];
  onRevision(revision: EtcdRevision): void;
  /** Called when the feed has dropped revisions. A listener that has collected changes must not keep them for long. */
  onShrink?(): void;
}

/** A single etcd watch that all watchers of a gateway share. It resumes automatically after a broken connection. */
export class ChangeFeed {
  /** The feed holds every revision after this revision, up to `through`. */
  after: number;
  /** The latest revision that the feed has received. */
  through: number;
  /** The error that ended the feed, or undefined while it is running. */
  failure: unknown;
  private readonly parts: WatchParts;
  private readonly kept: EtcdRevision[] = [];
  /** The memory of the cached changes. */
  keptBytes = 0;
  private readonly index = new SpanIndex<FeedListener>();
  /** Calls that wait, with the revision that they wait for. */
  private readonly waiting = new Map<() => void, number>();
  /** The listeners, by the function to call when the feed ends. */
  private readonly listening = new Map<() => void, FeedListener>();
  private limitBytes: number;
  private stream = new AbortController();
  private lag: { readonly through: number; sinceMs: number; readonly patienceMs: number } | undefined;

  /** @param present etcd's current revision, after which the feed starts */
  constructor(parts: WatchParts, present: number, withPrevious: boolean) {
    this.parts = parts;
    this.limitBytes = parts.changeMemory?.feedLimitBytes ?? FEED_KEPT_BYTES;
    this.after = present;
    this.through = present;
    this.follow(withPrevious).catch((error: unknown) => this.end(error));
  }

  /** Yields the cached revisions, starting at revision `from`. */
  *since(from: number): Generator<EtcdRevision, void> {
    const { kept } = this;
    for (let at = kept.findLastIndex(({ revision }) => revision < from) + 1; at < kept.length; at++)
      yield kept[at]!;
  }

  /**
   * Subscribes a listener, and returns a function that unsubscribes it.
   * @param onEnd called when the feed ends
   */
  listen(listener: FeedListener, onEnd: () => void): () => void {
    for (const span of listener.spans) this.index.add(span, listener);
    this.listening.set(onEnd, listener);
    return () => {
      for (const span of listener.spans) this.index.delete(span, listener);
      this.listening.delete(onEnd);
    };
  }

  /** Resolves when the feed reaches `revision` or ends, or when the timeout expires. */
  reach(revision: number, timeoutMs: number): Promise<void> {
    if (this.through >= revision || this.failure !== undefined) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        cancel();
        this.waiting.delete(wake);
        resolve();
      };
      const cancel = this.parts.etcd.clock.after(timeoutMs, wake);
      this.waiting.set(wake, revision);
    });
  }

  /** Restarts the watch if it has stalled. Called about once a second with etcd's current revision. */
  check(present: number): void {
    const { through, lag } = this;
    const nowMs = this.parts.etcd.clock.nowMs();
    if (through >= present) this.lag = undefined;
    else if (lag?.through !== through)
      this.lag = { through, sinceMs: nowMs, patienceMs: FEED_STALLED_MS + 8 * this.parts.etcd.roundTripMs };
    else if (nowMs - lag.sinceMs >= lag.patienceMs) {
      // Restart the stalled watch with twice the timeout, because etcd may just need more time to build a very large
      // message.
      this.lag = { through, sinceMs: nowMs, patienceMs: 2 * lag.patienceMs };
      this.stream.abort();
    }
  }

  /** Changes the limit of the cache, and drops the oldest revisions if it is exceeded. */
  fitInto(limitBytes: number): void {
    this.limitBytes = limitBytes;
    if (this.keptBytes > limitBytes) this.dropOlderHalf();
  }

  end(failure: unknown): void {
    this.failure ??= failure;
    this.stream.abort();
    for (const wake of [...this.listening.keys(), ...this.waiting.keys()]) wake();
  }

  private async follow(withPrevious: boolean): Promise<void> {
    const { etcd } = this.parts;
    while (this.failure === undefined) {
      // The deadline covers only opening a stream. If a working stream breaks, the retry gets a new deadline.
      await etcd.withFailover(etcd.newCall(), "watch", async (connection, envelope) => {
        if (this.failure !== undefined) return;
        this.stream = new AbortController();
        const query = { after: this.through, withPrevious, signal: this.stream.signal };
        let hasWorked = false;
        try {
          for await (const revisions of revisionsFrom(connection, envelope, this.parts, query)) {
            hasWorked = true;
            if (this.lag !== undefined) this.lag.sinceMs = etcd.clock.nowMs();
            this.take(revisions);
          }
          // Reconnect if the feed is still running. The stream then ended because it stalled, so
          // its connection may be dead.
          if (this.failure === undefined) connection.reconnect();
        } catch (error) {
          if (!(hasWorked && error instanceof EtcdError && error.isTransient)) throw error;
        }
      });
    }
  }

  private take(revisions: readonly EtcdRevision[]): void {
    for (const revision of revisions) {
      for (const { pair } of revision.events)
        this.index.forEach(pair.key, (listener) => listener.onRevision(revision));
      if (revision.dropped !== undefined)
        for (const listener of this.listening.values()) listener.onRevision(revision);
      this.through = revision.revision;
      if (revision.events.length === 0) continue;
      this.kept.push(revision);
      this.keptBytes += revision.memoryBytes;
    }
    if (this.keptBytes > this.limitBytes) this.dropOlderHalf();
    for (const [wake, revision] of this.waiting) if (revision <= this.through) wake();
  }

  private dropOlderHalf(): void {
    let count = 0;
    while (this.keptBytes > this.limitBytes / 2) this.keptBytes -= this.kept[count++]!.memoryBytes;
    // A compaction may already have moved `after` beyond the dropped revisions.
    this.after = Math.max(this.after, this.kept.splice(0, count).at(-1)!.revision);
    for (const listener of this.listening.values()) listener.onShrink?.();
  }
}
