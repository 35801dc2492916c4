import type { KvLockOk } from "../gen/kv.ts";
import { Deadline } from "../platform/deadline.ts";
import { sleep } from "../platform/sleep.ts";
import { lockOf, queueOf } from "../protocol/lease.ts";
import { toLatin1 } from "../protocol/model/latin1.ts";
import { requireRights } from "./access.ts";
import { HolderReads } from "./holder-reads.ts";
import { keepAlive } from "./leases.ts";
import { isLockEntry } from "./lock-entries.ts";
import { pairOf, pairsIn } from "./pair.ts";
import { ALIGNMENT_MS, FRESH_LEASE_MS, FRESH_LEASE_SHARE, MANY_WAITERS, RENEWAL_BATCH_MS } from "./policy.ts";
import { WATCH } from "./protocol.ts";
import { type EtcdParts, EtcdReader } from "./reader.ts";

/** A waiter in a lock's queue. The gateway remembers it between the calls of its client. */
export interface LockWaiter {
  readonly standing: KvLockOk;
  readonly lease: string;
  /** Set if the waiter's limit is above 1. The waiter then depends on all holders, and not on its predecessor. */
  readonly holders: HolderReads | undefined;
  /** Aborted when the waiter's key in the lock's queue, or a key that it waits for, may have been deleted. */
  readonly outdated: AbortController;
  expiresMs: number;
  /** When the lease of a new queue entry was requested. It is undefined after the first wait. */
  grantedMs?: number | undefined;
}

/**
 * Whether a read shows that a waiter must still wait for the same reason. New waiters join at the end, so that holds
 * while the waiter's key and its predecessor exist. With a limit above 1, it holds until the waiter is among the
 * holders. Rejects with `Refused`.
 */
export async function isBlocked(
  reader: EtcdReader,
  { standing, lease, holders }: LockWaiter,
): Promise<boolean> {
  const { place, behind } = standing;
  if ((await holders?.read())?.has(toLatin1(place))) return false;
  const keys = holders === undefined ? [place, behind] : [place];
  const responses = await reader.read(keys.map((key) => ({ key, keysOnly: true })));
  const pairs = responses.map((response) => pairsIn(response)[0]);
  return pairs[0]?.lease === lease && pairs.every((pair) => pair !== undefined && isLockEntry(pair));
}

/** The waiters for one lock, and the watch that they share. Keys are in latin1. */
interface WatchedQueue {
  readonly byPlace: Map<string, LockWaiter>;
  readonly byPredecessor: Map<string, LockWaiter>;
  /** The reads for the waiters with a limit above 1, by limit. */
  readonly holders: Map<number, HolderReads>;
  readonly end: AbortController;
  /** Resolves when etcd has created the watch. */
  readonly created: Promise<true>;
  /** The revision that the watch has reached. It has yet to deliver any later deletions. */
  revision: number;
}

/** The interval between reads while etcd has no stream left for a watch. */
const UNWATCHED_POLL_MS = 250;

/**
 * Keeps waiting for a lock cheap. All waiters for a lock share one watch, and their leases are renewed in batches.
 * This state never grants a lock: only a linearizable read of the queue does.
 */
export class LockWaiters {
  private readonly parts: EtcdParts;
  private readonly queues = new Map<string, WatchedQueue>();
  private count = 0;
  private batch: { readonly leases: string[]; readonly times: Promise<number[]> } | undefined;

  constructor(parts: EtcdParts) {
    this.parts = parts;
  }

  /**
   * Returns the cached waiter for a key in a lock's queue, unless its position may have changed since its last call.
   */
  find(place: Uint8Array): LockWaiter | undefined {
    return this.queues.get(toLatin1(lockOf(place)))?.byPlace.get(toLatin1(place));
  }

  add({ place, behind, ...rest }: KvLockOk, lease: string, limit: number = 1): LockWaiter {
    const { etcd } = this.parts;
    // Copy the keys, because they are views that would keep larger messages in memory.
    const standing = { ...rest, place: Buffer.from(place), behind: Buffer.from(behind) };
    const name = lockOf(standing.place);
    const queue = this.queues.get(toLatin1(name)) ?? this.watch(name);
    const expiresMs = etcd.clock.nowMs() + standing.validMs;
    this.remove(queue, queue.byPlace.get(toLatin1(place)));
    this.remove(queue, queue.byPredecessor.get(toLatin1(behind)));
    const holders = limit === 1 ? undefined : this.useHolderReads(queue, name, limit);
    const waiter = { standing, lease, holders, outdated: new AbortController(), expiresMs };
    queue.byPlace.set(toLatin1(place), waiter);
    if (holders === undefined) queue.byPredecessor.set(toLatin1(behind), waiter);
    this.count += 1;
    if (queue.revision > standing.revision) void this.pollUntilWatched(queue, waiter);
    return waiter;
  }

  /** Registers a new waiter if its lock is already watched, so that its first wait can start without a request. */
  expect(standing: KvLockOk, lease: string, grantedMs: number, limit: number = 1): void {
    if (standing.held || !this.queues.has(toLatin1(lockOf(standing.place)))) return;
    this.add(standing, lease, limit).grantedMs = grantedMs;
  }

  /**
   * Renews the waiter's lease, unless it has only just been granted. Resolves with the milliseconds for which the lease
   * is valid, counted from this call, or with 0 if it has expired.
   */
  async renew(waiter: LockWaiter): Promise<number> {
    const nowMs = this.parts.etcd.clock.nowMs();
    const { validMs } = waiter.standing;
    const ageMs = Math.ceil(nowMs - (waiter.grantedMs ?? Number.NEGATIVE_INFINITY));
    waiter.grantedMs = undefined;
    waiter.expiresMs = nowMs + validMs;
    if (ageMs < Math.min(FRESH_LEASE_MS, validMs * FRESH_LEASE_SHARE)) return validMs - ageMs;
    if (this.batch === undefined) {
      const leases: string[] = [];
      this.batch = { leases, times: this.renewSoon(leases) };
    }
    const { leases, times } = this.batch;
    const index = leases.push(waiter.lease) - 1;
    return (await times)[index]!;
  }

  /**
   * Extends a long wait for a lock slightly, so that many waits end together and their etcd requests can be batched.
   */
  align(waitMs: number): number {
    if (this.count < MANY_WAITERS || waitMs < 2 * ALIGNMENT_MS) return waitMs;
    const nowMs = this.parts.etcd.clock.nowMs();
    return Math.ceil((nowMs + waitMs) / ALIGNMENT_MS) * ALIGNMENT_MS - nowMs;
  }

  /** Ends the watch on a lock, which wakes its waiters. Their next calls start a new watch. */
  reset(name: Uint8Array): void {
    this.queues.get(toLatin1(name))?.end.abort();
  }

  /** Forgets the waiters whose clients have gone elsewhere, and ends unused watches. */
  sweep(): void {
    const nowMs = this.parts.etcd.clock.nowMs();
    for (const queue of this.queues.values()) {
      for (const waiter of queue.byPlace.values()) if (waiter.expiresMs < nowMs) this.remove(queue, waiter);
      if (queue.byPlace.size === 0) queue.end.abort();
    }
  }

  clear(): void {
    for (const { end } of this.queues.values()) end.abort();
  }

  private useHolderReads(queue: WatchedQueue, name: Uint8Array, limit: number): HolderReads {
    const holders = queue.holders.get(limit) ?? new HolderReads(this.parts, name, limit);
    queue.holders.set(limit, holders);
    holders.users += 1;
    return holders;
  }

  /** Wakes the waiters that hold the lock now. After a failure it wakes all, whose next read reports what is wrong. */
  private async wakeHolders(queue: WatchedQueue, holders: HolderReads): Promise<void> {
    const places = await holders.read().catch(() => queue.end.abort());
    for (const place of places ?? []) this.remove(queue, queue.byPlace.get(place));
  }

  /**
   * Polls the waiter's key and those ahead of it until the queue's watch exists, because the watch misses earlier
   * deletions. Starting the watch at a past revision would take up to 100 ms, unlike a read.
   */
  private async pollUntilWatched(queue: WatchedQueue, waiter: LockWaiter): Promise<void> {
    const { etcd } = this.parts;
    let isWatched = await new Deadline(etcd.clock, UNWATCHED_POLL_MS).race(queue.created);
    void queue.created.then(() => {
      isWatched = true;
    });
    while (!waiter.outdated.signal.aborted) {
      const isLastRead = isWatched;
      const reader = new EtcdReader(this.parts, etcd.newCall());
      if (!(await isBlocked(reader, waiter).catch(() => false))) return this.remove(queue, waiter);
      if (isLastRead) return;
      await sleep(etcd.clock, UNWATCHED_POLL_MS);
    }
  }

  private async renewSoon(leases: readonly string[]): Promise<number[]> {
    const { etcd, rights } = this.parts;
    const checked = rights.access.all;
    const call = etcd.newCall();
    await sleep(etcd.clock, RENEWAL_BATCH_MS);
    this.batch = undefined;
    await new EtcdReader(this.parts, call).read();
    requireRights(this.parts, checked);
    return keepAlive(etcd, call, leases);
  }

  private watch(name: Uint8Array): WatchedQueue {
    const { etcd } = this.parts;
    let onCreated = (): void => {};
    const created = new Promise<true>((resolve) => {
      onCreated = () => resolve(true);
    });
    const end = new AbortController();
    const queue: WatchedQueue = {
      byPlace: new Map(),
      byPredecessor: new Map(),
      holders: new Map(),
      end,
      created,
      revision: Number.POSITIVE_INFINITY,
    };
    this.queues.set(toLatin1(name), queue);
    end.signal.addEventListener("abort", () => {
      this.queues.delete(toLatin1(name));
      for (const waiter of queue.byPlace.values()) this.remove(queue, waiter);
    });
    const span = queueOf(name);
    const create = { key: span.start, rangeEnd: span.end, filters: ["NOPUT" as const] };
    etcd
      .withFailover(etcd.newCall(), "lockWatch", async (connection, envelope) => {
        try {
          for await (const response of connection.stream(WATCH, [{ create }], envelope, end.signal)) {
            if (response.canceled) return;
            // Record the revision that the watch has reached. A fragment or a gRPC proxy may omit it, and infinity
            // then stands for unknown.
            queue.revision = Number(response.header?.revision) || Number.POSITIVE_INFINITY;
            if (response.created) onCreated();
            for (const { kv } of response.events) {
              const key = toLatin1(pairOf(kv).key);
              this.remove(queue, queue.byPlace.get(key));
              this.remove(queue, queue.byPredecessor.get(key));
            }
            if (response.events.length > 0)
              for (const holders of queue.holders.values()) void this.wakeHolders(queue, holders);
          }
        } finally {
          end.abort();
        }
      })
      // A failure wakes the waiters, whose next read reports what is wrong.
      .catch(() => end.abort());
    return queue;
  }

  private remove(queue: WatchedQueue, waiter: LockWaiter | undefined): void {
    if (waiter === undefined || waiter.outdated.signal.aborted) return;
    queue.byPlace.delete(toLatin1(waiter.standing.place));
    queue.byPredecessor.delete(toLatin1(waiter.standing.behind));
    const { holders } = waiter;
    if (holders !== undefined && --holders.users === 0) queue.holders.delete(holders.limit);
    this.count -= 1;
    // Pass an abort reason, because Node.js would otherwise spend time creating an exception with a stack trace.
    waiter.outdated.abort("outdated");
  }
}
