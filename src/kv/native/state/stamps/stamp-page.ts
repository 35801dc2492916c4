import { decodeXdr, encodeXdr } from "../../../../xdr/index.ts";
import { AS_VIEWS } from "../../../../xdr/reader.ts";
import { STORE_STAMP_GROUPS_MAX, storeStampPageCodec } from "../../../gen/store.ts";

export const UNKNOWN_AUTHOR = 0;
export const EXPIRY = 1;
/** The number that stands for the first user of a page. */
const FIRST_USER = 2;

/** The author of a change. A string is the name of a user. */
export type Author = string | typeof UNKNOWN_AUTHOR | typeof EXPIRY;

/** Consecutive records with the same time and author. The group lasts until the next group begins. */
export interface StampGroup {
  readonly firstRecord: number;
  readonly timeMs: number;
  readonly author: Author;
}

/** The limit for a page's user names, which leaves room for the groups in a checkpoint item of 64 KiB. */
const USER_BYTES_MAX = 32 << 10;
/** The most that XDR adds to a string: its length, and padding. */
const STRING_OVERHEAD_BYTES = 7;

/** Collects the groups of one page (`store_stamp_page` in `idl/store.x`). */
export class PageBuilder {
  readonly groups: StampGroup[] = [];
  private readonly userNumbers = new Map<string, number>();
  private userBytes = 0;

  /** Appends a group. Returns false, and changes nothing, if the page is full. */
  add(group: StampGroup): boolean {
    const { author } = group;
    if (this.groups.length === STORE_STAMP_GROUPS_MAX) return false;
    if (typeof author === "string" && !this.userNumbers.has(author)) {
      const userBytes = this.userBytes + Buffer.byteLength(author) + STRING_OVERHEAD_BYTES;
      if (userBytes > USER_BYTES_MAX) return false;
      this.userBytes = userBytes;
      this.userNumbers.set(author, FIRST_USER + this.userNumbers.size);
    }
    this.groups.push(group);
    return true;
  }

  encode(): Uint8Array {
    const bytes: number[] = [];
    let previous: Omit<StampGroup, "author"> = { firstRecord: 0, timeMs: 0 };
    for (const group of this.groups) {
      const stepMs = group.timeMs - previous.timeMs;
      writeNumber(bytes, group.firstRecord - previous.firstRecord);
      writeNumber(bytes, stepMs < 0 ? -1 - 2 * stepMs : 2 * stepMs);
      writeNumber(
        bytes,
        typeof group.author === "string" ? this.userNumbers.get(group.author)! : group.author,
      );
      previous = group;
    }
    const page = { users: [...this.userNumbers.keys()], groups: Uint8Array.from(bytes) };
    // Copy the result, so that a page that stays in memory does not keep a larger buffer alive.
    return new Uint8Array(encodeXdr(storeStampPageCodec, page));
  }
}

/** Returns a page with these groups, or undefined if they do not fit. */
export function pageOf(groups: readonly StampGroup[]): PageBuilder | undefined {
  const page = new PageBuilder();
  return groups.every((group) => page.add(group)) ? page : undefined;
}

export function decodeGroups(encoded: Uint8Array): StampGroup[] {
  const { users, groups: bytes } = decodeXdr(storeStampPageCodec, encoded, AS_VIEWS);
  let at = 0;
  const readNumber = (): number => {
    let number = 0;
    for (let unit = 1; ; unit *= 0x80) {
      const byte = bytes[at++]!;
      number += (byte & 0x7f) * unit;
      if ((byte & 0x80) === 0) return number;
    }
  };
  const groups: StampGroup[] = [];
  let firstRecord = 0;
  let timeMs = 0;
  while (at < bytes.length) {
    firstRecord += readNumber();
    const step = readNumber();
    timeMs += step % 2 === 0 ? step / 2 : -(step + 1) / 2;
    const number = readNumber();
    const author = number < FIRST_USER ? (number as Author) : users[number - FIRST_USER]!;
    groups.push({ firstRecord, timeMs, author });
  }
  return groups;
}

/** Appends a number in unsigned LEB128. It uses division, because bit operators would cut the number to 32 bits. */
function writeNumber(bytes: number[], number: number): void {
  let rest = number;
  while (rest >= 0x80) {
    bytes.push((rest % 0x80) | 0x80);
    rest = Math.floor(rest / 0x80);
  }
  bytes.push(rest);
}
