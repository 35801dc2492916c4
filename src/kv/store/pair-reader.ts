import type { Pair, RangeResult } from "../model/pairs.ts";
import { type Change, revisionFor } from "./change.ts";
import type { ChangeReader } from "./change-reader.ts";
import { StoreDamagedError } from "./format/errors.ts";
import type { RangeSearch } from "./range-search.ts";

/** Finds the pair that a change has made. */
export class PairReader {
  private readonly changes: ChangeReader;

  constructor(changes: ChangeReader) {
    this.changes = changes;
  }

  /** @throws StoreDamagedError */
  at(revision: number): Pair {
    const change = this.changeAt(revision);
    const { key, value, createRevision, keyVersion } = change;
    return { key, value, createRevision, modRevision: revisionFor(change), keyVersion };
  }

  /**
   * @param limitBytes  of keys and values at most, but for the first pair
   * @throws StoreDamagedError
   */
  found({ found, more }: RangeSearch, limitBytes: number): RangeResult {
    const pairs: Pair[] = [];
    let bytes = 0;
    for (const change of found) {
      const pair = this.at(change);
      bytes += pair.key.length + pair.value.length;
      if (pairs.length > 0 && bytes > limitBytes) return { pairs, more: true };
      pairs.push(pair);
    }
    return { pairs, more };
  }

  private changeAt(revision: number): Change {
    const change = this.changes.at(revision);
    if (change === undefined)
      throw new StoreDamagedError(this.changes.path, revision, "the record is missing");
    return change;
  }
}
