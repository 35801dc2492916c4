import type { ResourceUse } from "../../protocol/resources.ts";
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

/** A buffer of archived sessions, in the order of their last use. `LastUse` describes the newest of them. */
interface Page extends LastUse {
  readonly number: number;
  /** A page from a checkpoint has only its used bytes, until a session is added to it. */
  bytes: Uint8Array;
  usedBytes: number;
  lastUsedMs: number;
  lastUsedIndex: number;
}

export interface ArchiveLimits {
  /** The number of pages at which the archive is full. The oldest page is then dropped once it is old enough. */
  readonly pages: number;
  readonly pageBytes: number;
}

const ID_BYTES = 8;
const LENGTH_BYTES = 2;
const SEQUENCE_BYTES = 8;
/** The share of the pages that the leader keeps for the sessions of deletes and locks. It holds about 180,000. */
const RESERVED_SHARE = 1 / 64;
const TWO_16 = 0x1_0000;
const TWO_32 = 0x1_0000_0000;

/**
 * A compact table of the sessions that have been idle longest, at about 30 bytes each. An entry in a page has:
 *
 * - the session id, 8 bytes
 * - the unpacked length of the rest, 2 bytes
 * - the sequence (an unsigned hyper) and the saved result of the last write, packed by `zero-packing.ts`
 *
 * Entries are only appended, and pages are dropped whole, oldest first. If a session is used again, its old entry stays
 * in the page but is no longer referenced. A newer entry is never dropped before an older one, so reading a
 * checkpoint's pages in order rebuilds the same state.
 */
export class SessionArchive implements IdsByRef<string> {
  private readonly limits: ArchiveLimits;
  /** The pages, oldest first. Their numbers are consecutive. */
  private readonly pages: Page[] = [];
  private nextNumber = 1;
  private readonly refs = new RefTable<string>(this);
  private changed = new Set<number>();

  constructor(limits: ArchiveLimits) {
    this.limits = limits;
  }

  /** The number of sessions in the archive. */
  get size(): number {
    return this.refs.size;
  }

  /** The memory of the pages, in bytes. */
  get use(): ResourceUse {
    const { pages, pageBytes } = this.limits;
    return { used: this.pages.length * pageBytes, limit: pages * pageBytes };
  }

  /** The memory that is budgeted for the archive: the pages, their copy in a snapshot or backup, and their index. */
  get budgetBytes(): number {
    const { pages, refs, limits } = this;
    return pages.length === 0 ? 0 : 2 * pages.length * limits.pageBytes + refs.sizeBytes;
  }

  /** Whether the sessions that were used after a time fill all pages but those for deletes and locks. */
  isNearlyFullSince(timeMs: number): boolean {
    const { pages, limits } = this;
    const first = pages.length - Math.ceil((1 - RESERVED_SHARE) * limits.pages);
    return first >= 0 && pages[first]!.lastUsedMs > timeMs;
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

  /** Removes a session from the archive's index, because it has become active again. */
  forget(id: string): void {
    if (this.refs.size > 0) this.refs.delete(id, hashOf(id));
  }

  /**
   * Archives a session, which must have been used more recently than all archived sessions.
   * @throws RangeError if its saved result does not fit in a page (see `Write.remembered`)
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

  /** Returns the numbers of the pages that were changed or dropped since the last call. */
  takeChanged(): Iterable<number> {
    const taken = this.changed;
    this.changed = new Set();
    return taken;
  }

  page(number: number): Item | undefined {
    const page = this.pages[number - (this.pages[0]?.number ?? 0)];
    if (page === undefined) return undefined;
    const { bytes, usedBytes, lastUsedMs, lastUsedIndex } = page;
    // Round the content's length up to a multiple of four bytes, as XDR requires.
    return { number, lastUsedMs, lastUsedIndex, content: bytes.subarray(0, Math.ceil(usedBytes / 4) * 4) };
  }

  /** Loads a page from a checkpoint. Pages must be loaded in ascending order. The content is not copied. */
  restore({ number, content: bytes, lastUsedMs, lastUsedIndex }: Item): void {
    const page: Page = { number, bytes, usedBytes: usedBytesOf(bytes), lastUsedMs, lastUsedIndex };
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
    if (newest !== undefined && newest.bytes.length < this.limits.pageBytes) {
      const whole = new Uint8Array(this.limits.pageBytes);
      whole.set(newest.bytes);
      newest.bytes = whole;
    }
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

/** Returns the length of a saved page without its XDR padding, which is shorter than any entry. */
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

/** Encodes an entry's location in 32 bits: the low 16 bits of the page number, and the offset in the page. */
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
