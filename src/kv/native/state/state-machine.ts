/**
 * This folder is the replicated state machine. It applies committed log entries to the store, and keeps the rest of the
 * replicated state: client sessions, leases, locks and settings. Start reading at `StateMachine.apply`, and continue
 * with `writes.ts`, which defines each kind of write.
 */

import { EntryKind, type EntryRun, type LogIndex, type Term } from "../../../raft/index.ts";
import { decodeXdr, uint32Codec } from "../../../xdr/index.ts";
import { KvStatus } from "../../gen/kv.ts";
import { InvariantError, noteApplying, violated } from "../../platform/invariant.ts";
import { hasSession } from "../../protocol/arguments.ts";
import { COMPACTION_LEVEL, STAMP_LEVEL } from "../../protocol/feature-level.ts";
import { type Access, RIGHTS_CHANGED } from "../../protocol/model/access.ts";
import { carryOut, type Decision, Effect, resultOf } from "../../protocol/model/decision.ts";
import type { WriteName } from "../../protocol/procedures.ts";
import { refusal } from "../../protocol/refusal.ts";
import { type Compatibility, oldestReleaseFor } from "../../protocol/releases.ts";
import { RecordsNeeded } from "../store/cold/records-needed.ts";
import { StoreDamagedError } from "../store/format/errors.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import type { ClusterSecret } from "./cluster-secret.ts";
import type { ClusterSettings } from "./cluster-settings.ts";
import { type Command, CommandDecoder, commandArgs } from "./command.ts";
import { EntryError } from "./entry-error.ts";
import type { LeaseTable } from "./leases.ts";
import { RecentStates } from "./recent-states.ts";
import type { Sections } from "./sections.ts";
import { APPLY, type SessionTable } from "./sessions.ts";
import { type Author, EXPIRY, UNKNOWN_AUTHOR } from "./stamps/stamp-page.ts";
import type { Stamps } from "./stamps/stamps.ts";
import { rememberedBytes, retriedWriteResult, type Write, type WriteResult, writeOf } from "./writes.ts";

type Decide = Write["decide"];

/** The state machine's position in the log. A checkpoint saves it along with the records and sections. */
export interface AppliedPosition {
  readonly appliedIndex: LogIndex;
  readonly appliedTerm: Term;
  /** The latest time in the entries that were applied. */
  readonly logTimeMs: number;
}

/**
 * Applies log entries to the store, in order and with the same outcome on every server. It is deterministic: it uses no
 * clock, randomness or local configuration.
 */
export class StateMachine {
  readonly store: MvccStore;
  /** Called when a bug throws an exception while a write is being evaluated. The write has changed nothing. */
  onFault: (error: unknown, name: WriteName) => void = () => {};
  /** Hashes of the client-visible state after each recent entry, for comparison with other servers. */
  readonly states: RecentStates = new RecentStates();
  /** Set while the store has a snapshot's records, but `restore` has not yet supplied the sections that belong to them. */
  isInstalling = false;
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
    this.attachSections();
    store.follow((record, next) => this.leases.replaced(record, next));
    this.states.note(this);
  }

  /** The replicated state other than keys, as of the last applied entry. */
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

  /** Whether an entry with a log time has been applied. In release 0.1.0, the first write could have the time 0. */
  get hasTime(): boolean {
    return this.timeMs > 0 || this.revision > 0;
  }

  get settings(): ClusterSettings {
    return this.parts.settings;
  }

  get leases(): LeaseTable {
    return this.parts.leases;
  }

  get secret(): ClusterSecret {
    return this.parts.secret;
  }

  get stamps(): Stamps {
    return this.parts.stamps;
  }

  get access(): Access {
    return this.parts.access;
  }

  /** The cluster's feature level, which limits the entries that the log may contain. See `feature-level.ts`. */
  get featureLevel(): number {
    return this.parts.featureLevel.value;
  }

  /** Whether the next change gets a time and an author. An upgraded cluster lacks them until a server of this release leads. */
  get recordsStamps(): boolean {
    return this.featureLevel >= STAMP_LEVEL || !this.hasTime;
  }

  /** What a release must support to run this server's data. */
  get compatibility(): Compatibility {
    const { featureLevel, store } = this;
    return { featureLevel, oldestRelease: oldestReleaseFor(featureLevel, store.hasSplitRecords) };
  }

  get revision(): number {
    return this.store.revision;
  }

  /**
   * Installs a snapshot's log position and sections, after the store has received its records. Linearizable reads wait
   * for the position, so they never see a partly installed snapshot.
   */
  restore(position: AppliedPosition, sections: Sections): void {
    this.parts = sections;
    this.index = position.appliedIndex;
    this.term = position.appliedTerm;
    this.timeMs = position.logTimeMs;
    this.attachSections();
    this.isInstalling = false;
    this.states.forget();
    this.states.note(this);
  }

  /**
   * Applies the entry that follows the last one. Returns the result of its write; null for an entry without a
   * write.
   * @param mayWait whether to throw `RecordsNeeded` instead of blocking on the disk. Nothing has changed in that case.
   * @throws InvariantError or EntryError for a bug, or an error of the disk or memory; the server cannot continue then
   */
  apply(entries: EntryRun, index: LogIndex, mayWait: boolean = false): WriteResult | null {
    noteApplying(index);
    try {
      return this.applyEntry(entries, index, mayWait);
    } catch (error) {
      if (error instanceof RecordsNeeded) throw error;
      throw error instanceof InvariantError || isLocalFailure(error) ? error : new EntryError(index, error);
    } finally {
      noteApplying(0);
    }
  }

  /** Returns the first records that a later entry would need from the disk, if it were applied now. */
  recordsNeededBy(entries: EntryRun, index: LogIndex): readonly number[] {
    try {
      if (entries.kindAt(index) === EntryKind.COMMAND) this.decideEarly(this.decoder.decode(entries, index));
      return [];
    } catch (error) {
      // Any other error is reported when the entry is applied.
      return error instanceof RecordsNeeded ? error.revisions : [];
    }
  }

  /** Connects newly loaded sections with the store that they belong to. */
  private attachSections(): void {
    const { store, leases, parts } = this;
    parts.leaseHistory.attach(store);
    parts.lockHistory.attach(store);
    parts.stamps.table.attach();
    store.findLockEntries(leases.lockEntryCount, leases.oldestLockRecord, (record) =>
      leases.isLockEntry(record),
    );
  }

  private applyEntry(entries: EntryRun, index: LogIndex, mayWait: boolean): WriteResult | null {
    const term = entries.termAt(index);
    this.assertIsNext(index, term);
    const kind = entries.kindAt(index);
    const command = kind === EntryKind.COMMAND ? this.decoder.decode(entries, index) : null;
    const early = mayWait && command !== null ? this.decideEarly(command) : undefined;
    this.index = index;
    this.term = term;
    if (kind === EntryKind.LEVEL)
      this.parts.featureLevel.raise(decodeXdr(uint32Codec, entries.dataAt(index)));
    const result = command === null ? null : this.execute(command, entries, early);
    this.states.note(this);
    return result;
  }

  private assertIsNext(index: LogIndex, term: Term): void {
    if (this.isInstalling) violated("no entry is applied while a snapshot is being installed", { index });
    if (index !== this.index + 1)
      violated("entries are applied in order, without gaps", { index, appliedIndex: this.index });
    if (term < this.term)
      violated("the term of applied entries never decreases", { index, term, appliedTerm: this.term });
  }

  /**
   * Evaluates a write that reads records, before its entry has changed the position, the clocks or the sessions.
   * @returns a substitute for the write's `decide`, which returns or throws what the evaluation did
   * @throws RecordsNeeded
   */
  private decideEarly(command: Command): Decide | undefined {
    const { name, args, logTimeMs } = command;
    const write = writeOf(name);
    if (write.recordsRead === undefined || !this.needsEvaluation(command)) return undefined;
    const { timeMs, store } = this;
    const { revision } = store;
    this.timeMs = Math.max(timeMs, logTimeMs);
    try {
      const decision = store.cold.attempt(() => write.decide(this, args, command.user));
      return () => decision;
    } catch (error) {
      if (error instanceof RecordsNeeded) throw error;
      return () => {
        throw error;
      };
    } finally {
      this.timeMs = timeMs;
      this.assertUnchangedSince(revision);
    }
  }

  /** Predicts whether `decide` will evaluate the write. The result of an entry does not depend on that prediction. */
  private needsEvaluation({ args, rightsVersion, logTimeMs }: Command): boolean {
    if (rightsVersion < this.access.version) return false;
    if (!("session" in args) || !hasSession(args)) return true;
    return this.sessions.isNew(this.sessions.idOf(args.session), args.sequence, logTimeMs);
  }

  private assertUnchangedSince(before: number): void {
    const after = this.store.revision;
    if (after !== before) violated("evaluating a write changes no key", { before, after });
  }

  private execute(command: Command, entries: EntryRun, early: Decide | undefined): WriteResult {
    // Log time must not go backwards. A new leader continues its predecessor's clock, but may lag behind it.
    const timeMs = Math.max(this.timeMs, command.logTimeMs);
    if (this.featureLevel >= COMPACTION_LEVEL) this.settings.mark(this.timeMs, this.revision, timeMs);
    this.timeMs = timeMs;
    const { stamps, store } = this;
    const { revision } = store;
    if (command.clockMs !== undefined) stamps.clock.advance(command.clockMs, timeMs, revision);
    const decision = this.decideOrRefuse(command, entries, early);
    this.assertUnchangedSince(revision);
    const result = carryOut(decision);
    if (store.revision > revision) stamps.record(revision + 1, authorOf(command));
    return result;
  }

  /** Evaluates a write. Evaluation changes no state, so a bug in it fails only this write (ADR 28). */
  private decideOrRefuse(
    command: Command,
    entries: EntryRun,
    early: Decide | undefined,
  ): Decision<WriteResult> {
    try {
      return this.decide(command, entries, early);
    } catch (error) {
      if (error instanceof InvariantError || isLocalFailure(error)) throw error;
      this.onFault(error, command.name);
      return refusal(KvStatus.KV_UNCERTAIN, FAULT);
    }
  }

  /** Computes a write's result and pending effect. A retry, recognised by its session, gets the original result. */
  private decide(
    { name, args, rightsVersion, user }: Command,
    entries: EntryRun,
    early: Decide | undefined,
  ): Decision<WriteResult> {
    // Reject the write if the permissions have changed since the caller was authorized. Its retry is authorized again.
    if (rightsVersion < this.access.version) return refusal(KvStatus.KV_UNAVAILABLE, RIGHTS_CHANGED);
    const write = writeOf(name);
    const decide = early ?? write.decide;
    // A write without a session is idempotent, so it needs no duplicate detection.
    if (!("session" in args) || !hasSession(args)) return decide(this, args, user);
    const { sessions, logTimeMs: lastUsedMs, appliedIndex: lastUsedIndex } = this;
    const id = sessions.idOf(args.session);
    const { sequence } = args;
    const admission = sessions.admit(id, sequence, lastUsedMs);
    if (admission === KvStatus.KV_BUSY) return refusal(admission, TOO_MANY_SESSIONS);
    if (typeof admission === "number") return refusal(admission);
    const { again } = write;
    if (admission !== APPLY)
      return again === undefined
        ? retriedWriteResult(name, admission)
        : again.answer(this, args, this.argBytesIn(entries), rememberedBytes(admission));
    const decision = decide(this, args, user);
    const result = resultOf(decision);
    const last = again?.remember(this.argBytesIn(entries), this.revision, result) ?? { name, result };
    return new Effect(result, () => {
      carryOut(decision);
      sessions.record(id, { sequence, lastUsedMs, lastUsedIndex, last });
    });
  }

  /** Returns the encoded arguments of the command that is being applied. */
  private argBytesIn(entries: EntryRun): Uint8Array {
    return commandArgs(entries.dataAt(this.index));
  }
}

function authorOf({ name, args, user }: Command): Author {
  if (name === "leaseRevoke" && "onlyLate" in args && args.onlyLate) return EXPIRY;
  return user === "" ? UNKNOWN_AUTHOR : user;
}

/** Returns whether this server's disk or memory caused the error. Other servers then still apply the write. */
function isLocalFailure(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  // Count any error with a numeric code as a disk error, because that is how LMDB reports operating system errors.
  const isDiskError =
    error instanceof StoreDamagedError || ("code" in error && typeof error.code === "number");
  return isDiskError || /allocation failed|failed to allocate/i.test(error.message);
}

const FAULT = "internal server error while applying this write; see the server's log";

const TOO_MANY_SESSIONS =
  "too many new sessions: the session table is full, and each session is kept for 5 minutes after its last write; reuse one session for consecutive writes, or retry later";
