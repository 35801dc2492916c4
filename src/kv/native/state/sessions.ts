import { KV_SESSION_MIN_MS, KV_SESSION_SIZE, KvStatus } from "../../gen/kv.ts";
import { ARCHIVE_LEVEL } from "../../protocol/feature-level.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import type { ClusterLevel } from "./cluster-level.ts";
import type { Item, Section } from "./section.ts";
import { type ArchiveLimits, SessionArchive } from "./session-archive.ts";
import { type DoneWrite, rememberedBytes } from "./writes.ts";

/**
 * A session that was not used for this time is forgotten. It is twice the promised time, since servers'
 * clocks may run apart.
 */
const SESSION_IDLE_LIMIT_MS = 2 * KV_SESSION_MIN_MS;

/**
 * How much a table holds. All servers of a cluster must have the same limits, so only tests and simulations
 * have others.
 */
export interface SessionLimits {
  /**
   * Sessions at most, as release 0.1.0 has it. With more, the longest idle goes early, but never before the
   * promised time.
   */
  readonly sessions: number;
  /** With this many sessions the cluster is to go to `ARCHIVE_LEVEL`. */
  readonly many: number;
  /** From then on: with more, the longest idle ones go to the archive. */
  readonly active: number;
  readonly archive: ArchiveLimits;
}

/**
 * The archive takes 256 MiB, and 90 MiB for finding what is in it: 11 million sessions, or 38,000 new ones a
 * second for KV_SESSION_MIN_MS. That is more than the log takes.
 */
const LIMITS: SessionLimits = {
  sessions: 131_072,
  many: 65_536,
  active: 8_192,
  archive: { pages: 4_096, pageBytes: 65_000 },
};

/**
 * How many sessions go to the archive with each write at most. When the cluster comes to `ARCHIVE_LEVEL`
 * there is more than one.
 */
const MOVES_MAX = 4;

/** The last write of a session, and its result. */
export interface Session {
  readonly sequence: number;
  /** In log time. */
  readonly lastUsedMs: number;
  /**
   * The log entry that used it last. No two sessions have the same, so their order is the same on all
   * servers.
   */
  readonly lastUsedIndex: number;
  /** As bytes it comes from a checkpoint: only a client that asks again makes them a result. */
  readonly last: DoneWrite | Uint8Array;
}

/** What a session says to a write: go on, this was its result when it came first, or it cannot be. */
export type Admission = typeof APPLY | Session["last"] | SessionRefusal;
export type SessionRefusal =
  | typeof KvStatus.KV_SESSION_EXPIRED
  | typeof KvStatus.KV_SEQUENCE_OLD
  | typeof KvStatus.KV_BUSY;

export const APPLY = "apply";

/** The item of a page of the archive has this id, followed by its number. */
const PAGE_ID = "archive ";

/**
 * A node in the order of use: a doubly linked ring, so that being used costs the same for any number of
 * sessions.
 */
class LruNode {
  readonly id: string;
  /** The id as two words, once the node has been among the recent ones. */
  high = 0;
  low = 0;
  session: Session;
  older: LruNode = this;
  newer: LruNode = this;
  /** The checkpoint that will be the first to have it as it is. */
  changedFor = 0;
  /** Some checkpoint has it, or was to have it. */
  wasSaved = false;

  constructor(id: string, session: Session) {
    this.id = id;
    this.session = session;
  }

  leave(): void {
    this.older.newer = this.newer;
    this.newer.older = this.older;
  }

  standBefore(node: LruNode): void {
    this.older = node.older;
    this.newer = node;
    this.older.newer = this;
    node.older = this;
  }
}

/** A power of two. */
const RECENT_NODES = 4096;

const NOBODY: Session = {
  sequence: 0,
  lastUsedMs: Number.POSITIVE_INFINITY,
  lastUsedIndex: 0,
  last: new Uint8Array(0),
};

/**
 * The sessions of all clients, by which a write that comes twice is applied once (dissertation §6.3).
 *
 * Replicated state: each change follows from a log entry and its time alone, so every server has the same
 * table after the same entry, and a new leader answers a retry as the old one would have.
 *
 * Ids are the eight bytes of the wire as a latin1 string.
 */
export class SessionTable implements Section {
  private readonly sessions = new Map<string, LruNode>();
  /** Some of them, by bits of their ids. */
  private readonly recent = new Array<LruNode | undefined>(RECENT_NODES).fill(undefined);
  /** Where the ring begins and ends: the longest idle session is the next newer one. */
  private readonly end = new LruNode("", NOBODY);
  private readonly archive: SessionArchive;
  /** Changed since the last checkpoint. */
  private changed: string[] = [];
  /** Removed since then, of those that some checkpoint may have. */
  private removed: string[] = [];
  private nextCheckpoint = 1;
  /** Of the session that was asked for last: the one that `record` is most likely called for. */
  private latest: LruNode | undefined;
  private readonly limits: SessionLimits;
  private readonly level: Pick<ClusterLevel, "value">;
  /** Nothing expires before; it may be later, since sessions are used again. */
  private quietUntilMs = 0;

  constructor(level: Pick<ClusterLevel, "value">, limits: SessionLimits = LIMITS) {
    this.level = level;
    this.limits = limits;
    this.archive = new SessionArchive(limits.archive);
  }

  get size(): number {
    return this.sessions.size + this.archive.size;
  }

  /** True: there are so many sessions that the archive will be needed soon. */
  get needsArchive(): boolean {
    return !this.hasArchive && this.sessions.size >= this.limits.many;
  }

  /** Whether new sessions are turned away at log time `nowMs`. */
  isFull(nowMs: number): boolean {
    const { sessions, archive, limits } = this;
    const oldestMs = this.hasArchive ? archive.oldestMs : this.end.newer.session.lastUsedMs;
    const hasRoom = this.hasArchive
      ? sessions.size < limits.active || !archive.isFull
      : sessions.size < limits.sessions;
    return !hasRoom && nowMs - oldestMs < KV_SESSION_MIN_MS;
  }

  /** Whether this was the last write of its session, so that sending it again changes nothing. */
  remembers(id: string, sequence: number): boolean {
    return (this.sessions.get(id)?.session ?? this.archive.find(id))?.sequence === sequence;
  }

  /**
   * The id of the session that has these eight bytes. For one that keeps writing no string is made and hashed,
   * here or in `admit`.
   */
  idOf(bytes: Uint8Array): string {
    const high = (bytes[0]! << 24) | (bytes[1]! << 16) | (bytes[2]! << 8) | bytes[3]!;
    const low = (bytes[4]! << 24) | (bytes[5]! << 16) | (bytes[6]! << 8) | bytes[7]!;
    let node = this.recent[recentSlot(high, low)];
    if (node === undefined || node.high !== high || node.low !== low) {
      const id = toLatin1(bytes);
      node = this.sessions.get(id);
      if (node === undefined) return id;
      node.high = high;
      node.low = low;
      this.recent[recentSlot(high, low)] = node;
    }
    this.latest = node;
    return node.id;
  }

  /** Decides, before a write is applied at log time `nowMs`, whether it may be. */
  admit(id: string, sequence: number, nowMs: number): Admission {
    this.expire(nowMs);
    if (this.latest?.id !== id) this.latest = this.sessions.get(id);
    const session = this.latest?.session ?? this.archive.find(id);
    if (session === undefined) {
      if (sequence !== 1) return KvStatus.KV_SESSION_EXPIRED;
      if (this.isFull(nowMs)) return KvStatus.KV_BUSY;
      if (!this.hasArchive && this.sessions.size >= this.limits.sessions) this.remove(this.end.newer);
      return APPLY;
    }
    if (sequence > session.sequence) return APPLY;
    return sequence === session.sequence ? session.last : KvStatus.KV_SEQUENCE_OLD;
  }

  /** Remembers the result of an admitted write. */
  record(id: string, session: Session): void {
    const { latest } = this;
    const node = latest?.id === id ? latest : (this.sessions.get(id) ?? this.add(id, session));
    node.session = session;
    node.leave();
    node.standBefore(this.end);
    if (this.hasArchive) this.archiveIdle(session.lastUsedMs);
    if (node.changedFor === this.nextCheckpoint) return;
    node.changedFor = this.nextCheckpoint;
    this.changed.push(id);
  }

  /** A session that is not in the archive. */
  get(id: string): Session | undefined {
    return this.sessions.get(id)?.session;
  }

  /** Clients choose the ids of sessions, so no other item has an id of their length. */
  owns(id: string): boolean {
    return id.length === KV_SESSION_SIZE || id.startsWith(PAGE_ID);
  }

  takeChanged(): Set<string> {
    const taken = new Set(this.removed);
    for (const id of this.changed) {
      const node = this.sessions.get(id);
      if (node === undefined) continue;
      node.wasSaved = true;
      taken.add(id);
    }
    for (const number of this.archive.takeChanged()) taken.add(PAGE_ID + number);
    this.changed = [];
    this.removed = [];
    this.nextCheckpoint += 1;
    return taken;
  }

  save(id: string): Item | undefined {
    if (id.length > KV_SESSION_SIZE) return this.archive.page(Number(id.slice(PAGE_ID.length)));
    const session = this.get(id);
    if (session === undefined) return undefined;
    const { sequence, lastUsedMs, lastUsedIndex, last } = session;
    return { number: sequence, lastUsedMs, lastUsedIndex, content: rememberedBytes(last) };
  }

  restore(id: string, item: Item): void {
    const { number: sequence, lastUsedMs, lastUsedIndex, content: last } = item;
    if (id.length > KV_SESSION_SIZE) this.archive.restore(item);
    else this.add(id, { sequence, lastUsedMs, lastUsedIndex, last }).wasSaved = true;
  }

  private get hasArchive(): boolean {
    return this.level.value >= ARCHIVE_LEVEL;
  }

  private add(id: string, session: Session): LruNode {
    const node = new LruNode(id, session);
    node.standBefore(this.end);
    this.sessions.set(id, node);
    this.archive.forget(id);
    return node;
  }

  /**
   * The archive goes first: it may still hold what a session was before it was used again, and that must not
   * be all that is left of it. A page goes at a time, since each has thousands of sessions.
   */
  private expire(nowMs: number): void {
    if (nowMs <= this.quietUntilMs) return;
    this.dropExpired(nowMs);
    const oldestMs = Math.min(nowMs, this.archive.oldestMs, this.end.newer.session.lastUsedMs);
    this.quietUntilMs = oldestMs + SESSION_IDLE_LIMIT_MS;
  }

  private dropExpired(nowMs: number): void {
    if (nowMs - this.archive.oldestMs > SESSION_IDLE_LIMIT_MS) {
      this.archive.dropOldest();
      if (nowMs - this.archive.oldestMs > SESSION_IDLE_LIMIT_MS) return;
    }
    while (nowMs - this.end.newer.session.lastUsedMs > SESSION_IDLE_LIMIT_MS) this.remove(this.end.newer);
  }

  /** What is remembered of the longest idle sessions goes where it needs little memory. */
  private archiveIdle(nowMs: number): void {
    const { archive, sessions, limits } = this;
    for (let moves = 0; moves < MOVES_MAX && sessions.size > limits.active; moves++) {
      const idle = this.end.newer;
      const { sequence, last } = idle.session;
      if (archive.isFull && nowMs - archive.oldestMs >= KV_SESSION_MIN_MS) archive.dropOldest();
      archive.add(idle.id, { sequence, last: rememberedBytes(last) }, idle.session);
      this.remove(idle);
    }
  }

  private remove(node: LruNode): void {
    node.leave();
    if (this.latest === node) this.latest = undefined;
    this.sessions.delete(node.id);
    this.recent[recentSlot(node.high, node.low)] = undefined;
    if (node.wasSaved) this.removed.push(node.id);
  }
}

function recentSlot(high: number, low: number): number {
  return (high ^ low) & (RECENT_NODES - 1);
}
