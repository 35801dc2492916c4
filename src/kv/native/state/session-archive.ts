import { type IdsByRef, REF_MIN, RefTable } from "../store/index/ref-table.ts";
import type { Item } from "./section.ts";
import { pack, packedBytesMax, packedEnd, unpack } from "./zero-packing.ts";

/** What is remembered of the last write of a session: its sequence, and the bytes of its result. */
export interface ArchivedWrite {
  readonly sequence: number;
  readonly last: Uint8Array;
}

/** When a session was used last. */
export interface LastUse {
  readonly lastUsedMs: number;
  readonly lastUsedIndex: number;
}

/** Some sessions, in the order of their last use. Its times are those of the last one. */
interface Page extends LastUse {
  readonly number: number;
  readonly bytes: Uint8Array;
  usedBytes: number;
  lastUsedMs: number;
  lastUsedIndex: number;
}

export interface ArchiveLimits {
  /** When there are this many pages, the oldest one goes as soon as it may. */
  readonly pages: number;
  readonly pageBytes: number;
}

const ID_BYTES = 8;
const LENGTH_BYTES = 2;
const SEQUENCE_BYTES = 8;
const TWO_16 = 0x1_0000;
const TWO_32 = 0x1_0000_0000;

/**
 * Sessions that were idle for longest, with some thirty bytes for each. In a page an entry is
 *
 * the id, 8 bytes the length of what follows before it was packed, 2 bytes packed (`zero-packing.ts`): the
 * sequence, an unsigned hyper, and the bytes by which the last write is remembered
 *
 * Entries are only added, and pages go as a whole, the oldest first. An entry whose session was used again
 * since stays where it is, and means nothing: that session has a later ref. Since no later ref goes
 * before an earlier one, reading the pages of a checkpoint in order rebuilds the same state.
 */
export class SessionArchive implements IdsByRef<string> {
  private readonly limits: ArchiveLimits;
  /** The oldest one first; their numbers are consecutive. */
  private readonly pages: Page[] = [];
  private nextNumber = 1;
  private readonly refs = new RefTable<string>(this);
  private changed = new Set<number>();

  constructor(limits: ArchiveLimits) {
    this.limits = limits;
  }

  /** Sessions that are found here. */
  get size(): number {
    return this.refs.size;
  }

  get isFull(): boolean {
    return this.pages.length >= this.limits.pages;
  }

  /** When the last session of the oldest page was used; infinite when there is none. */
  get oldestMs(): number {
    return this.pages[0]?.lastUsedMs ?? Number.POSITIVE_INFINITY;
  }

  find(id: string): ArchivedWrite | undefined {
    if (this.refs.size === 0) return undefined;
    const ref = this.refs.find(id, hashOf(id));
    if (ref === 0) return undefined;
    const { bytes } = this.pageAt(ref);
    const at = offsetIn(ref) + ID_BYTES;
    const write = unpack(bytes, at + LENGTH_BYTES, lengthAt(bytes, at));
    const view = new DataView(write.buffer);
    const sequence = view.getUint32(0) * TWO_32 + view.getUint32(4);
    return { sequence, last: write.subarray(SEQUENCE_BYTES) };
  }

  /** The session was used again, and is elsewhere now. */
  forget(id: string): void {
    if (this.refs.size > 0) this.refs.delete(id, hashOf(id));
  }

  /**
   * Takes in a session that was used later than all that are here.
   * @throws RangeError when a page has no room for what is remembered of it, see `Write.remembered`
   */
  add(id: string, { sequence, last }: ArchivedWrite, { lastUsedMs, lastUsedIndex }: LastUse): void {
    const write = new Uint8Array(SEQUENCE_BYTES + last.length);
    const view = new DataView(write.buffer);
    view.setUint32(0, Math.floor(sequence / TWO_32));
    view.setUint32(4, sequence >>> 0);
    write.set(last, SEQUENCE_BYTES);
    const room = ID_BYTES + LENGTH_BYTES + packedBytesMax(write.length);
    if (room > this.limits.pageBytes) throw new RangeError(`a session has a result of ${last.length} bytes`);
    const page = this.pageFor(room);
    const { bytes, usedBytes: at } = page;
    for (let byte = 0; byte < ID_BYTES; byte++) bytes[at + byte] = id.charCodeAt(byte);
    bytes[at + ID_BYTES] = write.length >>> 8;
    bytes[at + ID_BYTES + 1] = write.length;
    page.usedBytes = pack(write, bytes, at + ID_BYTES + LENGTH_BYTES);
    page.lastUsedMs = lastUsedMs;
    page.lastUsedIndex = lastUsedIndex;
    this.refs.set(id, hashOf(id), refOf(page, at));
    this.changed.add(page.number);
  }

  /** Forgets the sessions of the oldest page. */
  dropOldest(): void {
    const page = this.pages[0]!;
    for (const at of entriesOf(page.bytes, page.usedBytes)) {
      const id = idAt(page.bytes, at);
      const hash = hashOf(id);
      if (this.refs.find(id, hash) === refOf(page, at)) this.refs.delete(id, hash);
    }
    this.pages.shift();
    this.changed.add(page.number);
  }

  /**
   * The numbers of the pages that changed since the last call; one that `page` does not find any more is
   * gone.
   */
  takeChanged(): Iterable<number> {
    const taken = this.changed;
    this.changed = new Set();
    return taken;
  }

  page(number: number): Item | undefined {
    const page = this.pages[number - (this.pages[0]?.number ?? 0)];
    if (page === undefined) return undefined;
    const { bytes, usedBytes, lastUsedMs, lastUsedIndex } = page;
    // XDR pads to multiples of four bytes.
    return { number, lastUsedMs, lastUsedIndex, content: bytes.subarray(0, Math.ceil(usedBytes / 4) * 4) };
  }

  /** Loads a page from a checkpoint, the one after those that are here. */
  restore({ number, content, lastUsedMs, lastUsedIndex }: Item): void {
    const bytes = new Uint8Array(Math.max(this.limits.pageBytes, content.length));
    bytes.set(content);
    const page: Page = { number, bytes, usedBytes: usedBytesOf(content), lastUsedMs, lastUsedIndex };
    this.pages.push(page);
    this.nextNumber = number + 1;
    for (const at of entriesOf(bytes, page.usedBytes)) {
      const id = idAt(bytes, at);
      this.refs.set(id, hashOf(id), refOf(page, at));
    }
  }

  hashAt(ref: number): number {
    return hashOf(idAt(this.pageAt(ref).bytes, offsetIn(ref)));
  }

  isAt(ref: number, id: string): boolean {
    const { bytes } = this.pageAt(ref);
    const at = offsetIn(ref);
    for (let byte = 0; byte < ID_BYTES; byte++) if (bytes[at + byte] !== id.charCodeAt(byte)) return false;
    return true;
  }

  private pageAt(ref: number): Page {
    return this.pages[(Math.floor(ref / TWO_16) - this.pages[0]!.number) & (TWO_16 - 1)]!;
  }

  private pageFor(roomBytes: number): Page {
    const newest = this.pages[this.pages.length - 1];
    if (newest !== undefined && newest.usedBytes + roomBytes <= newest.bytes.length) return newest;
    const bytes = new Uint8Array(this.limits.pageBytes);
    const page: Page = { number: this.nextNumber++, bytes, usedBytes: 0, lastUsedMs: 0, lastUsedIndex: 0 };
    this.pages.push(page);
    return page;
  }
}

/** Where the entries of a page begin. */
function* entriesOf(bytes: Uint8Array, usedBytes: number): Generator<number> {
  for (let at = 0; at < usedBytes; at = endOf(bytes, at)) yield at;
}

/** The offset just past the entry at `at`. */
function endOf(bytes: Uint8Array, at: number): number {
  const lengthFrom = at + ID_BYTES;
  return packedEnd(bytes, lengthFrom + LENGTH_BYTES, lengthAt(bytes, lengthFrom));
}

/** Without the padding, which is shorter than any entry. */
function usedBytesOf(content: Uint8Array): number {
  let used = 0;
  while (used + ID_BYTES <= content.length) used = endOf(content, used);
  return used;
}

function lengthAt(bytes: Uint8Array, at: number): number {
  return bytes[at]! * 256 + bytes[at + 1]!;
}

function idAt(bytes: Uint8Array, at: number): string {
  return Buffer.prototype.latin1Slice.call(bytes, at, at + ID_BYTES);
}

/** In 32 bits: the lower half of the page's number, and where in the page it begins. */
function refOf({ number }: Page, at: number): number {
  return (number % TWO_16) * TWO_16 + at + REF_MIN;
}

function offsetIn(ref: number): number {
  return (ref % TWO_16) - REF_MIN;
}

function hashOf(id: string): number {
  let hash = 0;
  for (let at = 0; at < ID_BYTES; at++) hash = Math.imul(hash ^ id.charCodeAt(at), 0x0100_0193);
  hash = Math.imul(hash ^ (hash >>> 15), 0x85eb_ca6b);
  return (hash ^ (hash >>> 13)) >>> 0;
}
