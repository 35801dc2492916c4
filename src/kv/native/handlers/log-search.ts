import { KV_LOG_LOCKS, KV_LOG_VALUES, type KvLogArgs } from "../../gen/kv.ts";
import { logLimitOf } from "../../protocol/model/stamps.ts";
import type { Change } from "../../record-format/change-codec.ts";
import { changesLockEntry } from "../state/lock-entries.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { modRevisionOf } from "../store/change.ts";
import { StoreDamagedError } from "../store/format/errors.ts";
import type { SpanHistory } from "../store/span-history.ts";
import type { Search } from "./searches.ts";

/** A call may report the revisions after `after`, up to `newest`. */
export interface LogBounds {
  readonly newest: number;
  readonly after: number;
}

/** A revision, and the records of its matching changes, newest first. */
export interface FoundRevision {
  readonly revision: number;
  readonly records: number[];
}

export interface FoundPage {
  /** Newest first. */
  readonly revisions: readonly FoundRevision[];
  /** The revision to continue at, or 0 if there are no older changes. */
  readonly next: number;
}

/**
 * Finds the records for one call of KV_LOG. It runs in steps between other work. It keeps the changes that it finds for
 * the response, until `dropChanges` is called. From then on it holds no keys or values.
 */
export class LogSearch implements Search {
  private readonly machine: StateMachine;
  private readonly args: KvLogArgs;
  private readonly limitBytes: number;
  /** The last record before the oldest transaction that may be reported. */
  private readonly after: number;
  private readonly newest: number;
  private readonly history: SpanHistory;
  private readonly found: FoundRevision[] = [];
  private foundBytes = 0;
  /** The changes in `found`, by record. */
  private kept: Map<number, Change> | undefined = new Map();
  /** The first matching revision that does not fit into the page, once it is known. */
  private overflow: number | undefined;
  /** The first record of the transaction in which the last selected change was found. */
  private transactionStart = Number.POSITIVE_INFINITY;

  /** @param limitBytes the size of keys and values after which the page is certainly full */
  constructor(machine: StateMachine, args: KvLogArgs, { after, newest }: LogBounds, limitBytes: number) {
    const { changes, spans } = machine.store;
    this.machine = machine;
    this.args = args;
    this.limitBytes = limitBytes;
    this.newest = newest;
    this.after = after < newest ? Math.min(after, changes.lastUpTo(after)) : after;
    // One revision beyond the limit shows whether the log continues.
    const expected = logLimitOf(args) + 1;
    this.history = spans.history({ spans: args.spans, after: this.after, newest, expected });
  }

  get isDone(): boolean {
    const { history } = this;
    if (this.overflow !== undefined || this.isAtEnd || this.machine.isInstalling) return true;
    return history.hasDoneEnough && history.at < this.transactionStart;
  }

  /** Whether the search has passed a whole revision, so that the next call would start at an older one. */
  get hasPartialResult(): boolean {
    return this.unfinishedRevision() < this.newest;
  }

  /** @throws StoreDamagedError */
  advance(cost: number): number {
    const { history } = this;
    this.machine.store.changes.expect(() => history.nextRecords());
    const spentBefore = history.spent;
    const spentMax = spentBefore + cost;
    while (history.spent < spentMax && !this.isDone) {
      if (history.needsLookup) history.lookUp(spentMax - history.spent);
      else if (this.skipOtherUser()) this.countUnwanted();
      else this.examine(history.take());
    }
    return history.spent - spentBefore;
  }

  /**
   * Returns the whole revisions that have been found and are still readable. The search need not be done.
   * @throws StoreDamagedError
   */
  page(): FoundPage {
    const { oldestRevision } = this.machine.store;
    const next = this.overflow ?? this.unfinishedRevision();
    const revisions = this.found.filter(({ revision }) => revision > Math.max(next, oldestRevision));
    return { revisions, next: next > oldestRevision ? next : 0 };
  }

  /**
   * Returns the change of a record in the page.
   * @throws StoreDamagedError
   */
  changeAt(record: number): Change {
    const { changes } = this.machine.store;
    const change = this.kept?.get(record) ?? changes.at(record);
    if (change === undefined) throw new StoreDamagedError(changes.path, record, "the record is missing");
    return change;
  }

  /** Frees the memory of the changes that were found. `changeAt` then reads them again. */
  dropChanges(): void {
    this.kept = undefined;
  }

  /** Whether the search has passed all records, or a compaction has removed the rest. */
  private get isAtEnd(): boolean {
    return this.history.at <= Math.max(this.after, this.machine.store.oldestRevision);
  }

  /** Returns the newest revision that has not been searched completely, or 0 if there is none. */
  private unfinishedRevision(): number {
    if (this.isAtEnd) return 0;
    const change = this.machine.store.changes.at(this.history.at);
    return change === undefined ? this.history.at : modRevisionOf(change);
  }

  /** Skips the next group of records if the call asks for another user's changes. Returns whether it did. */
  private skipOtherUser(): boolean {
    const { args, history } = this;
    if (args.user === "") return false;
    const group = this.machine.stamps.groupOf(history.at);
    if (group?.author === args.user) return false;
    history.skipTo((group?.firstRecord ?? 1) - 1);
    return true;
  }

  /** Lock entries and other users' changes end only the search of a full page, which goes on just to find `next`. */
  private countUnwanted(): void {
    if (this.found.length === logLimitOf(this.args)) this.history.count(0);
  }

  /** Adds a change to the page if the call wants it. */
  private examine(change: Change | undefined): void {
    if (change === undefined) return;
    const { args, found } = this;
    this.transactionStart = change.recordRevision - (change.together?.before ?? 0);
    if ((args.flags & KV_LOG_LOCKS) === 0 && changesLockEntry(this.machine, change)) {
      this.countUnwanted();
      return;
    }
    this.history.count(change.key.length + change.value.length);
    const revision = modRevisionOf(change);
    if (found.at(-1)?.revision !== revision) {
      if (found.length === logLimitOf(args) || this.foundBytes > this.limitBytes) {
        this.overflow = revision;
        return;
      }
      found.push({ revision, records: [] });
    }
    found.at(-1)!.records.push(change.recordRevision);
    this.kept?.set(change.recordRevision, change);
    this.foundBytes += change.key.length + (args.flags & KV_LOG_VALUES ? change.value.length : 0);
  }
}
