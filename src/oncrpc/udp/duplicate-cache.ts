import type { OptionNames } from "../../base/options.ts";
import { DUPLICATE_LIFETIME_MS } from "../policy.ts";
import { ByteRing } from "./byte-ring.ts";
import { callChecksum, wordAt } from "./call-checksum.ts";
import { FIRST_UNPRIVILEGED_PORT, PrivilegedPorts } from "./privileged-ports.ts";

export interface DuplicateCacheLimits {
  /**
   * The maximum number of cached calls. The least recently used call is evicted. An entry takes about 80 bytes in
   * addition to its reply. Default: 65,536.
   */
  readonly entriesLimit: number;
  /** The maximum total size of the cached replies. Default: 8 MiB. */
  readonly bytesLimit: number;
  /** How long a call stays cached after its reply was last sent. Default: 2 minutes. */
  readonly lifetimeMs: number;
  /**
   * Whether to replay every cached reply to a source port below 1024. By default, such a port gets only the replies to
   * its latest calls with consecutive xids, up to 64. A libtirpc program that runs as root uses the same port for each
   * new client, and soon repeats an older xid. With this option, such a call gets an old reply, and never runs.
   */
  readonly privilegedPorts?: boolean | undefined;
}

export const DUPLICATE_CACHE_NAMES: OptionNames<DuplicateCacheLimits> = {
  entriesLimit: "value",
  bytesLimit: "value",
  lifetimeMs: "value",
  privilegedPorts: "flag",
};

export const DEFAULT_DUPLICATE_CACHE_LIMITS: DuplicateCacheLimits = {
  entriesLimit: 65_536,
  bytesLimit: 8 * 1024 * 1024,
  lifetimeMs: DUPLICATE_LIFETIME_MS,
};

/** The fields that identify a call in the duplicate request cache. */
export interface CallKey {
  /** The call message, which must contain at least the header. */
  readonly message: Uint8Array;
  readonly address: string;
  readonly port: number;
  /** The checksum of `message`. {@link DuplicateCache.find} sets it. */
  checksum: number;
}

/** The byte offsets of the fields in a call header (RFC 5531 §9). */
const XID = 0;
const PROG = 12;
const VERS = 16;
const PROC = 20;

/** An entry has sixteen 32-bit words, which is one cache line on most CPUs. The `E_` constants index these words. */
const ENTRY_WORDS_LOG2 = 4;
const E_CHECKSUM = 0;
const E_XID = 1;
const E_PROG = 2;
const E_VERS = 3;
const E_PROC = 4;
const E_PORT = 5;
/** The distance, in entry numbers, to the previous entry of the same bucket. */
const E_NEXT = 6;
const E_REPLY_START = 7;
const E_REPLY_BYTES = 8;
/** When the reply was last sent, in milliseconds since the cache was made, as 32 bits. */
const E_REPLIED_MS = 9;

const NEXT_MAX = 0x7fff_ffff;
/** The most entries that a lookup examines in a hash bucket. It limits the cost of deliberate collisions. */
const BUCKET_ENTRIES_LIMIT = 16;
const NO_BYTES = new Uint8Array(0);
const NO_CALLS: CallKey[] = [];

/**
 * The duplicate request cache of one UDP port. It prevents a retransmitted call from being executed twice.
 *
 * A call is identified by the caller's address and port, the xid, program, version and procedure, and a checksum of the
 * message. All are needed, because two callers may use the same xid, and a restarted caller may reuse an xid for a
 * different call.
 *
 * A call in progress is in `running`. When it finishes, an entry is appended. A hit in the older half of the cache is
 * appended again, which approximates LRU order. The oldest entry is evicted when it expires, or when the limit on
 * entries or reply bytes is reached. A reply that exceeds `bytesLimit` evicts nothing: it is not stored, and duplicates
 * of its call are dropped.
 *
 * Entries are numbered, and the live entries run from `oldest` up to `next`. They are stored in typed arrays, because
 * tens of thousands of briefly retained objects are expensive to garbage-collect. An evicted entry is not unlinked from
 * its hash bucket. Numbers decrease along a bucket's chain, so a lookup stops at the first number below `oldest`.
 */
export class DuplicateCache {
  /** The number of the next entry. */
  next = 1;
  /** The oldest entry whose call may have a copy that arrived before the reply, and still waits in the socket. */
  firstRecent = 1;
  private readonly limits: DuplicateCacheLimits;
  /** Calls in progress, by checksum. */
  private readonly running = new Map<number, CallKey[]>();
  private readonly entries: Int32Array;
  /** The caller's address for each entry slot. */
  private readonly addresses: string[] = [];
  /** The number of the newest entry in each hash bucket. There is one bucket per entry slot. */
  private readonly buckets: Float64Array;
  private readonly replies: ByteRing;
  private readonly privilegedPorts = new PrivilegedPorts();
  private readonly placeMask: number;
  private readonly seed = Math.floor(Math.random() * 0x1_0000_0000);
  private readonly madeMs: number;
  private latestAddress = "";
  private oldest = 1;
  private bytes = 0;

  /** @param nowMs  the current time. All times in this class come from `performance.now()`. */
  constructor(limits: DuplicateCacheLimits, nowMs: number) {
    this.limits = { ...limits, entriesLimit: Math.max(limits.entriesLimit, 1) };
    const places = 2 ** Math.ceil(Math.log2(this.limits.entriesLimit));
    // Allocate the full capacity now. That is cheap, because the operating system commits memory pages on first use.
    this.entries = new Int32Array(places << ENTRY_WORDS_LOG2);
    this.buckets = new Float64Array(places);
    this.replies = new ByteRing(limits.bytesLimit);
    this.placeMask = places - 1;
    this.madeMs = nowMs;
  }

  /** The number of cached calls. */
  get size(): number {
    return this.next - this.oldest;
  }

  /** The total size of the cached replies. */
  get replyBytes(): number {
    return this.bytes;
  }

  /**
   * Checks whether a call is a retransmission.
   * @returns undefined for a new call, and otherwise the cached reply. The reply is empty if the call is still in
   *   progress or no reply was stored. It is also empty if a new client may have sent a recent call, because such a
   *   client retransmits it.
   */
  find(key: CallKey, nowMs: number): Uint8Array | undefined {
    key.checksum = callChecksum(key.message, this.seed ^ key.port);
    if (this.running.size > 0)
      for (const call of this.running.get(key.checksum) ?? NO_CALLS) if (isSame(call, key)) return NO_BYTES;
    const number = this.numberOf(key);
    const isCached = number !== undefined && this.ageMs(number, nowMs) <= this.limits.lifetimeMs;
    if (isCached && this.mayRepeat(key)) return this.replay(key, number, nowMs);
    if (isCached && number >= this.firstRecent) return NO_BYTES;
    if (key.port < FIRST_UNPRIVILEGED_PORT)
      this.privilegedPorts.add(key.address, key.port, wordAt(key.message, XID));
    return undefined;
  }

  private replay(key: CallKey, number: number, nowMs: number): Uint8Array {
    const { entries, replies } = this;
    const entry = this.start(number);
    const replyStart = entries[entry + E_REPLY_START]!;
    const replyBytes = entries[entry + E_REPLY_BYTES]!;
    const reply = replies.copy(replyStart, replyBytes);
    const isOld =
      (this.next - number) * 2 > this.limits.entriesLimit ||
      replies.bytesSince(replyStart + replyBytes) * 2 > replies.sizeBytes;
    if (isOld) this.append(key, reply, nowMs);
    else entries[entry + E_REPLIED_MS] = nowMs - this.madeMs;
    return reply;
  }

  /** Marks a call as in progress, after {@link find} has shown that it is new. */
  begin(key: CallKey): void {
    const calls = this.running.get(key.checksum);
    if (calls === undefined) this.running.set(key.checksum, [key]);
    else if (!calls.includes(key)) calls.push(key);
  }

  /** Caches the reply of a finished call. `reply` is empty if none was sent. */
  finish(key: CallKey, reply: Uint8Array, nowMs: number): void {
    this.endRunning(key);
    this.append(key, reply.length <= this.replies.sizeBytes ? reply : NO_BYTES, nowMs);
  }

  /** Evicts expired entries. Call it periodically. */
  sweep(nowMs: number): void {
    while (this.size > 0 && this.ageMs(this.oldest, nowMs) > this.limits.lifetimeMs) this.forgetOldest();
  }

  /** Guesses whether a copy that arrives after the reply is a retransmission, and not the call of a new client. */
  private mayRepeat({ address, port, message }: CallKey): boolean {
    if (port >= FIRST_UNPRIVILEGED_PORT) return !hasSmallXid(message);
    if (this.limits.privilegedPorts === true) return true;
    return !hasSmallXid(message) && this.privilegedPorts.mayRepeat(address, port, wordAt(message, XID));
  }

  private endRunning(key: CallKey): void {
    if (this.running.size === 0) return;
    const calls = this.running.get(key.checksum) ?? NO_CALLS;
    const index = calls.indexOf(key);
    if (index === -1) return;
    if (calls.length === 1) this.running.delete(key.checksum);
    else calls.splice(index, 1);
  }

  /** The number of the newest entry for a call. */
  private numberOf(key: CallKey): number | undefined {
    let number = this.buckets[key.checksum & this.placeMask]!;
    for (let i = 0; i < BUCKET_ENTRIES_LIMIT && number >= this.oldest; i++) {
      const entry = this.start(number);
      if (this.matches(entry, key)) return number;
      number -= this.entries[entry + E_NEXT]!;
    }
    return undefined;
  }

  private matches(entry: number, { checksum, message, address, port }: CallKey): boolean {
    const { entries } = this;
    return (
      entries[entry + E_CHECKSUM] === checksum &&
      entries[entry + E_XID] === wordAt(message, XID) &&
      entries[entry + E_PROG] === wordAt(message, PROG) &&
      entries[entry + E_VERS] === wordAt(message, VERS) &&
      entries[entry + E_PROC] === wordAt(message, PROC) &&
      entries[entry + E_PORT] === port &&
      this.addresses[entry >> ENTRY_WORDS_LOG2] === address
    );
  }

  private append(key: CallKey, reply: Uint8Array, nowMs: number): void {
    const { entries, buckets } = this;
    const { checksum, message, address, port } = key;
    if (this.size >= this.limits.entriesLimit) this.forgetOldest();
    const replyStart = this.keep(reply);
    const number = this.next;
    const bucket = checksum & this.placeMask;
    const entry = this.start(number);
    entries[entry + E_CHECKSUM] = checksum;
    entries[entry + E_XID] = wordAt(message, XID);
    entries[entry + E_PROG] = wordAt(message, PROG);
    entries[entry + E_VERS] = wordAt(message, VERS);
    entries[entry + E_PROC] = wordAt(message, PROC);
    entries[entry + E_PORT] = port;
    entries[entry + E_NEXT] = Math.min(number - buckets[bucket]!, NEXT_MAX);
    entries[entry + E_REPLY_START] = replyStart;
    entries[entry + E_REPLY_BYTES] = reply.length;
    entries[entry + E_REPLIED_MS] = nowMs - this.madeMs;
    this.addresses[entry >> ENTRY_WORDS_LOG2] = this.shared(address);
    buckets[bucket] = number;
    this.bytes += reply.length;
    this.next = number + 1;
  }

  /** Reuses the previous entry's address string if it is equal, to avoid keeping one string per entry. */
  private shared(address: string): string {
    if (address !== this.latestAddress) this.latestAddress = address;
    return this.latestAddress;
  }

  /** Stores a reply in the ring buffer, evicting old entries as needed. Returns its offset. */
  private keep(reply: Uint8Array): number {
    for (;;) {
      const oldestStart = this.size > 0 ? this.entries[this.start(this.oldest) + E_REPLY_START] : undefined;
      const replyStart = this.replies.put(reply, oldestStart);
      if (replyStart !== undefined) return replyStart;
      this.forgetOldest();
    }
  }

  private forgetOldest(): void {
    this.bytes -= this.entries[this.start(this.oldest) + E_REPLY_BYTES]!;
    this.oldest += 1;
  }

  /** Returns the index in `entries` of the given entry's first word. */
  private start(number: number): number {
    return (number & this.placeMask) << ENTRY_WORDS_LOG2;
  }

  /** Returns the time since the given entry's reply was last sent. */
  private ageMs(number: number, nowMs: number): number {
    // The 32-bit timestamps wrap around every 49 days, but `sweep` evicts entries long before that.
    return (((nowMs - this.madeMs) | 0) - this.entries[this.start(number) + E_REPLIED_MS]!) | 0;
  }
}

/** Whether the xid is below 65,536. Clients that count from 1 all use these, and the kernel soon reuses their ports. */
export function hasSmallXid(call: Uint8Array): boolean {
  return wordAt(call, XID) >>> 16 === 0;
}

function isSame(a: CallKey, b: CallKey): boolean {
  return (
    a.checksum === b.checksum &&
    a.port === b.port &&
    a.address === b.address &&
    wordAt(a.message, XID) === wordAt(b.message, XID) &&
    wordAt(a.message, PROG) === wordAt(b.message, PROG) &&
    wordAt(a.message, VERS) === wordAt(b.message, VERS) &&
    wordAt(a.message, PROC) === wordAt(b.message, PROC)
  );
}
