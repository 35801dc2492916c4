import { KV_SESSION_MIN_MS, KV_SESSION_SIZE, KvStatus } from "../../gen/kv.ts";
import { violated } from "../../platform/invariant.ts";
import { ARCHIVE_LEVEL } from "../../protocol/feature-level.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import type { ResourceUse } from "../../protocol/resources.ts";
import type { ClusterLevel } from "./cluster-level.ts";
import { ARCHIVED_PER_WRITE_MAX, SESSION_IDLE_LIMIT_MS, SESSION_LIMITS } from "./limits.ts";
import type { Item, Section } from "./section.ts";
import { type ArchiveLimits, SessionArchive } from "./session-archive.ts";
import { type DoneWrite, rememberedBytes } from "./writes.ts";

/**
 * The capacity of the session table. All servers of a cluster must use the same limits, so only tests and simulations
 * override them.
 */
export interface SessionLimits {
  /**
   * The maximum number of sessions without an archive, as in release 0.1.0. Beyond it, the least recently used session
   * is evicted early, but never before KV_SESSION_MIN_MS.
   */
  readonly sessions: number;
  /** The number of sessions kept outside the archive, once it is enabled. The least recently used are archived. */
  readonly active: number;
  readonly archive: ArchiveLimits;
}

/** The last write of a session, and its result. */
export interface Session {
  readonly sequence: number;
  /** The log time of the session's last write. */
  readonly lastUsedMs: number;
  /** The log index of the session's last write. It is unique, so all servers order sessions in the same way. */
  readonly lastUsedIndex: number;
  /** The result of the last write. If it came from a checkpoint, it stays encoded until the client retries. */
  readonly last: DoneWrite | Uint8Array;
}

/** The outcome of checking a write for duplicates: `APPLY`, the saved result of the original, or an error status. */
export type Admission = typeof APPLY | Session["last"] | SessionRefusal;
export type SessionRefusal =
  typeof KvStatus.KV_SESSION_EXPIRED | typeof KvStatus.KV_SEQUENCE_OLD | typeof KvStatus.KV_BUSY;

export const APPLY = "apply";

/** The id prefix of the checkpoint items that hold archive pages. The page number follows it. */
const PAGE_ID = "archive ";

/** A node of the sessions' LRU list. The list is a doubly linked ring, so moving a node takes constant time. */
class LruNode {
  readonly id: string;
  /** The session id as two 32-bit words. They are set when the node enters the `recent` cache. */
  high = 0;
  low = 0;
  session: Session;
  older: LruNode = this;
  newer: LruNode = this;
  /** The number of the first checkpoint that includes the session's latest change. */
  changedFor = 0;
  /** Whether the session was ever passed to a checkpoint, so that its removal must be saved too. */
  wasSaved = false;

  constructor(id: string, session: Session) {
    this.id = id;
    this.session = session;
  }

  leave(): void {
    this.older.newer = this.newer;
    this.newer.older = this.older;
  }

  insertBefore(node: LruNode): void {
    this.older = node.older;
    this.newer = node;
    this.older.newer = this;
    node.older = this;
  }
}

/** The number of slots in the cache of recently used sessions. It must be a power of two. */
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
  /** A direct-mapped cache of recently used sessions, indexed by some bits of the id. */
  private readonly recent = new Array<LruNode | undefined>(RECENT_NODES).fill(undefined);
  /** The sentinel of the LRU ring. `end.newer` is the least recently used session. */
  private readonly end = new LruNode("", NOBODY);
  private readonly archive: SessionArchive;
  /** The ids of the sessions that have changed since the last checkpoint. */
  private changed: string[] = [];
  /** The ids of the sessions that were removed since the last checkpoint, and may still be on disk. */
  private removed: string[] = [];
  private nextCheckpoint = 1;
  /** The session that was looked up last. It is cached because `record` usually needs it next. */
  private latest: LruNode | undefined;
  private readonly limits: SessionLimits;
  private readonly level: Pick<ClusterLevel, "value">;
  /** A lower bound for the log time at which the next session expires. */
  private earliestExpiryMs = 0;

  constructor(level: Pick<ClusterLevel, "value">, limits: SessionLimits = SESSION_LIMITS) {
    this.level = level;
    this.limits = limits;
    this.archive = new SessionArchive(limits.archive);
  }

  get size(): number {
    return this.sessions.size + this.archive.size;
  }

  /** The number of sessions. Once the cluster has the archive, only the archive's size limits that number. */
  get use(): ResourceUse {
    return { used: this.size, limit: this.hasArchive ? undefined : this.limits.sessions };
  }

  get archiveUse(): ResourceUse {
    return this.archive.use;
  }

  /** The memory that is budgeted for the archive. The other sessions are few. */
  get archivedBytes(): number {
    return this.archive.budgetBytes;
  }

  /** The log time after which the oldest page of the archive has expired, or infinity if the archive is empty. */
  get archiveExpiryMs(): number {
    return this.archive.oldestMs + SESSION_IDLE_LIMIT_MS;
  }

  /** Whether only deletes and locks should open sessions at log time `nowMs`. It does not affect what an entry means. */
  isNearlyFull(nowMs: number): boolean {
    return this.archive.isNearlyFullSince(nowMs - KV_SESSION_MIN_MS);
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
   * Converts an eight-byte session id to its string form. For a recently used session, this avoids allocating and
   * hashing a string, both here and in `admit`.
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

  /** Whether `admit` will apply this write, unless it expires a session first. This changes nothing. */
  isNew(id: string, sequence: number, nowMs: number): boolean {
    const session = this.get(id) ?? this.archive.find(id);
    return session === undefined ? sequence === 1 && !this.isFull(nowMs) : sequence > session.sequence;
  }

  /** Decides whether a write at log time `nowMs` is new, is a retry, or must be rejected. */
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
    const known = latest?.id === id ? latest : this.sessions.get(id);
    if (known !== undefined && session.sequence <= known.session.sequence)
      violated("the sequence of a session increases", {
        sequence: session.sequence,
        lastSequence: known.session.sequence,
      });
    const node = known ?? this.add(id, session);
    node.session = session;
    node.leave();
    node.insertBefore(this.end);
    if (this.hasArchive) this.archiveIdle(session.lastUsedMs);
    if (node.changedFor === this.nextCheckpoint) return;
    node.changedFor = this.nextCheckpoint;
    this.changed.push(id);
  }

  /** Returns an active session. It does not search the archive. */
  get(id: string): Session | undefined {
    return this.sessions.get(id)?.session;
  }

  /**
   * Whether a checkpoint item is a session or an archive page. Clients choose the ids of sessions, so no other item has
   * an id of their length.
   */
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
    node.insertBefore(this.end);
    this.sessions.set(id, node);
    this.archive.forget(id);
    return node;
  }

  /**
   * Removes expired sessions. The archive is expired first, because it may hold a stale entry for an active session,
   * and that entry must not outlive the session. A call drops at most one page, since each has thousands of sessions.
   */
  private expire(nowMs: number): void {
    if (nowMs <= this.earliestExpiryMs) return;
    this.dropExpired(nowMs);
    const oldestMs = Math.min(nowMs, this.archive.oldestMs, this.end.newer.session.lastUsedMs);
    this.earliestExpiryMs = oldestMs + SESSION_IDLE_LIMIT_MS;
  }

  private dropExpired(nowMs: number): void {
    if (nowMs - this.archive.oldestMs > SESSION_IDLE_LIMIT_MS) {
      this.archive.dropOldest();
      if (nowMs - this.archive.oldestMs > SESSION_IDLE_LIMIT_MS) return;
    }
    while (nowMs - this.end.newer.session.lastUsedMs > SESSION_IDLE_LIMIT_MS) this.remove(this.end.newer);
  }

  /** Moves the least recently used sessions to the archive, where they need less memory. */
  private archiveIdle(nowMs: number): void {
    const { archive, sessions, limits } = this;
    for (let moves = 0; moves < ARCHIVED_PER_WRITE_MAX && sessions.size > limits.active; moves++) {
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
