/** Reads the keys that hold marks, and works out their values after an edit. */
import { isUtf8 } from "node:buffer";
import type { KvEntry } from "../../client/keys/entries.ts";
import { DocumentError } from "../../document/document-error.ts";
import {
  directoryOfMarksKey,
  isMarksKey,
  MARKS_BYTES_MAX,
  MARKS_NAME,
  type Marks,
  marksKeys,
  nextMarksKey,
  parseMarks,
} from "../../document/marks.ts";
import { KV_KEY_MAX, KV_MAY_READ, KV_OPS_MAX } from "../../gen/kv.ts";
import type { KeySpan } from "../../protocol/arguments.ts";
import type { Write } from "../base/steps.ts";
import { ignoreUnreadable, type StoreReader } from "../reading/store-reader.ts";

/** One of the keys that hold a directory's marks. */
export interface Part {
  readonly key: string;
  readonly text: string;
  readonly modRevision: number;
  /** Undefined if the text is invalid. */
  readonly marks: Marks | undefined;
}

/** A read of a key range is worth its values if it covers this many directories. */
const RANGE_DIRECTORIES_MIN = 32;

/** Returns the directory whose marks a key holds, or undefined for any other key. */
export function markedDirectoryOf(key: Buffer): string | undefined {
  return isMarksKey(key) && isUtf8(key) ? directoryOfMarksKey(key.toString()) : undefined;
}

export function levelOf(key: string): string {
  return key.slice(0, key.lastIndexOf("/") + 1);
}

/** Returns the directories that can have a mark for a key, from the top down. */
export function directoriesOf(key: string): string[] {
  return ["", ...key.matchAll(/\//g).map(({ index }) => key.slice(0, index + 1))];
}

/** Returns the marks in the value of a key, or undefined if they are invalid. */
export function marksIn(value: Buffer | string): Marks | undefined {
  const marks: Marks = new Map();
  try {
    parseMarks(MARKS_NAME, value.toString(), marks);
    return marks;
  } catch (error) {
    if (error instanceof DocumentError) return undefined;
    throw error;
  }
}

/** Whether the user has a permission for the keys of a directory's marks, and the directory's name leaves room for them. */
export async function mayUseMarks(reader: StoreReader, directory: string, right: number): Promise<boolean> {
  const span = spanOf(directory);
  return span.end.length <= KV_KEY_MAX && reader.may(right, span);
}

function spanOf(directory: string): KeySpan {
  return { start: Buffer.from(directory + MARKS_NAME), end: Buffer.from(`${directory}${MARKS_NAME}/`) };
}

/** The marks of some directories. A directory whose marks the user may not read has none. */
export class StoredMarks {
  /** The parts of each directory that has any, in the order of their numbers. */
  readonly parts: Map<string, Part[]> = new Map();
  private readonly reader: StoreReader;
  private readonly revision: number | undefined;

  /** @param revision  undefined for the latest marks. Revision 0 is the empty store. */
  constructor(reader: StoreReader, revision: number | undefined) {
    this.reader = reader;
    this.revision = revision;
  }

  markOf(directory: string, name: string): string | undefined {
    const part = this.parts.get(directory)?.find(({ marks }) => marks?.has(name));
    return part?.marks?.get(name);
  }

  marksOf(directory: string): Marks {
    return new Map(this.parts.get(directory)?.flatMap(({ marks }) => [...(marks ?? [])]));
  }

  /** Returns the entries that have another mark in `other`. */
  differencesTo(other: StoredMarks): [directory: string, name: string][] {
    return [...new Set([...this.parts.keys(), ...other.parts.keys()])].flatMap((directory) => {
      const ours = this.marksOf(directory);
      const theirs = other.marksOf(directory);
      const names = [...new Set([...ours.keys(), ...theirs.keys()])];
      return names
        .filter((name) => ours.get(name) !== theirs.get(name))
        .map((name): [string, string] => [directory, name]);
    });
  }

  async read(directories: readonly string[]): Promise<this> {
    if (this.revision === 0) return this;
    const readable: string[] = [];
    for (const directory of directories)
      if (await mayUseMarks(this.reader, directory, KV_MAY_READ)) readable.push(directory);
    // The marks of the directories above a prefix are far from those below it, so each depth is read by itself.
    const byDepth = Map.groupBy(readable, (directory) => directory.split("/").length);
    await Promise.all(byDepth.values().map((some) => this.readNeighbours(some)));
    return this;
  }

  /** Reads the latest marks of some directories, and returns whether any have changed. */
  async refresh(directories: readonly string[]): Promise<boolean> {
    const latest = await new StoredMarks(this.reader, undefined).read(directories);
    const versionIn = ({ parts }: StoredMarks): string =>
      directories.map((directory) => parts.get(directory)?.map(({ modRevision }) => modRevision)).join(";");
    const hasChanged = versionIn(latest) !== versionIn(this);
    for (const directory of directories) this.parts.set(directory, latest.parts.get(directory) ?? []);
    return hasChanged;
  }

  /** Records values of keys of marks. */
  update(writes: readonly Write[], modRevision: number): void {
    for (const { key: bytes, value } of writes) {
      const key = bytes.toString();
      const directory = directoryOfMarksKey(key)!;
      const parts = this.parts.get(directory)?.filter((part) => part.key !== key) ?? [];
      if (value !== undefined)
        parts.push({ key, text: value.toString(), modRevision, marks: marksIn(value) });
      parts.sort((a, b) => a.key.length - b.key.length || (a.key < b.key ? -1 : 1));
      this.parts.set(directory, parts);
    }
  }

  /**
   * Returns the value of each key of a directory's marks after some edits. New marks go into the last part, so that a
   * batch of a large directory does not write all parts again.
   */
  textsAfter(directory: string, edits: ReadonlyMap<string, string | undefined>): Map<string, string> {
    const parts = this.parts.get(directory) ?? [];
    const texts = new Map<string, string>();
    const names = [...edits.keys()];
    for (const { key, text, marks } of parts) {
      const isUnchanged = marks !== undefined && !names.some((name) => marks.has(name));
      const rest = isUnchanged ? undefined : [...(marks ?? [])].filter(([name]) => !edits.has(name));
      texts.set(key, rest === undefined ? text : JSON.stringify(Object.fromEntries(rest)));
    }
    const isSmall = texts.values().reduce((length, text) => length + text.length, 0) < MARKS_BYTES_MAX;
    const repacked = isSmall ? parts : parts.slice(-1);
    const tail: Marks = new Map(repacked.flatMap(({ key }) => [...marksIn(texts.get(key)!)!]));
    for (const { key } of repacked) texts.delete(key);
    for (const [name, mark] of edits) if (mark !== undefined) tail.set(name, mark);
    let key = isSmall ? directory + MARKS_NAME : repacked[0]!.key;
    for (const text of marksKeys(directory, tail).values()) {
      texts.set(key, text);
      key = nextMarksKey(key);
    }
    return texts;
  }

  /** Reads key ranges for as long as each covers many directories, and then the remaining directories all at once. */
  private async readNeighbours(directories: readonly string[]): Promise<void> {
    const { reader, revision = 0 } = this;
    const unread = directories.map((directory) => ({ directory, span: spanOf(directory) }));
    unread.sort((a, b) => Buffer.compare(a.span.start, b.span.start));
    for (let covered = unread.length; Math.min(covered, unread.length) >= RANGE_DIRECTORIES_MIN;) {
      const range = { start: unread[0]!.span.start, end: unread.at(-1)!.span.end };
      if (!(await reader.may(KV_MAY_READ, range))) break;
      const reading = reader.firstPage({ ...range, revision, values: true, limit: KV_OPS_MAX });
      const page = await reading.catch(ignoreUnreadable);
      if (page === undefined) break;
      const last = page.entries.at(-1)?.key ?? range.start;
      covered = page.more
        ? unread.findIndex(({ span }) => Buffer.compare(span.end, last) > 0)
        : unread.length;
      this.add(new Set(unread.splice(0, covered).map(({ directory }) => directory)), page.entries);
    }
    await Promise.all(
      unread.map(async ({ directory, span }) => {
        const reading = Array.fromAsync(reader.pages({ ...span, revision, values: true }));
        const entries = (await reading.catch(ignoreUnreadable))?.flatMap((page) => page.entries);
        this.add(new Set([directory]), entries ?? []);
      }),
    );
  }

  private add(directories: ReadonlySet<string>, entries: readonly KvEntry[]): void {
    for (const entry of entries) {
      const directory = markedDirectoryOf(entry.key);
      if (directory !== undefined && directories.has(directory)) this.update([entry], entry.modRevision);
    }
  }
}
