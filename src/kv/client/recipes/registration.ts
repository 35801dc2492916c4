import { kindOf } from "../../../base/options.ts";
import { onAbort } from "../../../oncrpc/client/abort-watch.ts";
import { Deadline } from "../../platform/deadline.ts";
import { ArgumentError } from "../arguments/argument-error.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import { valueBytes } from "../arguments/key-value-bytes.ts";
import { CALL_OPTIONS } from "../arguments/known-options.ts";
import { limitsOf } from "../arguments/read-arguments.ts";
import { notify } from "../calls/callbacks.ts";
import type { InternalCallOptions } from "../calls/delivery-limits.ts";
import { Job } from "../calls/job.ts";
import { hasCode } from "../calls/try-failure.ts";
import { KvCancelledError, type KvError, KvLostError, KvTakenError } from "../errors.ts";
import type { KvInput } from "../keys/codecs.ts";
import { readPair } from "../keys/get-many.ts";
import type { Scope } from "../keys/scope.ts";
import { DEFAULT_TTL_MS, EXPIRY_MARGIN_MS, TAKEOVER_PART } from "../policy.ts";
import { type KeyExpiry, mayBeExpiring, mostLeftMs, readExpiry } from "./key-expiry.ts";
import { LatestValue } from "./latest-value.ts";
import { LeasedKey, type Pair } from "./leased-key.ts";
import type { Store } from "./store.ts";

/** `timeoutMs` and `signal` apply only until the key is registered for the first time. */
export interface KvRegisterOptions extends KvCallOptions {
  /** How long the key outlives a crash of the program, in milliseconds. Default: 10,000. Minimum: 2,000. */
  readonly ttlMs?: number | undefined;
  /**
   * Called with a `KvLostError` each time the key is lost. Any other error has ended the registration. Default: a
   * process warning.
   */
  readonly onLoss?: ((error: KvError) => void) | undefined;
  /**
   * If true, several processes can register the same key with the same value, and the key exists while any of them
   * runs. It outlives the last `close` by 2 seconds, and its value cannot be changed. Default: false.
   */
  readonly shared?: boolean | undefined;
  /**
   * If true, the first put is repeated until a server responds, so the program can start before its cluster. Only
   * `signal` limits the wait. Default: false.
   */
  readonly waitForCluster?: boolean | undefined;
}

/** The shortest wait between two reads of a shared key that has not changed. */
const STANDBY_MIN_MS = 200;

/** A key that exists while the program runs. After a loss, it is put again as soon as no other owner has it. */
export class KvRegistration<Value = Buffer<ArrayBuffer>> {
  private readonly store: Store;
  private readonly scope: Scope<Value>;
  private readonly key: Uint8Array;
  private readonly value: LatestValue;
  private readonly name: string;
  private readonly leased: LeasedKey;
  private readonly onLoss: (error: KvError) => void;
  private readonly stop: AbortController;
  private readonly job: Job;
  private readonly isShared: boolean;
  private hasKey = false;
  /** Until when another process's lease keeps the shared key, on the clock `ClientWorld.bootMs`. */
  private sharedUntilMs = Number.NEGATIVE_INFINITY;
  private revoked: Promise<void> | undefined;

  /** @internal See `KvClient.register`. */
  static async open<Value>(
    store: Store,
    scope: Scope<Value>,
    pair: Pair,
    options: KvRegisterOptions,
  ): Promise<KvRegistration<Value>> {
    const { signal, timeoutMs } = limitsOf(options);
    const registration = new KvRegistration(store, scope, pair, options);
    const starting = store.core.lifecycle.controller(signal);
    try {
      void registration.keep(await registration.start({ timeoutMs, signal: starting.signal }));
      return registration;
    } catch (error) {
      const reason = starting.signal.reason ?? error;
      starting.abort();
      await new Deadline(store.core.world, store.core.timeoutOf(options), signal).race(registration.close());
      throw reason;
    } finally {
      starting.abort();
    }
  }

  private constructor(
    store: Store,
    scope: Scope<Value>,
    pair: Pair,
    { ttlMs = DEFAULT_TTL_MS, onLoss, shared, waitForCluster }: KvRegisterOptions,
  ) {
    if (onLoss !== undefined && typeof onLoss !== "function")
      throw new TypeError(`onLoss must be a function; got ${kindOf(onLoss)}`);
    this.store = store;
    this.scope = scope;
    this.key = pair.key;
    this.value = new LatestValue(pair.value);
    this.name = Buffer.from(pair.key).toString();
    this.leased = new LeasedKey(store, ttlMs);
    this.onLoss = onLoss ?? ((error) => this.warn(error));
    this.job = new Job(waitForCluster);
    this.isShared = shared === true;
    this.stop = store.core.lifecycle.controller();
    onAbort(this.signal, () => {
      this.revoked = this.leased.end(this.isShared ? pair : undefined);
    });
  }

  /** True while the key is known to exist. It is false after a loss, and after a whole TTL without a renewal. */
  get isRegistered(): boolean {
    const isKept = this.leased.isRenewed || this.store.core.world.bootMs() < this.sharedUntilMs;
    return this.hasKey && isKept && !this.signal.aborted;
  }

  /** Aborted when the registration has ended, because it was closed or because of a permanent error. */
  get signal(): AbortSignal {
    return this.stop.signal;
  }

  /**
   * Changes the key's value, and the value that is put after a loss. While the key is lost, it writes nothing. If the
   * write fails, the value is forgotten, so call it again.
   */
  async setValue(value: KvInput<Value>, options: KvCallOptions = {}): Promise<void> {
    const limits = limitsOf(CALL_OPTIONS.check(options));
    if (this.signal.aborted) throw new KvCancelledError("CLOSED", false);
    if (this.isShared)
      throw new ArgumentError(`the value of the shared registration ${this.name} cannot be changed`);
    const bytes = valueBytes(this.scope.encode(value));
    await this.value.change(bytes, () => this.writeLatestValue(undefined, limits));
  }

  /**
   * Ends the registration and deletes its key. After 2 s, it resolves and continues in the background. If no server
   * responds, the key expires after its TTL.
   */
  async close(): Promise<void> {
    this.stop.abort(new KvCancelledError("ABORTED", false));
    await this.revoked;
  }

  /** Calls `close()` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Puts the key for the first time, and returns its revision. The key of a crashed predecessor gets time to expire. */
  private async start(limits: KvCallOptions): Promise<number> {
    // Only a job that waits for the cluster repeats its first put.
    const put = (): Promise<number | undefined> => this.tryPut(limits);
    let revision = await (this.job.waitsForCluster ? this.retry(limits, put) : put());
    while (revision === undefined) {
      await this.waitForPredecessor(limits);
      revision = await this.retry(limits, put);
    }
    this.job.hasSucceeded = true;
    return revision;
  }

  private retry<Result>(limits: KvCallOptions, request: () => Promise<Result>): Promise<Result> {
    return this.store.core.outages.outlast({ ...limits, job: this.job }, request);
  }

  /** Waits until the key is free, for as long as its lease is running out on the servers (rule 14.1). */
  private async waitForPredecessor(limits: KvCallOptions): Promise<void> {
    const { core } = this.store;
    const waitMs = this.leased.ttlMs + EXPIRY_MARGIN_MS;
    let before = await this.readExpiry(limits);
    const freed = this.waitUntilFree(limits).then(() => true);
    while (!(await new Deadline(core.world, waitMs).race(freed))) {
      const after = await this.readExpiry(limits);
      if (after !== undefined && before !== undefined && !mayBeExpiring(before, after))
        throw new KvTakenError(`the key ${this.name} still has another owner: ${this.conflictText(after)}`);
      before = after;
    }
  }

  private readExpiry(limits: KvCallOptions): Promise<KeyExpiry | undefined> {
    return this.retry(limits, () => readExpiry(this.store.core, this.key, limits));
  }

  private conflictText({ hasLease }: KeyExpiry): string {
    if (!hasLease) return "it has no lease, so it never expires; use another key";
    const advice = this.isShared
      ? "processes that share a key must register the same value"
      : "use one key per process, or set shared: true in every process that registers this key and value";
    return `a running process renews it; ${advice}`;
  }

  private async keep(firstRevision: number): Promise<void> {
    const { signal } = this;
    const limits = { signal, inBackground: true };
    const putAgain = (): Promise<number> =>
      this.store.core.outages.outlastFullStore({ signal }, () => this.putWhenFree(limits));
    try {
      for (let revision = firstRevision; ; revision = await putAgain()) {
        await this.holdUntilLost(revision);
        signal.throwIfAborted();
        if (this.isShared && (await this.standBy())) continue;
        this.hasKey = false;
        this.report(
          new KvLostError(
            `the key ${this.name} has expired, or was deleted or overwritten; it will be put again when it is free`,
          ),
        );
      }
    } catch (error) {
      if (!signal.aborted) this.report(error as KvError);
      this.stop.abort(error);
    }
  }

  /** Returns the key's revision, or undefined if the key is taken or the new lease has already expired. */
  private async tryPut(limits: KvCallOptions): Promise<number | undefined> {
    const { store, key, leased } = this;
    const value = this.value.current;
    try {
      const done = await leased.put((lease) => {
        const create = store.txn(limits).if(key).isMissing().put(key, value, { lease });
        if (!this.isShared) return create.commit();
        return create.else().if(key).is(value).if(key).hasAnyLease().put(key, value, { lease }).commit();
      }, limits);
      await this.writeLatestValue(value, limits);
      return done.revision;
    } catch (error) {
      if (!hasCode(error, "CONFLICT", "GONE")) throw error;
      await leased.revoke(limits);
      return undefined;
    }
  }

  /** Writes until the last value written is the latest value, because concurrent writes can arrive in any order. */
  private async writeLatestValue(stored: Uint8Array | undefined, limits: KvCallOptions): Promise<void> {
    let written = stored;
    while (written !== this.value.current && this.leased.lease !== undefined) {
      const value = this.value.current;
      const ifOwned = this.store.txn(limits).if(this.key).hasLease(this.leased.lease);
      await ifOwned.put(this.key, value, { keepLease: true }).else().commit();
      written = value;
    }
  }

  private async putWhenFree(limits: KvCallOptions): Promise<number> {
    for (;;) {
      const created = await this.retry(limits, () => this.tryPut(limits));
      if (created !== undefined) return created;
      await this.waitUntilFree(limits);
    }
  }

  private async waitUntilFree(limits: KvCallOptions): Promise<void> {
    const { core } = this.store;
    for (;;) {
      const { pair, revision } = await this.retry(limits, () => readPair(core, this.key, limits));
      if (pair === undefined) return;
      if (this.isShared && this.canShare(await this.readExpiry(limits))) return;
      this.hasKey = false;
      await this.nextChange(revision, limits);
    }
  }

  /** A key without a lease belongs to no registration, even if it has the same value. */
  private canShare(found: KeyExpiry | undefined): found is KeyExpiry {
    return found?.hasLease === true && Buffer.compare(found.value, this.value.current) === 0;
  }

  /**
   * Waits while another process renews the shared key (rule 14.5). Returns true when the key must be taken over, and
   * false if it is lost.
   */
  private async standBy(): Promise<boolean> {
    const { core } = this.store;
    const limits = { signal: this.signal, inBackground: true };
    await core.outages.outlastFullStore({ ...limits, job: this.job }, () => this.leased.revoke(limits));
    for (;;) {
      const sentMs = core.world.bootMs();
      const found = await this.readExpiry(limits);
      if (!this.canShare(found)) return false;
      this.sharedUntilMs = sentMs + found.leftMs;
      const takeoverMs = this.leased.ttlMs * TAKEOVER_PART;
      if (mostLeftMs(found) <= takeoverMs) return true;
      const waitMs = Math.max(found.leftMs - takeoverMs, STANDBY_MIN_MS);
      const waiting = core.lifecycle.controller(this.signal);
      const changed = this.nextChange(found.revision, { signal: waiting.signal });
      await new Deadline(core.world, waitMs).race(changed).finally(() => waiting.abort());
    }
  }

  private async holdUntilLost(revision: number): Promise<void> {
    const holding = this.store.core.lifecycle.controller(this.signal);
    const { signal } = holding;
    this.hasKey = true;
    try {
      await Promise.race([
        this.leased.renewUntilGone(signal, this.job),
        this.watchUntilLost(revision, { signal, inBackground: true }),
      ]);
    } finally {
      holding.abort();
    }
  }

  /** Resolves when the key is no longer attached to this registration's lease. */
  private async watchUntilLost(since: number, limits: InternalCallOptions): Promise<void> {
    const { store, key, leased } = this;
    const check = store.txn(limits).if(key).hasLease(leased.lease!).else();
    for (let state = { branch: 0, revision: since }; state.branch === 0;) {
      await this.nextChange(state.revision, limits);
      state = await store.core.outages.outlastFullStore({ ...limits, job: this.job }, () => check.commit());
    }
  }

  /** Resolves when the key has changed after `revision`, or when a compaction hides whether it has. */
  private async nextChange(revision: number, limits: KvCallOptions): Promise<void> {
    try {
      const watch = this.store.pagedWatch({ key: this.key, from: revision + 1, ...limits }, this.job);
      for await (const batches of watch.pages())
        for (const { changes } of batches) if (changes.length > 0) return;
    } catch (error) {
      if (!hasCode(error, "COMPACTED")) throw error;
    }
  }

  private report(error: KvError): void {
    queueMicrotask(() => notify(this.store.core.world, "onLoss", () => this.onLoss(error)));
  }

  private warn(error: KvError): void {
    const context = error instanceof KvLostError ? "" : `the registration of ${this.name} has ended: `;
    this.store.core.world.warn?.(context + error.message, "SUNDIAL_REGISTRATION");
  }
}
