/** Live settings (section 21). Their tests are `test/kv/client/recipes/settings.test.ts` and the shared scenarios. */
import type { Buffer } from "node:buffer";
import { kindOf } from "../../../base/options.ts";
import { escapeControls } from "../../../base/quote-data.ts";
import { TaskChain } from "../../../base/task-chain.ts";
import { onAbort } from "../../../oncrpc/client/abort-watch.ts";
import { ArgumentError } from "../arguments/argument-error.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import { type KnownOptions, knownOptions } from "../arguments/known-options.ts";
import { checkedInteger, limitsOf, signalOf } from "../arguments/read-arguments.ts";
import { notify } from "../calls/callbacks.ts";
import type { BackgroundReadOptions } from "../calls/delivery-limits.ts";
import { Job } from "../calls/job.ts";
import { Pauses } from "../calls/pauses.ts";
import { isOutage, isRejection } from "../calls/try-failure.ts";
import { KvCancelledError, KvError } from "../errors.ts";
import type { KvSchema } from "../keys/codecs.ts";
import { CACHE_MAX_BYTES, WATCH_WAIT_MS } from "../policy.ts";
import { leavable } from "../watches/leavable.ts";
import { CacheFeed } from "./cache-feed.ts";
import { FallbackFile } from "./fallback-file.ts";
import { type InvalidSettings, readSettings, type SettingsState } from "./settings-value.ts";
import type { Store } from "./store.ts";

/** The options of `KvClient.config`. `timeoutMs` and `signal` apply only to the first load. */
export interface KvConfigOptions extends KvCallOptions {
  /**
   * A private file in which the client keeps the last valid settings. It is used if the first load fails with an outage,
   * or finds invalid settings. Default: none.
   */
  readonly fallbackFile?: string | undefined;
  /**
   * Called with a `KvDecodeError` for each invalid change, and with the error that ends the settings, such as
   * `OTHER_CLUSTER` after a restore. The last valid value stays. Default: a process warning.
   */
  readonly onError?: ((error: KvError) => void) | undefined;
  /** The settings end with `KvLimitError` if their keys and values exceed this size. Default: 64 MiB. */
  readonly maxBytes?: number | undefined;
  /** If true, and there is no usable fallback file, the first load is repeated until a server responds. Default: false. */
  readonly waitForCluster?: boolean | undefined;
}

/** A valid value, and the state that it was read from. */
interface Accepted<Value> {
  readonly value: Value;
  readonly state: SettingsState;
}

const VALUES_OPTIONS: KnownOptions = knownOptions<Pick<KvCallOptions, "signal">>({ signal: "value" });

/**
 * The document under a prefix, as one validated value that follows the store. An invalid change, an outage or a denial
 * leaves the last valid value in place. Iterate it to get the current value, and then each new one.
 */
export class KvConfig<Value> {
  private readonly store: Store;
  private readonly prefix: Buffer;
  private readonly schema: KvSchema<Value>;
  private readonly onError: KvConfigOptions["onError"];
  private readonly job: Job;
  private readonly feed: CacheFeed;
  private readonly file: FallbackFile | undefined;
  private readonly stop: AbortController;
  /** The waits of the loops, which end when there is a new value. */
  private readonly waits: Pauses;
  /** A schema can be asynchronous, so states are examined one at a time. */
  private readonly examinations = new TaskChain();
  private isExaminationQueued = false;
  /** It is set before `open` returns. */
  private accepted!: Accepted<Value>;
  /** The store's latest state that was examined. It is that of `accepted`, unless it is invalid. */
  private examined: SettingsState | undefined;

  /** @internal See `KvClient.config`. */
  static async open<Value>(
    store: Store,
    prefix: Buffer,
    schema: KvSchema<Value>,
    options: KvConfigOptions,
  ): Promise<KvConfig<Value>> {
    checkArguments(prefix, schema, options);
    const limits = limitsOf(options);
    const settings = new KvConfig(store, prefix, schema, options);
    const loading = store.core.lifecycle.controller(limits.signal);
    try {
      await settings.start({ ...limits, signal: loading.signal });
      loading.signal.throwIfAborted();
    } catch (error) {
      await settings.close();
      throw loading.signal.reason ?? error;
    } finally {
      loading.abort();
    }
    settings.follow().catch((error: unknown) => settings.end(error));
    return settings;
  }

  private constructor(store: Store, prefix: Buffer, schema: KvSchema<Value>, options: KvConfigOptions) {
    const { world, lifecycle } = store.core;
    const { fallbackFile } = options;
    const maxBytes = checkedInteger("maxBytes", options.maxBytes ?? CACHE_MAX_BYTES);
    this.store = store;
    this.prefix = prefix;
    this.schema = schema;
    this.onError = options.onError;
    this.job = new Job(options.waitForCluster);
    this.file = fallbackFile === undefined ? undefined : new FallbackFile(fallbackFile, prefix, world);
    this.waits = new Pauses(world);
    this.stop = lifecycle.controller();
    onAbort(this.stop.signal, () => this.waits.endAll());
    this.feed = new CacheFeed(store, {
      job: this.job,
      range: { prefix },
      maxBytes,
      signal: this.stop.signal,
      onRevision: (_, changes) => {
        if (changes.length > 0 && this.job.hasSucceeded) this.queueExamination();
      },
      // The schema checks the whole document, and not single values.
      decodeError: () => undefined,
      onInvalid: () => {},
    });
  }

  /** The last valid value. Reading it makes no request, and never throws. A change replaces the whole object. */
  get value(): Value {
    return this.accepted.value;
  }

  /** False while `value` may be outdated: during an outage or a denial, after an invalid change, and after the end. */
  get isCurrent(): boolean {
    const isFollowing = this.feed.isCurrent && this.job.denial === undefined && !this.stop.signal.aborted;
    return isFollowing && !this.isExaminationQueued && this.examined === this.accepted.state;
  }

  /**
   * Yields the current value, and then the newest value after each valid change. A slow loop skips values. The loop ends
   * without an error when `signal` is aborted, or the settings or their client are closed. After a restore of the
   * cluster, it throws `OTHER_CLUSTER`.
   */
  values(options: Pick<KvCallOptions, "signal"> = {}): AsyncGenerator<Value, void> {
    const signal = signalOf(VALUES_OPTIONS.check(options));
    return leavable({}, (left) => this.deliver(left, signal));
  }

  /** The same as `values()`. */
  [Symbol.asyncIterator](): AsyncGenerator<Value, void> {
    return this.values();
  }

  /** Stops following the store, and waits for a pending write of the fallback file. `value` stays readable. */
  async close(): Promise<void> {
    this.end(new KvCancelledError("ABORTED", false));
    await this.file?.idle();
  }

  /** Calls `close()` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Gets the first value, from the store or else from the fallback file. */
  private async start(limits: KvCallOptions): Promise<void> {
    const saved = await this.file?.read();
    try {
      await this.feed.load(limits);
    } catch (error) {
      if (!isOutage(error) || isRejection(error)) throw error;
      if (await this.startFrom(saved)) return this.file!.warn(`is used for now, because ${error.message}`);
      if (!this.job.waitsForCluster) throw error;
      await this.loadWhenAvailable(limits);
    }
    const invalid = await this.examine();
    if (invalid === undefined) return this.file?.idle();
    if (!(await this.startFrom(saved))) throw invalid.error;
    this.reportInvalid(invalid);
  }

  /** Returns false if the fallback file has no valid state. */
  private async startFrom(saved: SettingsState | undefined): Promise<boolean> {
    if (saved === undefined) return false;
    const reading = await readSettings(this.prefix, saved, this.schema);
    if ("error" in reading) this.file!.warn(`is not used: ${reading.summary}`);
    else this.accepted = { value: reading.value, state: saved };
    return "value" in reading;
  }

  private loadWhenAvailable(limits: BackgroundReadOptions): Promise<void> {
    const { outages } = this.store.core;
    return outages.outlast({ signal: limits.signal, job: this.job }, () => this.feed.load(limits));
  }

  private async follow(): Promise<never> {
    this.job.hasSucceeded = true;
    if (this.examined === undefined) {
      await this.loadWhenAvailable({ signal: this.stop.signal, inBackground: true });
      // The load reports no change if the prefix has no keys.
      this.queueExamination();
    }
    return this.feed.follow();
  }

  private queueExamination(): void {
    if (this.isExaminationQueued) return;
    this.isExaminationQueued = true;
    void this.examinations.run(async () => {
      this.isExaminationQueued = false;
      const invalid = await this.examine();
      if (invalid !== undefined) this.reportInvalid(invalid);
    });
  }

  /** Makes the store's state the current value if it is valid. Returns the reason if it is new and invalid. */
  private async examine(): Promise<InvalidSettings | undefined> {
    const state = this.feed.pairs.sorted();
    if (isSameState(state, this.accepted?.state)) this.examined = this.accepted.state;
    if (isSameState(state, this.examined)) return undefined;
    this.examined = state;
    const reading = await readSettings(this.prefix, state, this.schema);
    if (this.stop.signal.reason instanceof KvCancelledError) return undefined;
    if ("error" in reading) return reading;
    this.accepted = { value: reading.value, state };
    this.waits.endAll();
    if (this.file !== undefined) void this.store.core.lifecycle.cleanups.track(this.file.save(state));
    return undefined;
  }

  private async *deliver(left: AbortSignal, signal: AbortSignal | undefined): AsyncGenerator<Value, void> {
    const stopListening = signal && onAbort(signal, () => this.waits.endAll());
    try {
      let delivered: Accepted<Value> | undefined;
      while (!left.aborted && !signal?.aborted) {
        if (this.stop.signal.reason instanceof KvCancelledError) return;
        this.stop.signal.throwIfAborted();
        if (delivered === this.accepted) {
          await this.waits.wait(WATCH_WAIT_MS, left);
          continue;
        }
        delivered = this.accepted;
        yield delivered.value;
      }
    } finally {
      stopListening?.();
    }
  }

  private reportInvalid({ error, summary }: InvalidSettings): void {
    const problem = `are invalid, and keep their last valid value: ${summary}. The option onError receives the details`;
    this.report(error, problem, "SUNDIAL_INVALID_VALUE");
  }

  /** @param problem  the rest of a warning whose subject is the settings */
  private report(error: KvError, problem: string, code: string): void {
    const { world } = this.store.core;
    const { onError } = this;
    if (onError !== undefined) notify(world, "onError", () => onError(error));
    else world.warn?.(`the settings under ${escapeControls(String(this.prefix))} ${problem}`, code);
  }

  private end(reason: unknown): void {
    if (this.stop.signal.aborted) return;
    this.stop.abort(reason);
    if (reason instanceof KvError && !(reason instanceof KvCancelledError))
      this.report(reason, `have stopped following the store: ${reason.message}`, "SUNDIAL_CACHE_ENDED");
  }
}

function checkArguments(prefix: Buffer, schema: KvSchema<unknown>, options: KvConfigOptions): void {
  const { fallbackFile, onError } = options;
  if (!String(prefix).endsWith("/"))
    throw new ArgumentError(
      `the prefix of settings must end with a slash, as in "shop/"; got ${JSON.stringify(String(prefix))}`,
    );
  if (typeof schema?.["~standard"]?.validate !== "function")
    throw new TypeError(`config() takes a Standard Schema, such as a Zod schema; got ${kindOf(schema)}`);
  if (fallbackFile !== undefined && typeof fallbackFile !== "string")
    throw new TypeError(`fallbackFile must be a string; got ${kindOf(fallbackFile)}`);
  if (fallbackFile === "") throw new ArgumentError("fallbackFile is empty; give a path, or leave it out");
  if (onError !== undefined && typeof onError !== "function")
    throw new TypeError(`onError must be a function; got ${kindOf(onError)}`);
}

function isSameState(state: SettingsState, other: SettingsState | undefined): boolean {
  if (state.length !== other?.length) return false;
  return state.every(({ key, value }, at) => key === other[at]!.key && value === other[at]!.value);
}
