import { KV_LOCK_WAIT, type KvLockArgs, type KvLockOk, type KvLockRes, KvStatus } from "../gen/kv.ts";
import { lockOf } from "../lease.ts";
import { ArgumentError } from "./argument-error.ts";
import type { KvCallOptions } from "./call-options.ts";
import { Delivery } from "./delivery.ts";
import { KvCancelledError, KvTakenError, KvUnavailableError } from "./errors.ts";
import { type Held, KeepAlive, type Keeping, now } from "./keep-alive.ts";
import { type KvBytes, keyBytes, valueBytes } from "./key-value-bytes.ts";
import type { Outages } from "./outages.ts";
import { REFUSED } from "./session-writes.ts";
import type { WatchLine, WatchLines } from "./watch-lines.ts";

export interface KvLockOptions extends KvCallOptions {
  /**
   * The lock expires if its holder does not renew it for this many milliseconds. Default: 10,000. Minimum:
   * 2,000.
   */
  readonly ttlMs?: number;
  /**
   * How long to wait for the lock, in milliseconds. Use 0 to fail immediately if the lock is held. Default:
   * no limit.
   */
  readonly waitMs?: number;
  /** A value that other clients can read, such as the leader's name in an election. Default: empty. */
  readonly value?: KvBytes;
}

/** `taken`: somebody else has the lock, and only a free one was wanted. `lost`: the place ran out before the answer came. */
type Placing = KvLockOk | "taken" | "lost";

/** What a client does for its locks. */
export interface LockParts extends Keeping {
  readonly outages: Outages;
  readonly lines: WatchLines;
  readonly timeoutMs: number;
  /** KV_LOCK. */
  readonly take: (args: Omit<KvLockArgs, "session" | "sequence">, options: KvCallOptions) => Promise<Placing>;
  /** Deletes the key of a place. */
  readonly leave: (place: Uint8Array, timeoutMs: number) => Promise<unknown>;
}

const DEFAULT_TTL_MS = 10_000;
/**
 * A server is asked to wait this long for the lock, but at most the following fraction of its time to live.
 */
const WAIT_MS = 20_000;
const WAIT_PART = 2 / 5;
/** See `isFresh`. More than a wait takes. */
const FRESH_PART = 1 / 2;
/** The answer may take this much longer, but at most the following fraction. */
const ANSWER_MS = 5_000;
const ANSWER_PART = 1 / 5;
/** The time-out for giving up a place that is no longer wanted. */
const LAST_WORD_MS = 2_000;
/** The pause between calls when a server does not wait, for example because it has too many waiters. */
const PAUSE_MS = 200;

/**
 * A held lock, which is renewed automatically until it is released.
 *
 * A paused process may resume without knowing that it has lost the lock. The protected resource must
 * therefore reject any fencing token (`ticket`) lower than the highest it has seen. To protect keys in this
 * store, make each transaction check that the key `place` exists.
 */
export class KvLock {
  /** The name of the lock. */
  readonly name: Buffer;
  /** The fencing token. It is greater than the token of every earlier holder. */
  readonly ticket: number;
  /** The key of this holder's entry in the lock's queue. It exists as long as the lock is held. */
  readonly place: Buffer;
  private readonly parts: LockParts;
  private readonly line: WatchLine;
  private readonly alive: KeepAlive;
  private released: Promise<void> | undefined;

  /** @internal See `KvClient.lock`. */
  constructor(parts: LockParts, line: WatchLine, name: Uint8Array, { place, ticket }: KvLockOk, held: Held) {
    this.parts = parts;
    this.line = line;
    this.name = Buffer.from(name);
    this.place = Buffer.from(place);
    this.ticket = ticket;
    this.alive = new KeepAlive(parts, `the lock ${this.name}`, held, async (timeoutMs, signal) => {
      const ok = await ask(parts, line, { place, waitMs: 0, ttlMs: held.validMs }, { timeoutMs, signal });
      return ok?.validMs;
    });
  }

  /** Aborted with a `KvLostError` if renewal fails, before any other client can get the lock. */
  get signal(): AbortSignal {
    return this.alive.signal;
  }

  /** @internal Aborted when the lock will be lost soon, if no server answers. */
  get warning(): AbortSignal {
    return this.alive.warning;
  }

  /** @internal See `KeepAlive.renewalProblem`. */
  get renewalProblem(): string {
    return this.alive.renewalProblem;
  }

  /** @internal For how many milliseconds that is certain. */
  get leftMs(): number {
    return this.alive.leftMs;
  }

  /** True while no other client can hold the lock. */
  get isHeld(): boolean {
    return this.alive.isHeld;
  }

  /** Releases the lock. If no server responds, the lock expires after its TTL. */
  release(): Promise<void> {
    this.released ??= this.leave();
    return this.released;
  }

  /** Calls `release()` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  private async leave(): Promise<void> {
    this.alive.end();
    const { lines, leave, timeoutMs } = this.parts;
    await leave(this.place, timeoutMs).catch(() => {});
    lines.giveBack(this.line);
  }
}

/** Waits for the lock. @throws KvTakenError, and the errors of any call */
export async function takeLock(parts: LockParts, name: KvBytes, options: KvLockOptions): Promise<KvLock> {
  const { ttlMs = DEFAULT_TTL_MS, waitMs = Number.POSITIVE_INFINITY, value = "" } = options;
  if (!(waitMs >= 0)) throw new ArgumentError(`waitMs must not be negative; got ${waitMs}`);
  const wanted = { name: keyBytes(name), value: valueBytes(value), ttlMs, onlyIfFree: waitMs === 0 };
  const endMs = parts.world.nowMs() + waitMs;
  const line = parts.lines.take();
  try {
    for (;;) {
      let since = now(parts.world);
      const place = await outlast(parts, { ...options, endMs }, () => {
        since = now(parts.world);
        return placeIn(parts, wanted, options);
      });
      if (place === "taken") throw taken(wanted.name);
      if (place === "lost") continue;
      const held =
        place.held && isFresh(parts, since, place)
          ? { since, validMs: place.validMs }
          : await turnOf(parts, line, place, { ...options, endMs, ttlMs });
      // A client that was away long enough to lose its place rejoins at the end of the queue.
      if (held !== undefined) return new KvLock(parts, line, wanted.name, place, held);
    }
  } catch (error) {
    parts.lines.giveBack(line);
    throw error;
  }
}

export function lockOutcome(result: KvLockRes["result"]): Placing | typeof REFUSED {
  if (result.status === KvStatus.KV_OK) return result.ok;
  if (result.status === KvStatus.KV_GONE) return "lost";
  return result.status === KvStatus.KV_CONFLICT ? "taken" : REFUSED;
}

/** An outage ends the wait only once its time is over. */
function outlast<Result>(
  { outages, world }: LockParts,
  options: Omit<Patience, "ttlMs">,
  call: () => Promise<Result>,
): Promise<Result> {
  return outages.outlast(options, call, () => world.nowMs() >= options.endMs);
}

function taken(name: Uint8Array): KvTakenError {
  return new KvTakenError(`somebody else holds the lock ${Buffer.from(name)}`);
}

/**
 * A cancelled call still waits briefly for its answer: only this client can give up the place it may have
 * got.
 */
async function placeIn(
  parts: LockParts,
  wanted: Parameters<LockParts["take"]>[0],
  { timeoutMs, signal }: KvCallOptions,
): Promise<Placing> {
  const late = new AbortController();
  let cancel = (): void => {};
  const onAbort = (): void => {
    cancel = parts.world.after(LAST_WORD_MS, () => late.abort(signal?.reason));
  };
  signal?.addEventListener("abort", onAbort, { once: true });
  try {
    if (signal?.aborted) throw new KvCancelledError("ABORTED", false, signal.reason);
    const limit = timeoutMs === undefined ? {} : { timeoutMs };
    const place = await parts.take(wanted, { ...limit, signal: late.signal });
    if (!signal?.aborted) return place;
    if (typeof place === "object") await leave(parts, place.place);
    throw new KvCancelledError("ABORTED", false, signal.reason);
  } finally {
    cancel();
    signal?.removeEventListener("abort", onAbort);
  }
}

async function leave(parts: LockParts, place: Uint8Array): Promise<void> {
  await parts.leave(place, LAST_WORD_MS).catch(() => {});
}

interface Patience extends KvCallOptions {
  readonly endMs: number;
  readonly ttlMs: number;
}

/** An answer that took long, as after an outage, would give a lock that is about to be lost. Then it is asked for again. */
function isFresh({ world }: LockParts, since: Held["since"], { validMs }: KvLockOk): boolean {
  return world.bootMs() - since.ms < validMs * FRESH_PART;
}

/** Resolves when the place is first; undefined: it was lost. A caller that gives up leaves the queue. */
async function turnOf(
  parts: LockParts,
  line: WatchLine,
  { place, held }: KvLockOk,
  options: Patience,
): Promise<Held | undefined> {
  const { world } = parts;
  const { signal, endMs, ttlMs } = options;
  let heardMs = world.nowMs();
  let isFirst = held;
  let since = now(world);
  const askOnce = async (): Promise<KvLockOk | undefined> => {
    for (;;) {
      since = now(world);
      const waitMs = Math.ceil(Math.max(0, Math.min(WAIT_MS, ttlMs * WAIT_PART, endMs - world.nowMs())));
      try {
        return await ask(parts, line, { place, waitMs, ttlMs }, options);
      } catch (error) {
        // Whatever its time-out, a waiter tries for as long as the place may still exist.
        if (!(error instanceof KvUnavailableError) || world.nowMs() - heardMs > ttlMs) throw error;
        if (world.nowMs() >= endMs) throw taken(lockOf(place));
        await line.servers.pauses.wait(PAUSE_MS, signal);
      }
    }
  };
  try {
    for (;;) {
      if (!isFirst && world.nowMs() >= endMs) throw taken(lockOf(place));
      const ok = await outlast(parts, options, askOnce);
      if (ok === undefined) return undefined;
      if (ok.held && isFresh(parts, since, ok)) return { since, validMs: ok.validMs };
      isFirst = ok.held;
      const tookMs = world.bootMs() - since.ms;
      heardMs = world.nowMs() - tookMs;
      if (tookMs < PAUSE_MS) await line.servers.pauses.wait(PAUSE_MS, signal);
    }
  } catch (error) {
    await leave(parts, place);
    throw error;
  }
}

/** Renews the place and asks whether it is first; undefined: the place was lost. */
async function ask(
  { timeoutMs: defaultMs }: LockParts,
  { servers }: WatchLine,
  { place, waitMs, ttlMs }: { readonly place: Uint8Array; readonly waitMs: number; readonly ttlMs: number },
  { timeoutMs = defaultMs, signal }: KvCallOptions,
): Promise<KvLockOk | undefined> {
  // If a server hangs, there must be time to ask another one before the place is lost.
  const tryTimeoutMs = Math.min(ANSWER_MS, ttlMs * ANSWER_PART);
  // Servers without a majority take their time to say so, which looks like waiting for the lock.
  const limits = { timeoutMs, tryTimeoutMs, waitMs, waitedLimitMs: waitMs };
  const delivery = new Delivery(servers, { ...limits, signal, isWrite: false });
  const { result } = await delivery.carryOut(KV_LOCK_WAIT, { place, waitMs });
  if (result.status === KvStatus.KV_OK) return result.ok;
  if (result.status === KvStatus.KV_GONE) return undefined;
  throw delivery.refusal(result);
}
