import type { Looks } from "../../protocol/model/pairs.ts";
import type { KeySpan } from "../../protocol/procedures.ts";
import { lastRevisionUpTo } from "./change.ts";
import type { ChangeReader } from "./change-reader.ts";
import type { KeyIndex } from "./index/key-index.ts";

/** The store as the checking transaction sees it. */
export interface SpanChangesParts {
  readonly index: KeyIndex;
  readonly changes: ChangeReader;
  /** The latest revision, and the oldest that can be read. */
  readonly now: () => { readonly revision: number; readonly oldestRevision: number };
}

/**
 * Whether keys of a span were changed, deletions included. Servers agree on it, however much of the past each
 * has forgotten. It costs the existing keys of the span or the changes since, whichever are fewer: deleted keys
 * are not visited, and no value is read.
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
    if (looked < living) return index.hasLatelyChanged(span.start, end, latest - looked);
    let isChanged = false;
    index.walk(span.start, end, latest, (ref) => {
      isChanged = index.entries.shownRevision(ref) > asked;
      return !isChanged;
    });
    // Servers differ in which deletions before the oldest revision they have purged.
    isChanged ||= index.hasDeleted(span.start, end, Math.max(asked, oldestRevision));
    return isChanged || (isPastKnown ? false : "gone");
  }

  /** The changes after a revision, with all of a transaction that it is in the middle of. */
  private countSince(asked: number): number {
    const { changes, now } = this.parts;
    const { revision, oldestRevision } = now();
    // The oldest revision is the end of a transaction, and its record may be gone.
    return revision - (asked === oldestRevision ? asked : lastRevisionUpTo(changes.glance(asked)));
  }
}
