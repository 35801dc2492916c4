import { KV_SESSION_MIN_MS, KvStatus } from "../gen/kv.ts";
import { ARCHIVE_LEVEL } from "../level.ts";
import { toLatin1 } from "../store/latin1.ts";
import { Access } from "./access.ts";
import { LEASES_ID } from "./lease-pages.ts";
import { LeaseTable } from "./leases.ts";
import { type ArchiveLimits, SessionArchive } from "./session-archive.ts";
import { Upkeep } from "./upkeep.ts";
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

/**
 * In checkpoints and snapshots the level of the cluster (`level.ts`) lies among the sessions, under a name
 * that none can have, and without what a session of level 1 must have: a server that does not know levels
 * refuses it.
 */
const LEVEL_ID = "level";
/** From `COMPACTION_LEVEL` on, what `Upkeep` holds does too. */
const UPKEEP_ID = "upkeep";
/** From `ACCESS_LEVEL` on, rights do too, once there are some. */
const ACCESS_ID = "access";
/**
 * Pages of the archive lie there too, with their numbers as sequences. A session's id has eight bytes, and
 * these have more.
 */
const PAGE_ID = "archive ";

/**
 * A place in the order of use: a doubly linked ring, so that being used costs the same for any number of
 * sessions.
 */
class Place {
  readonly id: string;
  /** The id as two words, once the place has been among the recent ones. */
  high = 0;
  low = 0;
  session: Session;
  older: Place = this;
  newer: Place = this;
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

  standBefore(place: Place): void {
    this.older = place.older;
    this.newer = place;
    this.older.newer = this;
    place.older = this;
  }
}

/** A power of two. */
const RECENT_PLACES = 4096;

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
export class SessionTable {
  /** Not of any session, but it goes with them wherever they go. */
  readonly upkeep: Upkeep = new Upkeep();
  readonly access: Access = new Access();
  readonly leases: LeaseTable = new LeaseTable();
  private readonly sessions = new Map<string, Place>();
  /** Some of them, by bits of their ids. */
  private readonly recent = new Array<Place | undefined>(RECENT_PLACES).fill(undefined);
  /** Where the ring begins and ends: the longest idle session is the next newer one. */
  private readonly end = new Place("", NOBODY);
  private readonly archive: SessionArchive;
  /** Changed since the last checkpoint. */
  private changed: string[] = [];
  /** Removed since then, of those that some checkpoint may have. */
  private removed: string[] = [];
  private nextCheckpoint = 1;
  /** Of the session that was asked for last: the one that `record` is most likely called for. */
  private latest: Place | undefined;
  private readonly limits: SessionLimits;
  private reached = 1;
  /** Nothing expires before; it may be later, since sessions are used again. */
  private quietUntilMs = 0;

  constructor(limits: SessionLimits = LIMITS) {
    this.limits = limits;
    this.archive = new SessionArchive(limits.archive);
  }

  get size(): number {
    return this.sessions.size + this.archive.size;
  }

  /** What the log may hold, see `level.ts`. */
  get level(): number {
    return this.reached;
  }

  set level(level: number) {
    this.reached = level;
    this.changed.push(LEVEL_ID);
  }

  /** True: there are so many sessions that the archive will be needed soon. */
  get needsArchive(): boolean {
    return !this.hasArchive && this.sessions.size >= this.limits.many;
  }

  /** An empty table, to be filled with what another server has. */
  successor(): SessionTable {
    return new SessionTable(this.limits);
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

  /** Takes in a session from a checkpoint; to be called in any order before the first write. */
  restore(restored: readonly (readonly [string, Session])[]): void {
    const oldestFirst = [...restored].sort(([, a], [, b]) => a.lastUsedIndex - b.lastUsedIndex);
    for (const [id, session] of oldestFirst) {
      const { sequence, last, ...lastUse } = session;
      if (id === LEVEL_ID) this.reached = sequence;
      else if (id === UPKEEP_ID) this.upkeep.restore(rememberedBytes(last));
      else if (id.startsWith(LEASES_ID)) this.leases.restore(sequence, rememberedBytes(last));
      else if (id === ACCESS_ID) this.access.restore(rememberedBytes(last));
      else if (id.startsWith(PAGE_ID))
        this.archive.restore({ number: sequence, content: rememberedBytes(last), ...lastUse });
      else this.add(id, session).wasSaved = true;
    }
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
    let place = this.recent[recentSlot(high, low)];
    if (place === undefined || place.high !== high || place.low !== low) {
      const id = toLatin1(bytes);
      place = this.sessions.get(id);
      if (place === undefined) return id;
      place.high = high;
      place.low = low;
      this.recent[recentSlot(high, low)] = place;
    }
    this.latest = place;
    return place.id;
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
    const place = latest?.id === id ? latest : (this.sessions.get(id) ?? this.add(id, session));
    place.session = session;
    place.leave();
    place.standBefore(this.end);
    if (this.hasArchive) this.archiveIdle(session.lastUsedMs);
    if (place.changedFor === this.nextCheckpoint) return;
    place.changedFor = this.nextCheckpoint;
    this.changed.push(id);
  }

  /** What a checkpoint has under this id. */
  get(id: string): Session | undefined {
    if (id === LEVEL_ID) return { ...NOBODY, sequence: this.reached, lastUsedMs: 0 };
    if (id === UPKEEP_ID) return { ...NOBODY, lastUsedMs: 0, last: this.upkeep.save() };
    if (id.startsWith(LEASES_ID)) return this.leasePage(Number(id.slice(LEASES_ID.length)));
    if (id === ACCESS_ID) return { ...NOBODY, lastUsedMs: 0, last: this.access.save() };
    if (!id.startsWith(PAGE_ID)) return this.sessions.get(id)?.session;
    const page = this.archive.page(Number(id.slice(PAGE_ID.length)));
    if (page === undefined) return undefined;
    const { number: sequence, content: last, lastUsedMs, lastUsedIndex } = page;
    return { sequence, lastUsedMs, lastUsedIndex, last };
  }

  /**
   * The ids of all that changed for checkpoints since the last call; one that `get` does not find any more is
   * gone.
   */
  takeChanged(): Set<string> {
    const taken = new Set(this.removed);
    for (const id of this.changed) {
      const place = this.sessions.get(id);
      if (place !== undefined) place.wasSaved = true;
      if (place !== undefined || id === LEVEL_ID) taken.add(id);
    }
    for (const number of this.archive.takeChanged()) taken.add(PAGE_ID + number);
    for (const number of this.leases.takeChanged()) taken.add(LEASES_ID + number);
    if (this.upkeep.takeChanged()) taken.add(UPKEEP_ID);
    if (this.access.takeChanged()) taken.add(ACCESS_ID);
    this.changed = [];
    this.removed = [];
    this.nextCheckpoint += 1;
    return taken;
  }

  private leasePage(sequence: number): Session | undefined {
    const last = this.leases.save(sequence);
    return last && { ...NOBODY, sequence, lastUsedMs: 0, last };
  }

  private get hasArchive(): boolean {
    return this.reached >= ARCHIVE_LEVEL;
  }

  private add(id: string, session: Session): Place {
    const place = new Place(id, session);
    place.standBefore(this.end);
    this.sessions.set(id, place);
    this.archive.forget(id);
    return place;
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

  private remove(place: Place): void {
    place.leave();
    if (this.latest === place) this.latest = undefined;
    this.sessions.delete(place.id);
    this.recent[recentSlot(place.high, place.low)] = undefined;
    if (place.wasSaved) this.removed.push(place.id);
  }
}

function recentSlot(high: number, low: number): number {
  return (high ^ low) & (RECENT_PLACES - 1);
}
