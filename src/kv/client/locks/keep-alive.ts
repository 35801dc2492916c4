import { onAbort } from "../../../oncrpc/client/abort-watch.ts";
import type { ClientWorld } from "../client-world.ts";
import { KvDeniedError, KvLostError } from "../errors.ts";
import {
  EXPIRY_CHECK_MAX_MS,
  FRESH_PART,
  MARGIN_PART,
  RENEW_PART,
  RENEWAL_MAX_MS,
  RENEWAL_TRY_MAX_MS,
  RENEWAL_TRY_PART,
  WARNING_PART,
} from "../policy.ts";

/** Sends a renewal. Resolves with the TTL, counted from before the call, or undefined if the lease or lock is gone. */
export type Renew = (timeoutMs: number, signal: AbortSignal) => Promise<number | undefined>;

interface Moment {
  readonly ms: number;
  readonly timeOfDayMs: number;
}

export interface Held {
  /** The time just before the granting or renewing request was sent. */
  readonly since: Moment;
  /** No other client can get the lease or lock for this long after `since`. */
  readonly validMs: number;
}

/** The parts of the client that `KeepAlive` uses. */
export interface Keeping {
  readonly world: ClientWorld;
  /** The leases and locks that the client is still renewing. */
  readonly kept: Set<KeepAlive>;
  /** Called when renewing starts. */
  readonly prepareFailover?: () => void;
}

/** Keeps renewing a lease or lock, and signals when it can no longer be relied on. */
export class KeepAlive {
  /** Revokes the lease, if this client created it. */
  releaseAtShutdown: (() => void) | undefined;
  /** True for a lock, whose release a shutdown waits for. */
  isLock = false;
  readonly what: string;
  /** Called when the lease or lock is lost, before its signal is aborted. */
  onLost: (() => void) | undefined;
  /** True if the event loop has stood still for so long since the last renewal that the next one was late. */
  wasBlocked = false;
  private readonly stopped = new AbortController();
  private readonly world: ClientWorld;
  private readonly kept: Set<KeepAlive>;
  private readonly renew: Renew;
  private readonly lost = new AbortController();
  private readonly ended = new AbortController();
  private readonly warned = new AbortController();
  private since: Moment;
  private validMs: number;
  /** When the next expiry check is due, on the clock `ClientWorld.bootMs`. */
  private tickDueMs = Number.POSITIVE_INFINITY;
  private isRenewing = false;
  private isClosed = false;
  /** The latest permission error since the last successful renewal. */
  private denial: KvDeniedError | undefined;
  private cancelTick: () => void = () => {};

  /** @param what  names the lease or lock in error messages, as in "the lock jobs" */
  constructor(
    { world, kept, prepareFailover }: Keeping,
    what: string,
    { since, validMs }: Held,
    renew: Renew,
  ) {
    this.world = world;
    this.kept = kept.add(this);
    this.what = what;
    this.renew = renew;
    prepareFailover?.();
    this.since = since;
    this.validMs = validMs;
    checkBeforeReads(this.lost.signal, () => this.checkClock());
    this.tick();
  }

  /** Aborted with a `KvLostError` when the lease or lock is lost. */
  get signal(): AbortSignal {
    this.checkClock();
    return this.lost.signal;
  }

  /** Aborted like `signal`, and also when the client starts to shut down. */
  get stopping(): AbortSignal {
    checkBeforeReads(this.stopped.signal, () => this.checkClock());
    return this.stopped.signal;
  }

  /** Aborted when the loss is imminent unless a renewal succeeds. */
  get warning(): AbortSignal {
    return this.warned.signal;
  }

  /** True while no other client can hold the lease or lock. */
  get isHeld(): boolean {
    this.checkClock();
    return !this.ended.signal.aborted;
  }

  /** Explains an overdue renewal, as the rest of a sentence about the lease or lock. */
  get renewalProblem(): string {
    const cause = this.denial === undefined ? "" : ` (${this.denial.message})`;
    return `could not be renewed in time${cause}`;
  }

  /** Stops renewing. No signal is aborted after this. */
  end(): void {
    this.ended.abort();
    this.kept.delete(this);
    this.cancelTick();
  }

  /** Resolves when renewing has stopped, after a release or a loss. */
  untilEnded(): Promise<void> {
    return new Promise((resolve) => (this.isHeld ? onAbort(this.ended.signal, resolve) : resolve()));
  }

  /** The time for which no other client can get the lease or lock, unless it is released or revoked. */
  get leftMs(): number {
    return this.validMs * (1 - MARGIN_PART) - (this.world.bootMs() - this.since.ms);
  }

  /** Reports the lease or lock as lost, because its client is closing. */
  close(): void {
    this.isClosed = true;
    this.lose("the client is closed");
  }

  /** Throws a `KvLostError` if the lease or lock may have expired. Closing the client does not count as expiry. */
  throwIfExpired(): void {
    if (!this.isClosed || this.leftMs <= 0) this.signal.throwIfAborted();
  }

  /**
   * Checks whether the lease or lock has expired by now. Timers do not run during synchronous work, so every check of
   * the state also reads the clock.
   */
  private checkClock(): void {
    if (this.ended.signal.aborted) return;
    this.wasBlocked ||= this.world.bootMs() - this.tickDueMs > this.validMs * RENEW_PART;
    if (this.leftMs <= 0) this.lose(`it ${this.renewalProblem}`);
  }

  private tick(): void {
    const { leftMs } = this;
    if (!this.isHeld) return;
    if (leftMs <= this.validMs * WARNING_PART) this.warned.abort();
    const toRenewalMs = this.validMs * RENEW_PART - passedSince(this.world, this.since);
    if (toRenewalMs <= 0 && !this.isRenewing) void this.renewOnce(Math.min(leftMs, RENEWAL_MAX_MS));
    const nextMs = this.isRenewing ? leftMs : Math.min(leftMs, toRenewalMs);
    const delayMs = Math.min(nextMs, EXPIRY_CHECK_MAX_MS);
    this.tickDueMs = this.world.bootMs() + delayMs;
    this.cancelTick = this.world.after(delayMs, () => this.tick());
  }

  private async renewOnce(timeoutMs: number): Promise<void> {
    this.isRenewing = true;
    const since = now(this.world);
    try {
      const validMs = await this.renew(timeoutMs, this.ended.signal);
      if (!this.isHeld) return;
      if (validMs === undefined) {
        this.lose("it has expired or was revoked");
        return;
      }
      this.since = since;
      this.validMs = validMs;
      this.denial = undefined;
      this.wasBlocked = false;
    } catch (error) {
      if (error instanceof KvDeniedError) this.denial = error;
      // A failed renewal is not reported here. It is retried if time remains, and otherwise the expiry check signals
      // the loss.
    } finally {
      this.isRenewing = false;
    }
  }

  requestStop(reason: unknown): void {
    this.stopped.abort(reason);
  }

  /** Aborts the signals, but keeps renewing. */
  interrupt(reason: unknown): void {
    this.lost.abort(reason);
    this.requestStop(reason);
  }

  /** Stops renewing, and signals the loss. */
  lose(why: string): void {
    this.end();
    this.onLost?.();
    this.warned.abort();
    this.interrupt(new KvLostError(`${this.what} is lost: ${why}`));
  }
}

/** Runs `check` whenever the state of `signal` is read, because the application may keep the signal in a variable. */
function checkBeforeReads(signal: AbortSignal, check: () => void): void {
  for (const name of ["aborted", "reason", "throwIfAborted"]) {
    Object.defineProperty(signal, name, {
      configurable: true,
      get: (): unknown => {
        check();
        return Reflect.get(AbortSignal.prototype, name, signal);
      },
    });
  }
}

/**
 * Whether enough of the TTL remains to hand a lease or lock to the application. After a slow response, as in an outage,
 * it is about to expire and must be renewed first.
 */
export function isFresh(world: ClientWorld, { since, validMs }: Held): boolean {
  return world.bootMs() - since.ms < validMs * FRESH_PART;
}

/** The timeout for one attempt to renew. It leaves time to try the other servers. */
export function renewalTryMs(ttlMs: number): number {
  return Math.min(RENEWAL_TRY_MAX_MS, ttlMs * RENEWAL_TRY_PART);
}

export function now(world: ClientWorld): Moment {
  return { ms: world.bootMs(), timeOfDayMs: world.timeOfDayMs() };
}

/**
 * Returns the elapsed time by the monotonic clock or the wall clock, whichever is greater. A wall-clock jump triggers a
 * renewal, though never a loss, because it may be the only sign that a virtual machine was paused.
 */
function passedSince(world: ClientWorld, { ms, timeOfDayMs }: Moment): number {
  return Math.max(world.bootMs() - ms, world.timeOfDayMs() - timeOfDayMs);
}
