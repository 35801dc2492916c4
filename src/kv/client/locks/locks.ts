/**
 * The client's locks, elections, leases and expiring keys. Start reading at `KvLock`, which `lock-waiter.ts` acquires
 * and `keep-alive.ts` renews. Leases begin in `leases.ts`.
 */
import type { KvLockOk } from "../../gen/kv.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import type { KvBytes } from "../arguments/key-value-bytes.ts";
import { CALL_NAMES, type KnownOptions, knownOptions } from "../arguments/known-options.ts";
import { reportWait } from "../calls/call-report.ts";
import type { Job } from "../calls/job.ts";
import type { ClientCore } from "../client-core.ts";
import { KvLostError } from "../errors.ts";
import type { KeyScope } from "../keys/scope.ts";
import { CLEANUP_WAIT_MS } from "../policy.ts";
import { renewWithBackup } from "./backup-renewal.ts";
import { type Held, KeepAlive } from "./keep-alive.ts";
import { type LockRequest, leaveQueue, leaveQueueEventually, renewPlace } from "./lock-queue.ts";
import { OwnEntry } from "./own-entry.ts";

/** @internal The errors that ended a critical section whose lock was lost, such as the refusal of a fenced write. */
export const THROWN_AFTER_LOSS: WeakSet<object> = new WeakSet();

/** How long a callback may run after the loss of its lock before the client logs a warning. */
const OVERRUN_WARNING_MS = 5_000;

export interface KvLockOptions extends KvCallOptions {
  /**
   * The lock expires if its holder does not renew it for this many milliseconds. Default: 10,000. Minimum:
   * 2,000.
   */
  readonly ttlMs?: number | undefined;
  /**
   * How long to wait for the lock, in milliseconds. Use 0 to fail immediately if the lock is held. Default:
   * no limit. If no server responds, a call with a positive `waitMs` fails about 2.5 seconds after this time.
   */
  readonly waitMs?: number | undefined;
  /** A value that other clients can read, such as the leader's name in an election. Default: empty. */
  readonly value?: KvBytes | undefined;
  /**
   * How many clients can hold the lock at once, from 1 to 256. Default: 1. The lowest limit among the holders
   * applies. With a `waitMs` of 0, a request fails with `INVALID` while the lock is in use with
   * another limit. Fencing tokens do not order simultaneous holders.
   */
  readonly limit?: number | undefined;
}

export const LOCK_OPTIONS: KnownOptions = knownOptions<KvLockOptions>({
  ttlMs: "value",
  waitMs: "value",
  value: "value",
  limit: "value",
  ...CALL_NAMES,
});

/**
 * A held lock, which is renewed automatically until it is released.
 *
 * A paused process may resume without knowing that it has lost the lock. The protected resource must
 * therefore reject any fencing token (`ticket`) lower than the highest it has seen. To protect keys in this
 * store, make each transaction check that the key `place` exists.
 */
export class KvLock {
  /** The name of the lock. */
  readonly name: Buffer<ArrayBuffer>;
  /** The fencing token. It is greater than the token of every earlier holder. */
  readonly ticket: number;
  /** The key of this holder's entry in the lock's queue. It exists as long as the lock is held. */
  readonly place: Buffer<ArrayBuffer>;
  private readonly entry: OwnEntry;
  private readonly core: ClientCore;
  private readonly alive: KeepAlive;
  private readonly ttlMs: number;
  private readonly writesMark: number;
  private released: Promise<void> | undefined;
  /** True once an `await using` declaration has taken the lock. */
  private hasBlock = false;
  /** Set while a callback of the application runs under the lock. */
  private onLostDuringCallback: (() => void) | undefined;
  /** @internal True if the release found that another client had deleted the entry. */
  wasDeleted = false;
  /**
   * @internal How long the entry can outlast the loss of the lock, because a gateway promises less than a long TTL. It
   * is 0 once a server has confirmed the release.
   */
  lingersMs: number;

  /** @internal See `KvClient.lock`. */
  constructor(
    core: ClientCore,
    { name, ttlMs }: LockRequest,
    { place, ticket }: KvLockOk,
    held: Held,
    scope: KeyScope,
  ) {
    this.core = core;
    this.ttlMs = ttlMs;
    this.writesMark = core.writes.mark();
    this.lingersMs = Math.max(0, ttlMs - held.validMs);
    this.name = scope.relative(name);
    this.place = scope.relative(place);
    // Keep a private copy of the lock's key, because the application may modify the public buffer `this.place`.
    const ownPlace = Buffer.from(place);
    this.ticket = ticket;
    this.alive = new KeepAlive(core, `the lock ${this.name}`, held, async (timeoutMs, signal) => {
      const ok = await renewWithBackup(core, { ttlMs: held.validMs, timeoutMs }, (call) => {
        const renewal = { place: ownPlace, waitMs: 0, tryTimeoutMs: call.tryTimeoutMs };
        return renewPlace(core, core.connections.control, renewal, { timeoutMs: call.timeoutMs, signal });
      });
      // The lock's key is gone. Wait for this client's pending deletions: if one of them removed it, the lock was
      // released and not lost.
      if (ok === undefined) await this.entry.deletions.idle();
      return ok?.validMs;
    });
    const forget = (): void => core.locks.remove(this.entry);
    this.entry = new OwnEntry(ownPlace, this.alive, forget);
    core.locks.add(this.entry);
    this.alive.onLost = () => {
      forget();
      this.onLostDuringCallback?.();
    };
    this.alive.isLock = true;
  }

  /**
   * Aborted with a `KvLostError` if renewal fails, before any other client can get the lock. In `lead`, cancellation
   * and shutdown abort it too. A shutdown also aborts it to ask for a call of `release()`.
   */
  get signal(): AbortSignal {
    return this.alive.signal;
  }

  /** Aborted like `signal`, and also when the client starts to shut down. A long `withLock` callback should then return. */
  get stopping(): AbortSignal {
    return this.alive.stopping;
  }

  /** @internal Aborted when the lock will be lost soon, if no server answers. */
  get warning(): AbortSignal {
    return this.alive.warning;
  }

  /** @internal See `KeepAlive.renewalProblem`. */
  get renewalProblem(): string {
    return this.alive.renewalProblem;
  }

  /** @internal The milliseconds for which no other client can get the lock, even without a renewal. */
  get leftMs(): number {
    return this.alive.leftMs;
  }

  /** True while no other client can take this holder's place. */
  get isHeld(): boolean {
    return this.alive.isHeld && this.released === undefined && this.entry.deletions.isIdle;
  }

  /**
   * Releases the lock, after the writes that this client has already started. If no server responds, the client keeps
   * trying in the background until it is closed. The lock otherwise expires after its TTL. It does not report a loss.
   */
  release(): Promise<void> {
    if (this.released === undefined) {
      this.released = this.leave();
      if (this.hasBlock) this.released = this.released.finally(this.core.lifecycle.criticalSections.end);
    }
    return this.released;
  }

  /**
   * Calls `release()` at the end of an `await using` block. The client keeps renewing until then, even after a
   * shutdown has timed out, as for a callback of `withLock`.
   * @throws KvLostError if the lock was lost before the release, so the block was not protected to its end
   */
  get [Symbol.asyncDispose](): () => Promise<void> {
    // The declaration reads this property, which is the only sign that a block has started.
    if (!this.hasBlock && this.released === undefined) {
      this.core.lifecycle.criticalSections.begin();
      this.hasBlock = true;
    }
    return async () => {
      await this.release();
      if (this.signal.reason instanceof KvLostError) throw this.signal.reason;
      this.throwIfDeleted();
    };
  }

  /** @internal Deletes the entry of a released lock again, and waits for that through an outage. */
  async removeEntry(signal: AbortSignal, job?: Job): Promise<void> {
    await this.core.outages.outlast({ signal, job }, () =>
      leaveQueue(this.core, this.entry.place, { signal, inBackground: true }),
    );
  }

  /** @internal See `KeepAlive.interrupt`. */
  interrupt(reason: unknown): void {
    this.alive.interrupt(reason);
  }

  /** @internal Runs a callback of the application, and warns once if it continues after a loss (rule 6.15). */
  async runCallback<Result>(work: (lock: KvLock) => Promise<Result>): Promise<Result> {
    const { world } = this.core;
    let stopTimer: (() => void) | undefined;
    const warn = (): void => {
      stopTimer?.();
      const cause = this.alive.wasBlocked
        ? ". Its renewals were late because the event loop was blocked, or the process was paused"
        : "";
      world.warn?.(
        `a callback is still running ${OVERRUN_WARNING_MS / 1_000} s after the lock ${this.name} was lost, so another client may hold that lock; stop the callback when lock.signal is aborted${cause}`,
        "SUNDIAL_LOCK_LOST",
      );
    };
    this.onLostDuringCallback = () => {
      // Unlike `after`, `every` does not keep the process alive.
      stopTimer ??= world.every(OVERRUN_WARNING_MS, warn);
    };
    try {
      return await work(this);
    } finally {
      this.onLostDuringCallback = undefined;
      stopTimer?.();
    }
  }

  /** @internal See `KvClient.withLock`. */
  async guard<Result>(work: (lock: KvLock) => Promise<Result>): Promise<Result> {
    const { criticalSections } = this.core.lifecycle;
    criticalSections.begin();
    try {
      // Do not start `work` if the lock is already gone. The client may have been closed since it was acquired.
      this.signal.throwIfAborted();
      const result = await work(this);
      this.alive.throwIfExpired();
      await this.release();
      this.throwIfDeleted();
      return result;
    } catch (error) {
      const wasLost = !this.isHeld && this.signal.reason instanceof KvLostError;
      await this.release();
      if ((wasLost || this.wasDeleted) && Object(error) === error) THROWN_AFTER_LOSS.add(error as object);
      throw error;
    } finally {
      criticalSections.end();
    }
  }

  private throwIfDeleted(): void {
    if (this.wasDeleted) throw new KvLostError(`the lock ${this.name} is lost: it was deleted or revoked`);
  }

  private async leave(): Promise<void> {
    const { lifecycle, writes, timeoutMs } = this.core;
    const { isHeld } = this.alive;
    const waitMs = isHeld ? timeoutMs : CLEANUP_WAIT_MS;
    const earlier = writes.since(this.writesMark);
    if (earlier === undefined) return lifecycle.cleanUp(this.deleteEntry(), waitMs);
    const waited = reportWait(this.core.world, () => earlier);
    const leaving = lifecycle.cleanups.track(waited.then(() => this.deleteEntry()));
    // If the lock is already lost, the caller waits only briefly, and the release continues in the background.
    if (isHeld) await waited;
    await lifecycle.cleanUp(leaving, waitMs);
  }

  private async deleteEntry(): Promise<void> {
    const { core, entry } = this;
    this.alive.end();
    core.lifecycle.unansweredReleases.set(this, core.world.bootMs());
    try {
      const isReleased =
        entry.isDeleted || (await leaveQueueEventually(core, entry.place, this.ttlMs)) !== undefined;
      this.lingersMs = 0;
      if (isReleased) return;
      await entry.deletions.idle();
      // The lock's key was already gone. Blame another client only if the TTL has not run out, because the key may
      // simply have expired during a slow release.
      this.wasDeleted = !entry.isDeleted && this.leftMs > 0;
    } finally {
      core.lifecycle.unansweredReleases.delete(this);
      core.locks.remove(entry);
    }
  }
}
