import { onAbort } from "../../../oncrpc/client/abort-watch.ts";
import { orTimeout } from "../../platform/or-timeout.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import { kindOf, valueBytes } from "../arguments/key-value-bytes.ts";
import { CALL_OPTIONS } from "../arguments/known-options.ts";
import { limitsOf } from "../arguments/read-arguments.ts";
import { hasCode } from "../calls/try-failure.ts";
import { KvCancelledError, type KvError, KvLostError, KvTakenError } from "../errors.ts";
import type { KvInput } from "../keys/codecs.ts";
import { readPair } from "../keys/get-many.ts";
import type { Scope } from "../keys/scope.ts";
import { DEFAULT_TTL_MS, TIMER_MAX_MS } from "../locks/lock-waiter.ts";
import { type KeyExpiry, mayBeExpiring, readExpiry } from "./key-expiry.ts";
import { LatestValue } from "./latest-value.ts";
import { LeasedKey } from "./leased-key.ts";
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
}

interface Pair {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** How long to wait for an earlier owner's key beyond the TTL, because leases can expire late. */
const EXPIRY_MARGIN_MS = 3_000;

/** A key that exists while the program runs. After a loss, it is put again as soon as no other owner has it. */
export class KvRegistration<Value = Buffer> {
  private readonly store: Store;
  private readonly scope: Scope<Value>;
  private readonly key: Uint8Array;
  private readonly value: LatestValue;
  private readonly name: string;
  private readonly leased: LeasedKey;
  private readonly onLoss: (error: KvError) => void;
  private readonly stop: AbortController;
  private hasKey = false;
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
      await orTimeout(store.core.world, store.core.timeoutOf(options), registration.close(), signal);
      throw reason;
    } finally {
      starting.abort();
    }
  }

  private constructor(
    store: Store,
    scope: Scope<Value>,
    pair: Pair,
    { ttlMs = DEFAULT_TTL_MS, onLoss }: KvRegisterOptions,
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
    this.stop = store.core.lifecycle.controller();
    onAbort(this.signal, () => {
      this.revoked = this.leased.end();
    });
  }

  /** True while the key is known to exist. It is false after a loss, and after a whole TTL without a renewal. */
  get isRegistered(): boolean {
    return this.hasKey && this.leased.isRenewed && !this.signal.aborted;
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
    const bytes = valueBytes(this.scope.encode(value));
    await this.value.change(bytes, () => this.writeLatestValue(undefined, limits));
  }

  /** Ends the registration and deletes its key. If no server responds, the key expires after its TTL. */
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
    let revision = await this.tryPut(limits);
    while (revision === undefined) {
      await this.waitForPredecessor(limits);
      revision = await this.store.core.outages.outlast(limits, () => this.tryPut(limits));
    }
    return revision;
  }

  /** Waits until the key is free, for as long as its lease is running out on the servers (rule 14.1). */
  private async waitForPredecessor(limits: KvCallOptions): Promise<void> {
    const { core } = this.store;
    const waitMs = Math.min(this.leased.ttlMs + EXPIRY_MARGIN_MS, TIMER_MAX_MS);
    const read = (): Promise<KeyExpiry | undefined> =>
      core.outages.outlast(limits, () => readExpiry(core, this.key, limits));
    let before = await read();
    const freed = this.waitUntilFree(limits).then(() => true);
    while (!(await orTimeout(core.world, waitMs, freed))) {
      const after = await read();
      if (after !== undefined && before !== undefined && !mayBeExpiring(before, after))
        throw new KvTakenError(`the key ${this.name} still has another owner; use another key, or delete it`);
      before = after;
    }
  }

  private async keep(firstRevision: number): Promise<void> {
    const { signal } = this;
    const putAgain = (): Promise<number> =>
      this.store.core.outages.outlastFullStore({ signal }, () => this.putWhenFree({ signal }));
    try {
      for (let revision = firstRevision; ; revision = await putAgain()) {
        await this.holdUntilLost(revision);
        signal.throwIfAborted();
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
      const done = await leased.put(
        (lease) => store.txn(limits).if(key).isMissing().put(key, value, { lease }).commit(),
        limits,
      );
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
    const { core } = this.store;
    for (;;) {
      const created = await core.outages.outlast(limits, () => this.tryPut(limits));
      if (created !== undefined) return created;
      await this.waitUntilFree(limits);
    }
  }

  private async waitUntilFree(limits: KvCallOptions): Promise<void> {
    const { core } = this.store;
    for (;;) {
      const { pair, revision } = await core.outages.outlast(limits, () => readPair(core, this.key, limits));
      if (pair === undefined) return;
      await this.nextChange(revision, limits);
    }
  }

  private async holdUntilLost(revision: number): Promise<void> {
    const holding = this.store.core.lifecycle.controller(this.signal);
    const { signal } = holding;
    this.hasKey = true;
    try {
      await Promise.race([this.leased.renewUntilGone(signal), this.watchUntilLost(revision, { signal })]);
    } finally {
      this.hasKey = false;
      holding.abort();
    }
  }

  /** Resolves when the key is no longer attached to this registration's lease. */
  private async watchUntilLost(since: number, limits: KvCallOptions): Promise<void> {
    const { store, key, leased } = this;
    const check = store.txn(limits).if(key).hasLease(leased.lease!).else();
    for (let state = { branch: 0, revision: since }; state.branch === 0; ) {
      await this.nextChange(state.revision, limits);
      state = await store.core.outages.outlastFullStore(limits, () => check.commit());
    }
  }

  /** Resolves when the key has changed after `revision`, or when a compaction hides whether it has. */
  private async nextChange(revision: number, limits: KvCallOptions): Promise<void> {
    try {
      for await (const _ of this.store.watch({ key: this.key, from: revision + 1, ...limits })) break;
    } catch (error) {
      if (!hasCode(error, "COMPACTED")) throw error;
    }
  }

  /** Calls `onLoss` like an event listener, so that its exceptions do not reach the registration. */
  private report(error: KvError): void {
    queueMicrotask(() => this.onLoss(error));
  }

  private warn(error: KvError): void {
    const context = error instanceof KvLostError ? "" : `the registration of ${this.name} has ended: `;
    this.store.core.world.warn?.(context + error.message, "SUNDIAL_REGISTRATION");
  }
}
