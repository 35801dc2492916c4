/** The reversal of one revision. `Rollback` applies it as a change of any size, and `AtomicUndo` as one transaction. */
import type { KvEntry } from "../client/keys/entries.ts";
import { expiryOf } from "../protocol/model/expiry.ts";
import { hasValue } from "./store-reader.ts";
import type { KeyVersions } from "./write-rules.ts";

export interface KeyChange {
  readonly key: Buffer<ArrayBuffer>;
  /** Undefined for a deletion that was found by comparing two revisions. */
  readonly modRevision: number | undefined;
}

/** The reads that an undo needs. */
export interface UndoHistory {
  /** Returns each key's entry at a revision. The values may be omitted if nothing compares them. */
  lookUp(keys: readonly Buffer[], revision: number): Promise<readonly (KvEntry | undefined)[]>;
  /** Yields the changes of sorted keys from revision `first` through `last`, and possibly those of other keys. */
  changesOf(keys: readonly Buffer[], first: number, last: number): AsyncIterable<KeyChange>;
}

/** The number of keys that are read at a time, so that large values do not fill the memory. */
const PAGE_KEYS = 32;

/** Values that so many keys have that an equal one is no sign of a move. */
const COMMON_VALUES: readonly Buffer[] = ["", "true", "false"].map((text) => Buffer.from(text));

/** Whether a value that a revision deleted from one key and wrote to another has probably been moved. */
export function isDistinctive(value: Buffer): boolean {
  return !COMMON_VALUES.some((common) => common.equals(value));
}

/** The reversal of one revision's changes to some keys. */
export class Undo {
  readonly revision: number;
  private readonly history: UndoHistory;
  private readonly keys: readonly Buffer[];

  /** @param keys  keys that the revision changed, in sorted order */
  constructor(history: UndoHistory, revision: number, keys: readonly Buffer[]) {
    this.history = history;
    this.revision = revision;
    this.keys = keys;
  }

  /**
   * Returns a later change of one of the keys, up to revision `last`. It searches the history, because a key's state
   * would not show a put that was followed by a deletion.
   * @param resumes  whether to accept a change that has restored the old value, as an interrupted undo does
   */
  async findConflict(last: number, resumes: boolean = false): Promise<KeyChange | undefined> {
    const unchanged = new Set(this.keys.map((key) => key.toString("latin1")));
    for await (const change of this.history.changesOf(this.keys, this.revision + 1, last)) {
      if (!unchanged.delete(change.key.toString("latin1"))) continue;
      const isResumed = resumes && (await this.read([change.key], last)).every(isRestored);
      if (!isResumed) return change;
    }
    return undefined;
  }

  /** Yields the keys as they were before the revision and at revision `current`, page by page. */
  async *versions(current: number): AsyncGenerator<KeyVersions[], void> {
    for (let at = 0; at < this.keys.length; at += PAGE_KEYS)
      yield await this.read(this.keys.slice(at, at + PAGE_KEYS), current);
  }

  /**
   * Yields the keys that the revision deleted, as they were before it and at revision `current`. A move may have taken
   * their values to other keys.
   */
  async *deletions(current: number): AsyncGenerator<KeyVersions & { readonly past: KvEntry }, void> {
    for await (const page of this.versions(this.revision)) {
      const deleted = page.flatMap((versions) => (versions.current === undefined && versions.past) || []);
      const keys = deleted.map(({ key }) => key);
      const entries = await this.history.lookUp(keys, current);
      yield* deleted.map((past, at) => ({ past, current: entries[at] }));
    }
  }

  private async read(keys: readonly Buffer[], revision: number): Promise<KeyVersions[]> {
    // Revision 0 is the empty store, and cannot be read.
    const past = this.revision === 1 ? [] : await this.history.lookUp(keys, this.revision - 1);
    const current = await this.history.lookUp(keys, revision);
    return keys.map((_, at) => ({ past: past[at], current: current[at] }));
  }
}

function isRestored({ past, current }: KeyVersions): boolean {
  if (past === undefined || current === undefined) return past === current;
  return hasValue(current, past.value) && expiryOf(current) === "permanent";
}
