import { Buffer } from "node:buffer";
import { kindOf } from "../../../base/options.ts";
import { onAbort } from "../../../oncrpc/client/abort-watch.ts";
import { Deadline } from "../../platform/deadline.ts";
import type { KeySpan } from "../../protocol/procedures.ts";
import { ArgumentError } from "../arguments/argument-error.ts";
import type { KvCallOptions, KvRangeOptions } from "../arguments/call-options.ts";
import { type KvBytes, keyBytes } from "../arguments/key-value-bytes.ts";
import { CALL_OPTIONS, type KnownOptions, knownOptions } from "../arguments/known-options.ts";
import {
  boundsOf,
  checkedInteger,
  includesLocks,
  limitsOf,
  signalOf,
  throwIfAborted,
} from "../arguments/read-arguments.ts";
import { notify } from "../calls/callbacks.ts";
import { Job } from "../calls/job.ts";
import { Pauses } from "../calls/pauses.ts";
import { hasCode } from "../calls/try-failure.ts";
import { KvCancelledError, KvError, KvUnavailableError } from "../errors.ts";
import type { KvTypedChange, KvTypedPair, Scope } from "../keys/scope.ts";
import { CACHE_MAX_BYTES, WATCH_WAIT_MS } from "../policy.ts";
import { leavable } from "../watches/leavable.ts";
import { CacheFeed, type InvalidValue } from "./cache-feed.ts";
import { type CachedChange, type CachedPair, fromCached } from "./cached-pairs.ts";
import { ChangeBacklog } from "./change-backlog.ts";
import type { Store } from "./store.ts";

/** Selects the keys to cache. `timeoutMs` and `signal` apply only to the first load. */
export interface KvCacheOptions
  extends KvCallOptions,
    Pick<KvRangeOptions, "prefix" | "start" | "end" | "withLocks" | "withoutLocks"> {
  /** The cache fails with `KvLimitError` if its keys and values exceed this size. Default: 64 MiB. */
  readonly maxBytes?: number | undefined;
  /**
   * If true, the first load is repeated until a server responds, so the program can start before its cluster. Only
   * `signal` limits the wait. Default: false.
   */
  readonly waitForCluster?: boolean | undefined;
  /**
   * Called with a `KvDecodeError` for each stored value that the codec rejects. The key keeps its last valid value, if
   * it has one. Also called with the error that ends the cache, such as `OTHER_CLUSTER` after a restore, but not when
   * the cache or its client is closed. Default: a process warning.
   */
  readonly onError?: ((error: KvError) => void) | undefined;
}

/** The changes that have brought a cache to `revision`. */
export interface KvCacheChanges<Value = Buffer<ArrayBuffer>> {
  readonly revision: number;
  readonly changes: readonly KvTypedChange<Value>[];
}

const CHANGES_OPTIONS: KnownOptions = knownOptions<Pick<KvCallOptions, "signal">>({ signal: "value" });

/** The pause between polls for a revision that the store has not reached. */
const POLL_PAUSE_MS = 100;

/**
 * A local copy of a key range, which always shows one revision and keeps serving during an outage. After it is closed
 * or has failed permanently, its methods throw the reason. The exception is a restore of the cluster, after which `get`
 * and `entries` keep returning the last values. While the servers deny or refuse its requests, they throw that error.
 */
export class KvCache<Value = Buffer<ArrayBuffer>> {
  private readonly store: Store;
  private readonly scope: Scope<Value>;
  private readonly bounds: KeySpan;
  private readonly job: Job;
  private readonly feed: CacheFeed;
  private readonly stop = new AbortController();
  private readonly backlogs = new Set<ChangeBacklog>();
  /** The waits of `changes` and `waitFor`, which end whenever the cache's state changes. */
  private readonly waits: Pauses;
  private readonly onError: KvCacheOptions["onError"];
  private isHurrying = false;
  /** True from a restore of the cluster until `close`. The cache has ended, but its values are still readable. */
  private isFrozen = false;

  /** @internal See `KvClient.cache`. */
  static async open<Value>(
    store: Store,
    scope: Scope<Value>,
    options: KvCacheOptions,
  ): Promise<KvCache<Value>> {
    const cache = new KvCache(store, scope, options);
    const limits = limitsOf(options);
    await (options.waitForCluster ? cache.loadWhenAvailable(limits) : cache.feed.load(limits));
    cache.job.hasSucceeded = true;
    cache.feed.follow().catch((error: unknown) => cache.end(error));
    return cache;
  }

  private constructor(store: Store, scope: Scope<Value>, options: KvCacheOptions) {
    if (options.onError !== undefined && typeof options.onError !== "function")
      throw new TypeError(`onError must be a function; got ${kindOf(options.onError)}`);
    this.onError = options.onError;
    this.store = store;
    this.scope = scope;
    this.waits = new Pauses(store.core.world);
    this.bounds = boundsOf(options);
    this.job = new Job(options.waitForCluster);
    this.feed = new CacheFeed(store, {
      job: this.job,
      spans: [this.bounds],
      withLocks: includesLocks(options),
      maxBytes: checkedInteger("maxBytes", options.maxBytes ?? CACHE_MAX_BYTES),
      signal: this.stop.signal,
      onRevision: (revision, changes) => this.publish(revision, changes),
      hides: (key) => scope.hides(key),
      decodeError: (pair) => scope.decodeError(pair),
      onInvalid: (invalid) => this.reportInvalid(invalid),
    });
  }

  /** The store's revision that the cache shows. It never decreases. */
  get revision(): number {
    return this.feed.pairs.revision;
  }

  /**
   * False until the cache has caught up after a failed request, a large backlog or a long pause of the process, and
   * after the cache has ended.
   */
  get isCurrent(): boolean {
    return this.feed.isCurrent && this.job.denial === undefined && !this.stop.signal.aborted;
  }

  /**
   * Returns a copy of the pair, or undefined if the key does not exist. It makes no request.
   * @throws RangeError if the key is outside the cached range
   */
  get(key: KvBytes): KvTypedPair<Value> | undefined {
    this.requireReadable();
    const bytes = keyBytes(this.scope.key(key));
    const pair = this.feed.pairs.get(bytes);
    if (pair !== undefined) return this.scope.pairOfLatin1(pair);
    const { start, end } = this.bounds;
    if (Buffer.compare(bytes, start) >= 0 && (end.length === 0 || Buffer.compare(bytes, end) < 0))
      return undefined;
    throw new ArgumentError(
      `the key ${JSON.stringify(Buffer.from(key).toString())} is outside the cached range; pass the whole key, including the cache's prefix`,
    );
  }

  /** Returns copies of all pairs, in key order. It makes no request. */
  entries(): KvTypedPair<Value>[] {
    this.requireReadable();
    return this.feed.pairs.sorted().map((pair) => this.scope.pairOfLatin1(pair));
  }

  /**
   * First yields the cache's state at this call, as one batch with a put for each key, even if there is no key. It then
   * yields the changes of each later revision, so one loop serves both the start and the changes. Revisions are merged
   * after a compaction, and if the cache or the consumer falls far behind. The loop ends without an error when
   * `signal` is aborted, or the cache or its client is closed. After a restore, it throws `OTHER_CLUSTER`.
   */
  changes(options: Pick<KvCallOptions, "signal"> = {}): AsyncGenerator<KvCacheChanges<Value>, void> {
    const signal = signalOf(CHANGES_OPTIONS.check(options));
    return leavable({}, (left) => {
      const backlog = new ChangeBacklog();
      const ended = new AbortController();
      this.backlogs.add(backlog);
      onAbort(ended.signal, () => this.backlogs.delete(backlog));
      for (const source of [left, signal, this.stop.signal]) {
        if (source?.aborted) ended.abort();
        if (source !== undefined && !ended.signal.aborted)
          onAbort(
            ended.signal,
            onAbort(source, () => ended.abort()),
          );
      }
      return this.deliver(
        { revision: this.revision, pairs: this.feed.pairs.sorted() },
        backlog,
        ended.signal,
      );
    });
  }

  /** Waits until the cache shows `revision` or a later revision. It has no timeout unless you set `timeoutMs`. */
  async waitFor(revision: number, options: KvCallOptions = {}): Promise<void> {
    const { world } = this.store.core;
    const { signal, timeoutMs = Number.POSITIVE_INFINITY } = limitsOf(CALL_OPTIONS.check(options));
    const deadline = new Deadline(world, timeoutMs);
    checkedInteger("revision", revision);
    for (;;) {
      this.stop.signal.throwIfAborted();
      if (this.revision >= revision) return;
      throwIfAborted({ signal });
      const { leftMs } = deadline;
      if (leftMs <= 0)
        throw new KvUnavailableError(
          `the cache did not reach revision ${revision} within ${timeoutMs} ms`,
          [],
        );
      if (!this.isHurrying) this.hurry().catch((error: unknown) => this.end(error));
      await this.waits.wait(Math.min(leftMs, WATCH_WAIT_MS), signal);
    }
  }

  /** Stops following the store. */
  close(): void {
    this.isFrozen = false;
    this.end(new KvCancelledError("ABORTED", false));
  }

  /** Calls `close()` at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  private async loadWhenAvailable(limits: KvCallOptions): Promise<void> {
    const { lifecycle, outages } = this.store.core;
    const loading = lifecycle.controller(limits.signal);
    const { signal } = loading;
    try {
      await outages.outlast({ signal, job: this.job }, () => this.feed.load({ ...limits, signal }));
    } catch (error) {
      throw signal.reason ?? error;
    } finally {
      loading.abort();
    }
  }

  /** A shutdown stops the feed at once, but the work that it waits for can still read the last revision (rule 13.5). */
  private requireReadable(): void {
    const { signal } = this.stop;
    const isFinishingWork = hasCode(signal.reason, "CLOSED") && this.store.core.lifecycle.isFinishingWork;
    if (!isFinishingWork && !this.isFrozen) signal.throwIfAborted();
    if (this.job.denial !== undefined) throw this.job.denial;
  }

  /**
   * Fetches the cache's changes with a request that returns immediately. A long poll would not return for a revision
   * that changes only keys outside the cache.
   */
  private async hurry(): Promise<void> {
    const { revision } = this;
    this.isHurrying = true;
    if (!this.feed.isCatchingUp) await this.feed.poll(0);
    if (this.revision === revision) await this.store.core.outages.pause(POLL_PAUSE_MS, this.stop.signal);
    this.isHurrying = false;
    this.waits.endAll();
  }

  private publish(revision: number, changes: readonly CachedChange[]): void {
    if (changes.length > 0) for (const backlog of this.backlogs) backlog.add(revision, changes);
    this.waits.endAll();
  }

  private async *deliver(
    state: { readonly revision: number; readonly pairs: CachedPair[] },
    backlog: ChangeBacklog,
    signal: AbortSignal,
  ): AsyncGenerator<KvCacheChanges<Value>, void> {
    // The list is emptied, so that a long loop does not keep the first values in memory.
    if (!signal.aborted)
      yield {
        revision: state.revision,
        changes: state.pairs.splice(0).map((pair) => this.change("put", pair)),
      };
    while (!signal.aborted) {
      const batch = backlog.take();
      if (batch === undefined) {
        await this.waits.wait(WATCH_WAIT_MS, signal);
        continue;
      }
      const changes = [...batch.changes.values()].map(({ kind, pair }) => this.change(kind, pair));
      if (changes.length > 0) yield { revision: batch.revision, changes };
    }
    if (!(this.stop.signal.reason instanceof KvCancelledError)) this.stop.signal.throwIfAborted();
  }

  private change(kind: CachedChange["kind"], pair: CachedPair): KvTypedChange<Value> {
    return kind === "put"
      ? this.scope.pairOfLatin1({ kind, ...pair })
      : this.scope.change({ kind, ...fromCached(pair) });
  }

  /** The default warning leaves out the codec's message, which may quote a secret. */
  private reportInvalid(invalid: readonly InvalidValue[]): void {
    if (invalid.length === 0) return;
    const { world } = this.store.core;
    const { onError } = this;
    if (onError !== undefined) {
      for (const { error } of invalid) notify(world, "onError", () => onError(error));
      return;
    }
    const key = JSON.stringify(String(fromCached(invalid[0]!.pair).key));
    const others = invalid.length > 1 ? ` and of ${invalid.length - 1} more` : "";
    world.warn?.(
      `a cache cannot decode the value of ${key}${others}, and keeps the last valid value if it has one. Correct the value; onError receives the reason`,
      "SUNDIAL_INVALID_VALUE",
    );
  }

  private end(reason: unknown): void {
    if (this.stop.signal.aborted) return;
    this.isFrozen = hasCode(reason, "OTHER_CLUSTER", "FUTURE_REVISION");
    this.stop.abort(reason);
    this.waits.endAll();
    if (!(reason instanceof KvError) || reason instanceof KvCancelledError) return;
    const { world } = this.store.core;
    const { onError } = this;
    if (onError !== undefined) notify(world, "onError", () => onError(reason));
    else world.warn?.(`a cache has stopped following the store: ${reason.message}`, "SUNDIAL_CACHE_ENDED");
  }
}
