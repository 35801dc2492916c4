import {
  closeSync,
  existsSync,
  fstatSync,
  ftruncateSync,
  openSync,
  readFileSync,
  readSync,
  writeSync,
} from "node:fs";

/*
 * What power.c notes of a file: struct header, and then a struct change for each change, with what was there before it.
 */
const WORD_BYTES = 8;
const HEADER_WORDS = 3;
const CHANGE_WORDS = 6;
const WRITTEN_AND_SYNCED = 1;
const CUT = 2;
/** A disk writes so much as a whole or not at all. */
const SECTOR_BYTES = 512;

interface Change {
  readonly kind: number;
  readonly at: number;
  readonly length: number;
  readonly oldSize: number;
  /** From `at` on. */
  readonly old: Buffer;
}

/**
 * Takes back what was written to a file since its last sync, but for the sectors that have arrived all the same.
 *
 * @param path  of the file
 * @param notes  of power.c; none: nothing was written to it
 * @param arrives  asked for each sector
 */
export function loseContent(path: string, notes: string, arrives: () => boolean): void {
  const changes = existsSync(notes) ? unsyncedChanges(readFileSync(notes)) : [];
  if (changes.length === 0) return;
  const file = openSync(path, "r+");
  try {
    const written = changes.toReversed().map((change) => takeBack(file, change));
    for (const change of changes) {
      const bytes = written.pop()!;
      if (change.kind !== CUT)
        restore(file, change.at, bytes, change.kind === WRITTEN_AND_SYNCED ? () => true : arrives);
      else if (arrives()) ftruncateSync(file, change.at);
    }
  } finally {
    closeSync(file);
  }
}

/** Oldest first. */
function unsyncedChanges(notes: Buffer): Change[] {
  if (notes.length === 0) return [];
  const word = (at: number, index: number): number => Number(notes.readBigUInt64LE(at + index * WORD_BYTES));
  const synced = notes.readBigUInt64LE(0);
  const end = word(0, 2);
  const changes: Change[] = [];
  for (let at = HEADER_WORDS * WORD_BYTES; at < end;) {
    const oldAt = at + CHANGE_WORDS * WORD_BYTES;
    const old = notes.subarray(oldAt, oldAt + word(at, 5));
    if (notes.readBigUInt64LE(at) > synced)
      changes.push({ kind: word(at, 1), at: word(at, 2), length: word(at, 3), oldSize: word(at, 4), old });
    at = oldAt + old.length;
  }
  return changes;
}

/** Changes a file back to what it was before its last change. @returns what that had written */
function takeBack(file: number, { at, length, oldSize, old }: Change): Buffer {
  const written = read(file, at, length);
  if (old.length > 0) writeSync(file, old, 0, old.length, at);
  ftruncateSync(file, oldSize);
  return written;
}

/** Writes again what has arrived of `bytes`. */
function restore(file: number, at: number, bytes: Buffer, arrives: () => boolean): void {
  const result = Buffer.alloc(bytes.length);
  read(file, at, bytes.length).copy(result);
  let end = 0;
  for (let from = 0; from < bytes.length;) {
    const to = Math.min(bytes.length, from + SECTOR_BYTES - ((at + from) % SECTOR_BYTES));
    if (arrives()) {
      bytes.copy(result, from, from, to);
      end = to;
    }
    from = to;
  }
  if (end > 0) writeSync(file, result, 0, end, at);
}

/** As much as there is. */
function read(file: number, at: number, length: number): Buffer {
  const bytes = Buffer.alloc(Math.max(0, Math.min(length, fstatSync(file).size - at)));
  readSync(file, bytes, 0, bytes.length, at);
  return bytes;
}
