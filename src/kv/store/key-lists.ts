import { keysLeft, type ListQuery } from "../model/list-query.ts";
import type { Pair } from "../model/pairs.ts";
import type { KeyIndex } from "./index/key-index.ts";
import { ListSearch } from "./list-search.ts";
import type { PairReader } from "./pair-reader.ts";

/** The part of a search's result that fits into an answer. */
export interface Fitting<Item> {
  readonly items: Item[];
  /** The key to continue with; undefined: there are no more. */
  readonly next: Uint8Array | undefined;
}

/** Reads that use the key index: by level, backwards, without values, or as a count. */
export class KeyLists {
  private readonly index: KeyIndex;
  private readonly pairs: PairReader;

  constructor(index: KeyIndex, pairs: PairReader) {
    this.index = index;
    this.pairs = pairs;
  }

  /** Begins to look for keys. When the search is done, `keysOf` or `pairsOf` reads them. */
  search(query: ListQuery): ListSearch {
    const { start, end, from } = query;
    // Copied, since the search may take many turns. `slice` of a Buffer would be a view.
    const copies = { start: new Uint8Array(start), end: new Uint8Array(end), from: new Uint8Array(from) };
    return new ListSearch(this.index, { ...query, ...copies });
  }

  /** How many keys there are now, without visiting them. */
  countNow(query: Pick<ListQuery, "start" | "end" | "from" | "isBackwards">): number {
    const { start, end } = keysLeft(query);
    return this.index.countLiving(start, end);
  }

  /**
   * Views of the keys that were found, valid until the next change of the store.
   * @param limitBytes  their maximum total size; the first key is always included
   */
  keysOf(search: ListSearch, limitBytes: number): Fitting<Uint8Array> {
    return this.fitting(search, limitBytes, (place) => {
      const item = search.entryAt(place);
      return { item, bytes: item.length };
    });
  }

  /**
   * The pairs that were found.
   * @param limitBytes  the maximum size of keys and values; the first pair is always included
   * @throws StoreDamagedError
   */
  pairsOf(search: ListSearch, limitBytes: number): Fitting<Pair> {
    return this.fitting(search, limitBytes, (place) => {
      const pair = this.pairs.at(this.index.valueAt(place, search.revision));
      return { item: pair, bytes: pair.key.length + pair.value.length };
    });
  }

  private fitting<Item>(
    { places, next }: ListSearch,
    limitBytes: number,
    read: (place: number) => { readonly item: Item; readonly bytes: number },
  ): Fitting<Item> {
    const items: Item[] = [];
    let sum = 0;
    for (const place of places) {
      const { item, bytes } = read(place);
      sum += bytes;
      if (items.length > 0 && sum > limitBytes) return { items, next: this.index.entries.key(place) };
      items.push(item);
    }
    return { items, next };
  }
}
