import type { KeySpan } from "../procedures.ts";
import type { ChangeReader } from "./change-reader.ts";
import type { KeyIndex } from "./key-index.ts";

/** The store as the checking transaction sees it. */
export interface SpanChangesParts {
  readonly index: KeyIndex;
  readonly changes: ChangeReader;
  /** The latest revision, and the oldest that can be read. */
  readonly now: () => { readonly revision: number; readonly oldestRevision: number };
}

/**
 * This many keys can be checked in the time that one change takes: keys are in memory, and a change is read
 * from the disk with its value.
 */
const KEYS_PER_CHANGE = 16;

/** The remaining budget of keys or changes to examine. */
export interface Looks {
  left: number;
}

/**
 * Whether keys of a span were changed, deletions included. Servers agree on it, however much of the past each
 * has forgotten.
 */
export class SpanChanges {
  private readonly parts: SpanChangesParts;

  constructor(parts: SpanChangesParts) {
    this.parts = parts;
  }

  /**
   * Whether anything was changed after the revision `asked`.
   * @param looks  charged with the cost, which is the same on all servers
   * @returns "gone": no longer known; "tooMany": it would take too long
   * @throws StoreDamagedError
   */
  since(span: KeySpan, asked: number, looks: Looks): boolean | "gone" | "tooMany" {
    const { index, changes, now } = this.parts;
    const { revision: latest, oldestRevision } = now();
    if (asked >= latest) return false;
    const end = span.end.length === 0 ? undefined : span.end;
    const isPastKnown = asked >= oldestRevision;
    const revision = isPastKnown ? changes.lastUpTo(asked) : asked;
    const count = latest - revision;
    const living = index.countLiving(span.start, end);
    const looked = isPastKnown ? Math.min(living, count) : living;
    if (looked > looks.left) return isPastKnown ? "tooMany" : "gone";
    looks.left -= looked;
    if (isPastKnown && count * KEYS_PER_CHANGE <= index.countEver(span.start, end))
      return this.isAmong(span, revision, latest);
    // Servers differ in which deletions before the oldest revision they have purged.
    const known = Math.max(revision, oldestRevision);
    let isChanged = false;
    index.walk(span.start, end, 0, (place) => {
      const change = index.entries.shownRevision(place);
      isChanged = change > (index.exists(place) ? revision : known);
      return !isChanged;
    });
    return isChanged || (isPastKnown ? false : "gone");
  }

  private isAmong({ start, end }: KeySpan, revision: number, latest: number): boolean {
    let isChanged = false;
    this.parts.changes.scan(revision + 1, latest, (change) => {
      const { key } = change;
      const isBefore = end.length === 0 || Buffer.compare(key, end) < 0;
      isChanged = isBefore && Buffer.compare(key, start) >= 0;
      return !isChanged;
    });
    return isChanged;
  }
}
