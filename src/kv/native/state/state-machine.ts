import { EntryKind, type EntryRun, type LogIndex, type Term } from "../../../raft/index.ts";
import { decodeXdr, uint32Codec } from "../../../xdr/index.ts";
import { KvStatus } from "../../gen/kv.ts";
import { hasSession } from "../../protocol/arguments.ts";
import { COMPACTION_LEVEL } from "../../protocol/feature-level.ts";
import { type Access, RIGHTS_CHANGED } from "../../protocol/model/access.ts";
import { carryOut, type Decision, Effect, resultOf } from "../../protocol/model/decision.ts";
import type { WriteName } from "../../protocol/procedures.ts";
import { refusal } from "../../protocol/refusal.ts";
import { StoreDamagedError } from "../store/format/errors.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import type { ClusterSettings } from "./cluster-settings.ts";
import { type Command, CommandDecoder, commandArgs } from "./command.ts";
import type { LeaseTable } from "./leases.ts";
import { RecentStates } from "./recent-states.ts";
import type { Sections } from "./sections.ts";
import { APPLY, type SessionTable } from "./sessions.ts";
import { rememberedBytes, resultAgain, type WriteResult, writeOf } from "./writes.ts";

/** Where a state machine stands: what a checkpoint remembers of it besides records and sections. */
export interface AppliedPosition {
  readonly appliedIndex: LogIndex;
  readonly appliedTerm: Term;
  /** The latest time in the entries that were applied. */
  readonly logTimeMs: number;
}

/**
 * What the replicated log means: entry after entry, a change of the store or none, the same on every server.
 * It depends on nothing but the entries: no clock, no chance, no configuration of this server.
 */
export class StateMachine {
  readonly store: MvccStore;
  /** Called when a write cannot be decided because the program is wrong. The write has changed nothing. */
  onFault: (error: unknown, name: WriteName) => void = () => {};
  /** What clients would read after each of the latest entries. */
  readonly states: RecentStates = new RecentStates();
  private parts: Sections;
  private index: LogIndex;
  private term: Term;
  private timeMs: number;
  private readonly decoder = new CommandDecoder();

  constructor(store: MvccStore, sections: Sections, position: AppliedPosition) {
    this.store = store;
    this.parts = sections;
    this.index = position.appliedIndex;
    this.term = position.appliedTerm;
    this.timeMs = position.logTimeMs;
    sections.leaseHistory.attach(store);
    store.follow((record, next) => this.leases.replaced(record, next));
    this.states.note(this);
  }

  /** As of the last entry that was applied. */
  get sections(): Sections {
    return this.parts;
  }

  get sessions(): SessionTable {
    return this.parts.sessions;
  }

  get appliedIndex(): LogIndex {
    return this.index;
  }

  get appliedTerm(): Term {
    return this.term;
  }

  get logTimeMs(): number {
    return this.timeMs;
  }

  /** Some entry had a time. The first one of release 0.1.0 could have the time 0. */
  get hasTime(): boolean {
    return this.timeMs > 0 || this.revision > 0;
  }

  get settings(): ClusterSettings {
    return this.parts.settings;
  }

  get leases(): LeaseTable {
    return this.parts.leases;
  }

  get access(): Access {
    return this.parts.access;
  }

  /** What the log may hold, see `feature-level.ts`. */
  get featureLevel(): number {
    return this.parts.featureLevel.value;
  }

  get revision(): number {
    return this.store.revision;
  }

  /**
   * Goes on from a snapshot: the store has all of it by now, and this is the rest. Linearizable reads
   * wait for the position, so none of them has seen the store on its way there.
   */
  restore(position: AppliedPosition, sections: Sections): void {
    this.parts = sections;
    this.index = position.appliedIndex;
    this.term = position.appliedTerm;
    this.timeMs = position.logTimeMs;
    sections.leaseHistory.attach(this.store);
    this.states.forget();
    this.states.note(this);
  }

  /**
   * Applies the entry that follows the last one. Returns the result of its write; null for an entry without a
   * write.
   * @throws only when the disk or the memory fails; the server cannot continue then
   */
  apply(entries: EntryRun, index: LogIndex): WriteResult | null {
    const kind = entries.kindAt(index);
    const command = kind === EntryKind.COMMAND ? this.decoder.decode(entries, index) : null;
    this.index = index;
    this.term = entries.termAt(index);
    if (kind === EntryKind.LEVEL)
      this.parts.featureLevel.raise(decodeXdr(uint32Codec, entries.dataAt(index)));
    const result = command === null ? null : this.execute(command, entries);
    this.states.note(this);
    return result;
  }

  private execute(command: Command, entries: EntryRun): WriteResult {
    // Each leader continues the time of the one before it, but may have heard less of it.
    const timeMs = Math.max(this.timeMs, command.logTimeMs);
    if (this.featureLevel >= COMPACTION_LEVEL) this.settings.mark(this.timeMs, this.revision, timeMs);
    this.timeMs = timeMs;
    return carryOut(this.decideOrRefuse(command, entries));
  }

  /** Deciding changes nothing, so a mistake in it costs this write alone (ADR 28). */
  private decideOrRefuse(command: Command, entries: EntryRun): Decision<WriteResult> {
    try {
      return this.decide(command, entries);
    } catch (error) {
      if (isOfTheMachine(error)) throw error;
      this.onFault(error, command.name);
      return refusal(KvStatus.KV_UNCERTAIN, FAULT);
    }
  }

  /** A write is carried out unless its session shows that it was before. */
  private decide({ name, args, rightsVersion }: Command, entries: EntryRun): Decision<WriteResult> {
    // Its caller may not have them any more. The server that was called looks again when the call comes
    // again.
    if (rightsVersion < this.access.version) return refusal(KvStatus.KV_UNAVAILABLE, RIGHTS_CHANGED);
    const write = writeOf(name);
    // Doing it twice comes to the same.
    if (!("session" in args) || !hasSession(args)) return write.decide(this, args);
    const { sessions, logTimeMs: lastUsedMs, appliedIndex: lastUsedIndex } = this;
    const id = sessions.idOf(args.session);
    const { sequence } = args;
    const admission = sessions.admit(id, sequence, lastUsedMs);
    if (admission === KvStatus.KV_BUSY) return refusal(admission, TOO_MANY_SESSIONS);
    if (typeof admission === "number") return refusal(admission);
    const { again } = write;
    if (admission !== APPLY)
      return again === undefined
        ? resultAgain(name, admission)
        : again.answer(this, args, this.argBytesIn(entries), rememberedBytes(admission));
    const decision = write.decide(this, args);
    const result = resultOf(decision);
    const last = again?.remember(this.argBytesIn(entries), this.revision, result) ?? { name, result };
    return new Effect(result, () => {
      carryOut(decision);
      sessions.record(id, { sequence, lastUsedMs, lastUsedIndex, last });
    });
  }

  /** Of the command that is being applied. */
  private argBytesIn(entries: EntryRun): Uint8Array {
    return commandArgs(entries.dataAt(this.index));
  }
}

/** Other servers do not have these errors, and carry the write out. */
function isOfTheMachine(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  // LMDB passes on the errors of the system with their numbers.
  const isOfTheDisk =
    error instanceof StoreDamagedError || ("code" in error && typeof error.code === "number");
  return isOfTheDisk || /allocation failed|failed to allocate/i.test(error.message);
}

const FAULT = "internal server error while applying this write; see the server's log";

const TOO_MANY_SESSIONS =
  "too many new sessions: the session table is full, and each session is kept for 5 minutes after its last write; reuse one session for consecutive writes, or retry later";
