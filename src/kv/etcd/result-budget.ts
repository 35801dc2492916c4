/**
 * Bounds the results that the gateway has requested from etcd or holds, across all connections.
 *
 * A call that reads data has a `ResultClaim`. Before each request, the claim reserves the estimated size of the result,
 * and waits if the reservations would exceed the *window*. A response announces its real size in its first bytes. If that
 * exceeds the reservation, the request borrows from a second window. If that is full too, the request is cancelled and
 * waits for room of the right size.
 *
 * One call at a time may exceed the window. A result of any size can therefore be read, and calls that wait for more room
 * while they hold some cannot block each other.
 */

import { RegularCheck } from "../../base/wait-queue.ts";
import { KvStatus } from "../gen/kv.ts";
import type { Deadline } from "../platform/deadline.ts";
import type { Clock } from "../platform/ports.ts";
import type { KvContext } from "../protocol/handlers.ts";
import { Refused } from "./errors.ts";
import {
  CALL_RESULTS_LEAST_BYTES,
  LARGE_RESULT_BYTES,
  READS_IN_FLIGHT,
  RESERVATION_MAX_BYTES,
  RESULT_WINDOW_BYTES,
  ROOM_CHECK_MS,
  ROOM_WAIT_SHARE,
  UNREAD_PER_CONNECTION_BYTES,
} from "./policy.ts";
import { type Demand, type ReadKind, SizeEstimate, SmallKeys } from "./result-sizes.ts";

/** A result is in memory twice: as the chunks that arrived, and as the joined message. */
const COPIES = 2;

const QUEUED = "the gateway is busy with other reads, and has not started this one; retry to keep its turn";
const STALLED = "timed out waiting for etcd to respond to earlier reads; retry, or try another gateway";

/** The part of `EtcdClient` that the budget needs. */
interface EtcdLink {
  readonly clock: Clock;
  readonly distanceMs: number;
}

/** One client connection, as the budget sees it. */
export class ResultReader {
  readonly waiting: Waiter[] = [];
  /** Whether its latest result was large. This affects only the order of the queue. */
  isHeavy = false;
  /** The size of the results that wait for this client to read. */
  unreadBytes = 0;
  /** The order in the queue. It is kept until the connection has had its turn, even if its calls are refused meanwhile. */
  position: number | undefined;

  get mayRead(): boolean {
    return this.unreadBytes < UNREAD_PER_CONNECTION_BYTES;
  }
}

interface Waiter {
  readonly claim: ResultClaim;
  readonly demand: Demand;
  readonly isLikelySmall: boolean;
  readonly sinceMs: number;
  readonly patienceMs: number;
  readonly resolve: () => void;
  readonly reject: (why: Refused) => void;
}

/** The room that one call has for results. Only `ResultBudget` changes its fields. */
export class ResultClaim {
  readonly budget: ResultBudget;
  readonly reader: ResultReader;
  readonly call: Deadline;
  /** The room for the call's next result. */
  reservedBytes = 0;
  /** The size of the results that the call has received. */
  heldBytes = 0;
  hasEnded = false;

  constructor(budget: ResultBudget, reader: ResultReader, call: Deadline) {
    this.budget = budget;
    this.reader = reader;
    this.call = call;
  }

  get bytes(): number {
    return this.reservedBytes + this.heldBytes;
  }

  /**
   * Reserves room for the next result, unless the claim has a reservation. The call's timeout pauses while it waits.
   * @returns undefined if there is room now. The promise rejects with `Refused` after `ROOM_WAIT_SHARE` of the timeout.
   */
  reserve(demand: Demand): Promise<void> | undefined {
    return this.reservedBytes > 0 ? undefined : this.budget.reserve(this, demand);
  }

  /** Frees the room of results that the call has discarded. */
  keepOnly(bytes: number): void {
    if (bytes < this.heldBytes) this.budget.resize(this, this.reservedBytes, bytes);
  }
}

export class ResultBudget {
  /** The number of calls that wait for room. */
  waitingCalls = 0;
  /** The number of calls that were refused because they had waited too long. */
  refusals = 0;
  private readonly etcd: EtcdLink;
  private readonly estimates: Record<ReadKind, SizeEstimate> = {
    pair: new SizeEstimate("pair"),
    page: new SizeEstimate("page"),
    keys: new SizeEstimate("keys"),
  };
  private readonly smallKeys = new SmallKeys();
  private readonly readers = new WeakMap<object, ResultReader>();
  /** The connections with waiting calls, starting with the one whose turn is next. */
  private queue: ResultReader[] = [];
  /** The waiting calls that hold large results already. They go first, because finishing them frees room. */
  private readonly unfinished = new ResultReader();
  private windowBytes = RESULT_WINDOW_BYTES;
  private callLimitBytes = Number.POSITIVE_INFINITY;
  /** The total of all claims and loans. */
  private usedBytes = 0;
  /** The one claim that does not count towards the window. */
  private exempt: ResultClaim | undefined;
  private nextPosition = 0;
  private isSmallNext = false;
  /** When etcd last returned a result. */
  private progressMs = 0;
  /** When a result last arrived while reads competed for room. */
  private contendedMs = 0;
  /** The number of further reads in flight that a sustained load of small reads has shown to be needed. */
  private earnedReads = 0;
  private readonly expiry: RegularCheck;

  constructor(etcd: EtcdLink) {
    this.etcd = etcd;
    const isNeeded = (): boolean => this.waitingCalls > 0;
    this.expiry = new RegularCheck(etcd.clock, ROOM_CHECK_MS, isNeeded, () => this.refuseLate());
  }

  /** The memory of the results, with their copies. */
  get memoryBytes(): number {
    return COPIES * this.usedBytes;
  }

  /** The memory of both windows. */
  get memoryLimitBytes(): number {
    return COPIES * 2 * this.windowBytes;
  }

  /** Adapts the windows to the memory that is available for results. */
  fitInto(memoryBytes: number): void {
    this.windowBytes = Math.min(RESULT_WINDOW_BYTES, Math.floor(memoryBytes / COPIES / 2));
    this.callLimitBytes = Math.max(CALL_RESULTS_LEAST_BYTES, memoryBytes / COPIES);
    this.admitWaiting();
  }

  /** Returns an empty claim for a call. The caller must pass it to `end`. */
  claimFor(call: Deadline, context: Pick<KvContext, "budget">): ResultClaim {
    const connection = context.budget ?? this;
    let reader = this.readers.get(connection);
    if (reader === undefined) {
      reader = new ResultReader();
      this.readers.set(connection, reader);
    }
    return new ResultClaim(this, reader, call);
  }

  /** See `ResultClaim.reserve`. */
  reserve(claim: ResultClaim, demand: Demand): Promise<void> | undefined {
    const isNext = claim === this.exempt || (claim.reader.mayRead && this.nextInTurn() === undefined);
    if (isNext && this.tryToReserve(claim, demand)) return undefined;
    const patienceMs = ROOM_WAIT_SHARE * claim.call.leftMs;
    return claim.call.pauseFor(() => this.wait(claim, demand, patienceMs));
  }

  /** Replaces a claim's reservation with the result that has arrived, or with its part of a shared result. */
  settle(claim: ResultClaim, demand: Demand, bytes: number, sharers: number = 1): void {
    const isContended = this.waitingCalls > 0 || this.windowUsedBytes > this.windowBytes / 2;
    const mayFall = isContended && claim.reservedBytes > this.leastReservationBytes;
    this.noteSize(demand, bytes, mayFall);
    if (isContended) this.contendedMs = this.progressMs;
    if (bytes >= LARGE_RESULT_BYTES) this.earnedReads /= 2;
    else if (isContended && this.earnedReads < READS_IN_FLIGHT.most)
      this.earnedReads += READS_IN_FLIGHT.perResult;
    if (demand.key !== undefined) this.smallKeys.note(demand.key, bytes);
    claim.reader.isHeavy = bytes >= LARGE_RESULT_BYTES;
    // Calls that share a result keep their reservations, because each reply copies it.
    const ownBytes = Math.max(Math.ceil(bytes / sharers), Math.min(bytes, claim.reservedBytes));
    this.resize(claim, 0, claim.heldBytes + ownBytes);
  }

  /** Cancels a claim's reservation after its result has turned out to be too large for it. */
  cancel(claim: ResultClaim, demand: Demand, bytes: number): void {
    this.noteSize(demand, bytes, false);
    this.resize(claim, 0, claim.heldBytes);
  }

  /** Whether one call can hold a further result of this size at all. */
  canHold({ heldBytes }: ResultClaim, bytes: number): boolean {
    return heldBytes + bytes <= this.callLimitBytes;
  }

  /** Takes room for the part of a response that exceeds the reservations of these claims. Returns false if there is none. */
  tryToBorrow(claims: readonly ResultClaim[], bytes: number): boolean {
    const isExempt = claims.length === 1 && claims[0] === this.exempt;
    if (!isExempt && this.windowUsedBytes + bytes > 2 * this.windowBytes) return false;
    this.usedBytes += bytes;
    return true;
  }

  /** Returns borrowed room. Waiting calls get it only after the claims have been settled. */
  repay(bytes: number): void {
    this.usedBytes -= bytes;
  }

  resize(claim: ResultClaim, reservedBytes: number, heldBytes: number): void {
    if (claim.hasEnded) return;
    this.usedBytes += reservedBytes + heldBytes - claim.bytes;
    claim.reservedBytes = reservedBytes;
    claim.heldBytes = heldBytes;
    this.admitWaiting();
  }

  /** Frees all room of a claim. Repeated calls have no effect. */
  end(claim: ResultClaim): void {
    if (claim.hasEnded) return;
    claim.hasEnded = true;
    this.usedBytes -= claim.bytes;
    if (this.exempt === claim) this.exempt = undefined;
    this.admitWaiting();
  }

  /** Changes the size of the results that wait for a client to read. A client with many of them gets no further room. */
  addUnread(reader: ResultReader, bytes: number): void {
    reader.unreadBytes += bytes;
    if (bytes < 0) this.admitWaiting();
  }

  /** Fails all waiting calls. */
  refuseAll(why: Refused): void {
    for (const { reject } of this.takeWhere(() => true)) reject(why);
  }

  private get windowUsedBytes(): number {
    return this.usedBytes - (this.exempt?.bytes ?? 0);
  }

  /**
   * The least that a read reserves. It limits the reads in flight to the number that the current load requires,
   * because etcd loads all their values even if the gateway then cancels them.
   */
  private get leastReservationBytes(): number {
    const { least, perRoundTripMs, most } = READS_IN_FLIGHT;
    const reads = Math.min(most, Math.max(least, perRoundTripMs * this.etcd.distanceMs) + this.earnedReads);
    return Math.ceil(this.windowBytes / reads);
  }

  private noteSize({ kind, pairs }: Demand, bytes: number, mayFall: boolean): void {
    this.progressMs = this.etcd.clock.nowMs();
    this.estimates[kind].note(this.progressMs, pairs, bytes, mayFall);
  }

  private tryToReserve(claim: ResultClaim, { kind, pairs, bytes: knownBytes }: Demand): boolean {
    if (claim.hasEnded) return true;
    const nowMs = this.etcd.clock.nowMs();
    if (nowMs - this.contendedMs > READS_IN_FLIGHT.keptMs) this.earnedReads = 0;
    const estimatedBytes = Math.ceil(pairs * this.estimates[kind].bytesAt(nowMs));
    const expectedBytes = knownBytes ?? Math.min(estimatedBytes, RESERVATION_MAX_BYTES);
    const bytes = Math.max(expectedBytes, this.leastReservationBytes);
    if (claim !== this.exempt && this.windowUsedBytes + bytes > this.windowBytes) {
      if (this.exempt !== undefined) return false;
      this.exempt = claim;
    }
    claim.reservedBytes += bytes;
    this.usedBytes += bytes;
    return true;
  }

  private wait(claim: ResultClaim, demand: Demand, patienceMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const isLikelySmall = demand.key !== undefined && this.smallKeys.has(demand.key);
      const waiter = {
        claim,
        demand,
        isLikelySmall,
        sinceMs: this.etcd.clock.nowMs(),
        patienceMs,
        resolve,
        reject,
      };
      this.waitingCalls += 1;
      if (claim.heldBytes >= LARGE_RESULT_BYTES) this.unfinished.waiting.push(waiter);
      else if (claim.reader.waiting.push(waiter) === 1) this.enqueue(claim.reader);
      this.expiry.schedule();
      this.admitWaiting();
    });
  }

  /** Adds a connection to the end of the queue, or at its earlier position if it has not had its turn. */
  private enqueue(reader: ResultReader): void {
    reader.position ??= this.nextPosition++;
    const { position } = reader;
    this.queue.splice(this.queue.findLastIndex((other) => other.position! < position) + 1, 0, reader);
  }

  /**
   * Returns the connection whose call gets room next. Every other turn goes to a read that is probably small, so that
   * it need not wait for a whole burst: a key that was small before, or else the newest connection without large results.
   */
  private nextInTurn(): ResultReader | undefined {
    if (this.waitingCalls === 0) return undefined;
    if (this.unfinished.waiting.length > 0) return this.unfinished;
    const { queue } = this;
    const small = this.isSmallNext
      ? (queue.find((reader) => reader.mayRead && reader.waiting[0]!.isLikelySmall) ??
        queue.findLast((reader) => reader.mayRead && !reader.isHeavy))
      : undefined;
    return small ?? queue.find((reader) => reader.mayRead);
  }

  private admitWaiting(): void {
    for (let reader = this.nextInTurn(); reader !== undefined; reader = this.nextInTurn()) {
      const { claim, demand, resolve } = reader.waiting[0]!;
      if (!this.tryToReserve(claim, demand)) return;
      reader.waiting.shift();
      if (reader !== this.unfinished) {
        this.isSmallNext = !this.isSmallNext;
        this.queue.splice(this.queue.indexOf(reader), 1);
        reader.position = undefined;
        if (reader.waiting.length > 0) this.enqueue(reader);
      }
      this.waitingCalls -= 1;
      resolve();
    }
  }

  private refuseLate(): void {
    const nowMs = this.etcd.clock.nowMs();
    for (const { sinceMs, reject } of this.takeWhere((one) => nowMs - one.sinceMs >= one.patienceMs)) {
      const isMoving = this.progressMs > sinceMs;
      reject(
        isMoving ? new Refused(KvStatus.KV_BUSY, QUEUED) : new Refused(KvStatus.KV_UNAVAILABLE, STALLED),
      );
      this.refusals += 1;
    }
    this.admitWaiting();
  }

  /** Removes and returns the waiting calls that match. */
  private takeWhere(matches: (waiter: Waiter) => boolean): Waiter[] {
    const taken: Waiter[] = [];
    for (const { waiting } of [this.unfinished, ...this.queue])
      for (const waiter of waiting.splice(0)) (matches(waiter) ? taken : waiting).push(waiter);
    this.queue = this.queue.filter(({ waiting }) => waiting.length > 0);
    this.waitingCalls -= taken.length;
    return taken;
  }
}
