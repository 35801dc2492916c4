import { crc32 } from "node:zlib";
import { LruCache } from "../../../../base/lru-cache.ts";
import { mixed } from "../../../record-format/store-hash.ts";
import { type Item, lastingItem, type Section } from "../section.ts";
import { decodeGroups, PageBuilder, pageOf, type StampGroup } from "./stamp-page.ts";

const PAGE_ID = "stamps from ";
const HASH_ID = "stamps hash";
const DECODED_PAGES = 8;

/** A page that no longer grows. It stays encoded, at a few bytes per group. */
interface ClosedPage {
  readonly first: StampGroup;
  readonly groupCount: number;
  readonly encoded: Uint8Array;
}

/** The groups of records with the same stamp, in the order of their records. Lookups are binary searches in memory. */
export class StampTable implements Section {
  private closed: ClosedPage[] = [];
  /** The page to which new groups are added. It is empty only if there are no groups at all. */
  private open = new PageBuilder();
  /** The pages of a checkpoint, which arrive in any order, until `attach` sorts them. */
  private restored: ClosedPage[] = [];
  private readonly decoded = new LruCache<ClosedPage, readonly StampGroup[]>(DECODED_PAGES);
  /** The first records of the pages that have changed or are gone. */
  private readonly changed = new Set<number>();
  private rollingHash = 0;

  /** A hash of all groups that were ever added. Removing groups does not change it. */
  get hash(): number {
    return this.rollingHash;
  }

  /** The size of the pages that no longer grow, which is all but the newest page. */
  get closedBytes(): number {
    return this.closed.reduce((sum, { encoded }) => sum + encoded.length, 0);
  }

  /** Adds a group, unless it only continues the last one. */
  append(group: StampGroup): void {
    const { firstRecord, timeMs, author } = group;
    const last = this.open.groups.at(-1);
    if (last?.timeMs === timeMs && last.author === author) return;
    if (!this.open.add(group)) {
      this.closed.push(closedPageOf(this.open));
      this.open = pageOf([group])!;
    }
    this.changed.add(this.open.groups[0]!.firstRecord);
    const authorHash = typeof author === "string" ? crc32(author) : author;
    this.rollingHash = mixed(mixed(mixed(this.rollingHash, firstRecord), timeMs), authorHash) >>> 0;
  }

  /**
   * Finds the two groups between which a condition stops being true. Either is undefined at an end of the table.
   * @param holds  must be true for all groups up to some point, and false for the rest
   */
  boundary(holds: (group: StampGroup) => boolean): {
    readonly before: StampGroup | undefined;
    readonly after: StampGroup | undefined;
  } {
    const [firstOpen] = this.open.groups;
    const isOpen = firstOpen !== undefined && holds(firstOpen);
    const pages = isOpen ? this.closed.length + 1 : countWhile(this.closed, ({ first }) => holds(first));
    const groups = pages === 0 ? [] : this.groupsOf(pages - 1);
    const count = countWhile(groups, holds);
    return { before: groups[count - 1], after: groups[count] ?? this.firstOf(pages) };
  }

  /** Returns the groups of a page. The open page follows the closed ones. */
  groupsOf(pageNumber: number): readonly StampGroup[] {
    const page = this.closed[pageNumber];
    if (page === undefined) return this.open.groups;
    const groups = this.decoded.get(page) ?? decodeGroups(page.encoded);
    this.decoded.set(page, groups);
    return groups;
  }

  /** Returns the first group of a page, or undefined if there is no such page. */
  firstOf(pageNumber: number): StampGroup | undefined {
    return pageNumber === this.closed.length ? this.open.groups[0] : this.closed[pageNumber]?.first;
  }

  /**
   * Reduces a closed page to some of its groups, and merges it into the previous page if they fit there.
   * @returns the new number of the page that followed it
   */
  keepOnly(pageNumber: number, kept: readonly StampGroup[]): number {
    if (kept.length === 0) return this.replace(pageNumber, 1, []);
    const merged = pageNumber === 0 ? undefined : pageOf([...this.groupsOf(pageNumber - 1), ...kept]);
    if (merged !== undefined) return this.replace(pageNumber - 1, 2, [closedPageOf(merged)]);
    if (kept.length === this.closed[pageNumber]!.groupCount) return pageNumber + 1;
    return this.replace(pageNumber, 1, [closedPageOf(pageOf(kept)!)]);
  }

  /** Makes the table usable. Call it after the items of a checkpoint have been restored. */
  attach(): void {
    const pages = this.restored.sort((a, b) => a.first.firstRecord - b.first.firstRecord);
    const last = pages.pop();
    if (last === undefined) return;
    this.closed = pages;
    this.open = pageOf(decodeGroups(last.encoded))!;
    this.restored = [];
  }

  owns(id: string): boolean {
    return id === HASH_ID || id.startsWith(PAGE_ID);
  }

  takeChanged(): string[] {
    const ids = Array.from(this.changed, (firstRecord) => PAGE_ID + firstRecord);
    this.changed.clear();
    return ids.length === 0 ? [] : [...ids, HASH_ID];
  }

  save(id: string): Item | undefined {
    if (id === HASH_ID) return lastingItem(this.rollingHash, new Uint8Array(0));
    const firstRecord = Number(id.slice(PAGE_ID.length));
    const pageNumber = countWhile(this.closed, ({ first }) => first.firstRecord < firstRecord);
    if (this.firstOf(pageNumber)?.firstRecord !== firstRecord) return undefined;
    return lastingItem(0, this.closed[pageNumber]?.encoded ?? this.open.encode());
  }

  restore(id: string, { number, content }: Item): void {
    if (id === HASH_ID) {
      this.rollingHash = number;
    } else {
      const groups = decodeGroups(content);
      this.restored.push({ first: groups[0]!, groupCount: groups.length, encoded: content });
    }
  }

  private replace(pageNumber: number, count: number, pages: readonly ClosedPage[]): number {
    const removed = this.closed.splice(pageNumber, count, ...pages);
    for (const { first } of [...removed, ...pages]) this.changed.add(first.firstRecord);
    return pageNumber + pages.length;
  }
}

function closedPageOf(page: PageBuilder): ClosedPage {
  return { first: page.groups[0]!, groupCount: page.groups.length, encoded: page.encode() };
}

/** Counts the leading items for which a condition holds, by binary search. It must hold for no later item. */
function countWhile<T>(items: readonly T[], holds: (item: T) => boolean): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(items[middle]!)) low = middle + 1;
    else high = middle;
  }
  return low;
}
