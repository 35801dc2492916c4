/** Follows a document (section 21), for live settings and for the commands `run` and `watch --format`. */
import type { Buffer } from "node:buffer";
import { TaskChain } from "../../../base/task-chain.ts";
import { onAbort } from "../../../oncrpc/client/abort-watch.ts";
import { KV_SPANS_MAX } from "../../gen/kv.ts";
import type { KeySpan } from "../../protocol/procedures.ts";
import { ArgumentError } from "../arguments/argument-error.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import { boundsOf } from "../arguments/read-arguments.ts";
import type { BackgroundReadOptions } from "../calls/delivery-limits.ts";
import { Job } from "../calls/job.ts";
import { Pauses } from "../calls/pauses.ts";
import { hasCode, isOutage, isRejection } from "../calls/try-failure.ts";
import { KvCancelledError, KvError } from "../errors.ts";
import { BURST_PERIODS_MAX, CACHE_MAX_BYTES, WATCH_WAIT_MS } from "../policy.ts";
import { leavable } from "../watches/leavable.ts";
import { CacheFeed } from "./cache-feed.ts";
import { type DocumentState, isSameState } from "./document-state.ts";
import { FallbackFile, type Warn } from "./fallback-file.ts";
import type { Store } from "./store.ts";

export interface Invalid<Failure> {
  readonly error: Failure;
  /** Names what is invalid, without any text that may quote a secret. */
  readonly summary: string;
}

export type Reading<Value, Failure> = { readonly value: Value } | Invalid<Failure>;

/** A valid value, and the state that it was read from. */
export interface Version<Value> {
  readonly value: Value;
  readonly state: DocumentState;
  /** It is 0 for the state of the fallback file. */
  readonly revision: number;
}

export interface FollowerOptions<Value, Failure> {
  readonly prefixes: readonly Buffer[];
  /** Turns a state into a value. It does not reject, and ends within the limits. */
  read(state: DocumentState, limits: KvCallOptions): Promise<Reading<Value, Failure>>;
  readonly fallbackFile?: string | undefined;
  readonly maxBytes?: number | undefined;
  readonly waitForCluster?: boolean | undefined;
  /** If true, an invalid first state is reported like a later one, and there is no version yet. */
  readonly waitsForValid?: boolean;
  /** If set, a burst of changes is read once, when no change has arrived for this time. */
  readonly quietMs?: number;
  onInvalid(invalid: Invalid<Failure>, revision: number): void;
  /** Called with the error that ends the follower, unless it or its client was closed. */
  onEnd(error: KvError): void;
  readonly warn: Warn;
}

/** Keeps the last valid version through invalid changes, outages and denials, and moves on to a restored cluster. */
export class DocumentFollower<Value, Failure> {
  /** The last valid version. It is set before `open` returns, unless the follower waits for a valid state. */
  latest: Version<Value> | undefined;
  private readonly store: Store;
  private readonly options: FollowerOptions<Value, Failure>;
  private readonly job: Job;
  private readonly file: FallbackFile | undefined;
  private readonly stop: AbortController;
  /** The waits of the loops, which end when there is a new version. */
  private readonly waits: Pauses;
  /** Reading can be asynchronous, so states are examined one at a time. */
  private readonly examinations = new TaskChain();
  /** The client of the feed. After a restore, it is the follower's own, because `store` stays bound to its cluster. */
  private source: Store;
  private feed: CacheFeed;
  private isExaminationQueued = false;
  private changedMs = 0;
  /** The store's latest state that was examined. It is that of `latest`, unless it is invalid. */
  private examined: DocumentState | undefined;

  /** @param limits  apply to the first load */
  static async open<Value, Failure>(
    store: Store,
    options: FollowerOptions<Value, Failure>,
    limits: KvCallOptions,
  ): Promise<DocumentFollower<Value, Failure>> {
    const { length } = options.prefixes;
    if (length === 0 || length > KV_SPANS_MAX)
      throw new ArgumentError(`a document must have between 1 and ${KV_SPANS_MAX} prefixes; got ${length}`);
    const follower = new DocumentFollower(store, options);
    const loading = store.core.lifecycle.controller(limits.signal);
    try {
      await follower.start({ ...limits, signal: loading.signal });
      loading.signal.throwIfAborted();
    } catch (error) {
      await follower.close();
      throw loading.signal.reason ?? error;
    } finally {
      loading.abort();
    }
    follower.follow().catch((error: unknown) => follower.end(error));
    return follower;
  }

  private constructor(store: Store, options: FollowerOptions<Value, Failure>) {
    const { world, lifecycle } = store.core;
    const { fallbackFile, prefixes, warn } = options;
    this.store = store;
    this.source = store;
    this.options = options;
    this.job = new Job(options.waitForCluster);
    this.file = fallbackFile === undefined ? undefined : new FallbackFile(fallbackFile, prefixes, warn);
    this.waits = new Pauses(world);
    this.stop = lifecycle.controller();
    onAbort(this.stop.signal, () => {
      this.waits.endAll();
      this.closeOwnClient();
    });
    this.feed = this.newFeed();
  }

  get isCurrent(): boolean {
    const isFollowing = this.feed.isCurrent && this.job.denial === undefined && !this.stop.signal.aborted;
    return isFollowing && !this.isExaminationQueued && this.examined === this.latest?.state;
  }

  /** Yields what `pick` takes from the latest version, and then from the newest version after each valid change. */
  versions<Item>(pick: (version: Version<Value>) => Item, signal?: AbortSignal): AsyncGenerator<Item, void> {
    return leavable({}, (left) => this.deliver(pick, left, signal));
  }

  /** Stops following the store, and waits for a pending write of the fallback file. */
  async close(): Promise<void> {
    this.end(new KvCancelledError("ABORTED", false));
    await this.file?.idle();
  }

  private newFeed(): CacheFeed {
    return new CacheFeed(this.source, {
      job: this.job,
      spans: spansOf(this.options.prefixes),
      withLocks: false,
      maxBytes: this.options.maxBytes ?? CACHE_MAX_BYTES,
      signal: this.stop.signal,
      onRevision: (_, changes) => {
        if (changes.length > 0 && this.job.hasSucceeded) this.queueExamination();
      },
      // The whole document is checked, and not single values.
      decodeError: () => undefined,
      onInvalid: () => {},
    });
  }

  /** Gets the first version, from the store or else from the fallback file. */
  private async start(limits: KvCallOptions): Promise<void> {
    const saved = await this.file?.read();
    try {
      await this.feed.load(limits);
    } catch (error) {
      if (!isOutage(error) || isRejection(error)) throw error;
      if (await this.startFrom(saved, limits))
        return this.file!.warn(`is used for now, because ${error.message}`);
      if (!this.job.waitsForCluster) throw error;
      await this.loadWhenAvailable(limits);
    }
    const invalid = await this.examine(limits);
    if (invalid === undefined) return this.file?.idle();
    if (await this.startFrom(saved, limits))
      this.file!.warn("is used for now, because the stored settings are invalid");
    else if (!this.options.waitsForValid) throw invalid.error;
    this.options.onInvalid(invalid, this.feed.pairs.revision);
  }

  /** Returns false if the fallback file has no valid state. */
  private async startFrom(saved: DocumentState | undefined, limits: KvCallOptions): Promise<boolean> {
    if (saved === undefined) return false;
    const reading = await this.options.read(saved, limits);
    if ("error" in reading) this.file!.warn(`is not used: ${reading.summary}`);
    else this.latest = { value: reading.value, state: saved, revision: 0 };
    return "value" in reading;
  }

  private loadWhenAvailable(limits: BackgroundReadOptions): Promise<void> {
    const { outages } = this.source.core;
    return outages.outlast({ signal: limits.signal, job: this.job }, () => this.feed.load(limits));
  }

  private async follow(): Promise<never> {
    const { signal } = this.stop;
    this.job.hasSucceeded = true;
    for (;;) {
      try {
        if (!this.feed.hasLoaded) {
          await this.loadWhenAvailable({ signal, inBackground: true });
          // The load reports no change if the prefixes have no keys.
          this.queueExamination();
        }
        await this.feed.follow();
      } catch (error) {
        if (!hasCode(error, "OTHER_CLUSTER", "FUTURE_REVISION") || signal.aborted) throw error;
      }
      this.options.warn(
        "the cluster was restored or replaced, so the document is read again",
        "SUNDIAL_OTHER_CLUSTER",
      );
      const source = this.source.unboundCopy();
      this.closeOwnClient();
      this.source = source;
      this.feed = this.newFeed();
    }
  }

  private closeOwnClient(): void {
    if (this.source !== this.store) this.source.core.lifecycle.close();
  }

  private queueExamination(): void {
    this.changedMs = this.store.core.world.nowMs();
    if (this.isExaminationQueued) return;
    this.isExaminationQueued = true;
    const examination = this.examinations.run(async () => {
      if (this.options.quietMs !== undefined) await this.untilQuiet(this.options.quietMs);
      this.isExaminationQueued = false;
      if (!this.feed.hasLoaded) return;
      const { revision } = this.feed.pairs;
      const invalid = await this.examine({ signal: this.stop.signal });
      if (invalid !== undefined) this.options.onInvalid(invalid, revision);
    });
    examination.catch((error: unknown) => this.end(error));
  }

  private async untilQuiet(quietMs: number): Promise<void> {
    const { world } = this.store.core;
    const latestMs = world.nowMs() + BURST_PERIODS_MAX * quietMs;
    const leftMs = (): number => Math.min(this.changedMs + quietMs, latestMs) - world.nowMs();
    for (let waitMs = leftMs(); waitMs > 0 && !this.stop.signal.aborted; waitMs = leftMs())
      await this.waits.wait(waitMs, undefined);
  }

  /** Makes the store's state the latest version if it is valid. Returns the reason if it is new and invalid. */
  private async examine(limits: KvCallOptions): Promise<Invalid<Failure> | undefined> {
    const { revision } = this.feed.pairs;
    const state = this.feed.pairs.sorted();
    if (isSameState(state, this.latest?.state)) this.examined = this.latest!.state;
    if (isSameState(state, this.examined) || this.stop.signal.aborted) return undefined;
    this.examined = state;
    const reading = await this.options.read(state, limits);
    if (this.stop.signal.aborted) return undefined;
    if ("error" in reading) return reading;
    this.latest = { value: reading.value, state, revision };
    this.waits.endAll();
    if (this.file !== undefined) void this.store.core.lifecycle.cleanups.track(this.file.save(state));
    return undefined;
  }

  private async *deliver<Item>(
    pick: (version: Version<Value>) => Item,
    left: AbortSignal,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<Item, void> {
    const stopListening = signal && onAbort(signal, () => this.waits.endAll());
    try {
      let delivered: Version<Value> | undefined;
      while (!left.aborted && !signal?.aborted) {
        if (this.stop.signal.reason instanceof KvCancelledError) return;
        this.stop.signal.throwIfAborted();
        if (delivered === this.latest) {
          await this.waits.wait(WATCH_WAIT_MS, left);
          continue;
        }
        delivered = this.latest!;
        yield pick(delivered);
      }
    } finally {
      stopListening?.();
    }
  }

  private end(reason: unknown): void {
    if (this.stop.signal.aborted) return;
    this.stop.abort(reason);
    if (reason instanceof KvError && !(reason instanceof KvCancelledError)) this.options.onEnd(reason);
  }
}

/** Leaves out each prefix whose keys are also under another. */
function spansOf(prefixes: readonly Buffer[]): KeySpan[] {
  const outermost: Buffer[] = [];
  for (const prefix of prefixes.toSorted((a, b) => a.compare(b))) {
    const last = outermost.at(-1);
    if (!last?.equals(prefix.subarray(0, last.length))) outermost.push(prefix);
  }
  return outermost.map((prefix) => boundsOf({ prefix }));
}
