import type { Looks } from "../../protocol/model/pairs.ts";
import type { KeySpan } from "../../protocol/procedures.ts";
import { lastRevisionUpTo } from "./change.ts";
import type { ChangeReader } from "./change-reader.ts";
import type { KeyIndex } from "./index/key-index.ts";
import { type HistoryRange, SpanHistory } from "./span-history.ts";

/** The parts of the store that `SpanChanges` reads. */
export interface SpanChangesParts {
  readonly index: KeyIndex;
  readonly changes: ChangeReader;
  /** The latest revision, and the oldest that can be read. */
  readonly now: () => { readonly revision: number; readonly oldestRevision: number };
}

/** All records of some key ranges, from some revision up to `lastRevision`. */
export interface SpanRecords {
  /** The records' revisions in ascending order. A record occurs once for each range that contains its key. */
  readonly records: readonly number[];
  readonly lastRevision: number;
}

/**
 * Determines whether any key in a range was put or deleted after a revision. All servers get the same answer, however
 * much history each has purged. The cost is the number of existing keys in the range or the number of later changes,
 * whichever is smaller. Deleted keys are not visited, and no value is read.
 */
export class SpanChanges {
  private readonly parts: SpanChangesParts;

  constructor(parts: SpanChangesParts) {
    this.parts = parts;
  }

  /**
   * Returns whether a key in the range has changed after the revision `asked`.
   * @param looks the transaction's work budget. It is reduced by the cost, which is the same on all servers.
   * @returns "gone" if the history is no longer available, or "tooMany" if the budget is too small
   * @throws StoreDamagedError
   */
  since(span: KeySpan, asked: number, looks: Looks): boolean | "gone" | "tooMany" {
    const { index, now } = this.parts;
    const { revision: latest, oldestRevision } = now();
    if (asked >= latest) return false;
    const end = span.end.length === 0 ? undefined : span.end;
    const isPastKnown = asked >= oldestRevision;
    if (isPastKnown && this.parts.changes.leapOver(asked) !== undefined) return "gone";
    const living = index.countLiving(span.start, end);
    const looked = isPastKnown && living > latest - asked ? Math.min(living, this.countSince(asked)) : living;
    if (looked > looks.left) return isPastKnown ? "tooMany" : "gone";
    looks.left -= looked;
    if (looked < living) return index.hasRecentChange(span.start, end, latest - looked);
    let isChanged = false;
    index.walk(span.start, end, latest, (ref) => {
      isChanged = index.entries.modRevision(ref) > asked;
      return !isChanged;
    });
    // Ignore deletions before the oldest readable revision, because servers differ in which of those they have purged.
    isChanged ||= index.hasDeleted(span.start, end, Math.max(asked, oldestRevision));
    return isChanged || (isPastKnown ? false : "gone");
  }

  /**
   * Lists the records of the keys in some ranges from revision `from` on, without reading the disk. The list is complete
   * only if that history has not been compacted.
   * @returns undefined if there are more than `looksMax` keys and records to visit
   */
  recordsFrom(spans: readonly KeySpan[], from: number, looksMax: number): SpanRecords | undefined {
    const { index, now } = this.parts;
    const lastRevision = now().revision;
    const records: number[] = [];
    let looks = 0;
    const visit = (ref: number): boolean => {
      let record = index.entries.recordRevision(ref);
      while (++looks <= looksMax && record >= from) {
        records.push(record);
        record = Math.abs(index.changeAt(ref, record - 1));
      }
      return looks <= looksMax;
    };
    for (const { start, end } of spans) {
      index.walk(start, end.length === 0 ? undefined : end, from - 1, visit);
      if (looks > looksMax) return undefined;
    }
    return { records: records.sort((a, b) => a - b), lastRevision };
  }

  /** Starts a walk backwards through the changes of some key ranges. */
  history(range: HistoryRange): SpanHistory {
    return new SpanHistory(this.parts.index, this.parts.changes, range);
  }

  /** Counts the changes after a revision. If the revision is inside a transaction, the whole transaction counts. */
  private countSince(asked: number): number {
    const { changes, now } = this.parts;
    const { revision, oldestRevision } = now();
    // Do not read the record of the oldest readable revision, which may be gone. That revision always ends a
    // transaction.
    return revision - (asked === oldestRevision ? asked : lastRevisionUpTo(changes.glance(asked)));
  }
}
