/** Reads and writes the marks of one directory, so that a change can edit them name by name (ADR 67). */
import { isUtf8 } from "node:buffer";
import { isForbidden } from "../client/calls/try-failure.ts";
import type { KvEntry } from "../client/keys/entries.ts";
import type { KvClient } from "../client/kv-client.ts";
import { DocumentError } from "../document/document-error.ts";
import {
  directoryOfMarksKey,
  isMarksKey,
  MARKS_NAME,
  type Marks,
  marksKeys,
  nextMarksKey,
  parseMarks,
} from "../document/marks.ts";
import { KV_KEY_MAX } from "../gen/kv.ts";
import type { Step } from "./steps.ts";

/** The number of directories whose marks are read at a time. */
export const CONCURRENT_DIRECTORIES = 64;

export interface Directory {
  readonly path: string;
  readonly marks: Marks;
  /** The keys that hold the marks. */
  readonly stored: Map<string, KvEntry>;
}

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

/** Leaves out marks that are invalid, or that the user may not read. */
export async function readDirectory(
  kv: Pick<KvClient, "entry">,
  path: string,
  revision: number,
): Promise<Directory> {
  const directory: Directory = { path, marks: new Map(), stored: new Map() };
  // Revision 0 is the empty store. A read at that revision would return the latest keys.
  if (revision === 0) return directory;
  try {
    for (let key = path + MARKS_NAME; Buffer.byteLength(key) <= KV_KEY_MAX; key = nextMarksKey(key)) {
      const entry = await kv.entry(key, { values: true, revision });
      if (entry === undefined) break;
      directory.stored.set(key, entry);
      parseMarks(key, entry.value.toString(), directory.marks);
    }
  } catch (error) {
    if (!isForbidden(error) && !(error instanceof DocumentError)) throw error;
  }
  return directory;
}

/** Returns the writes that store a directory's edited marks. */
export function stepsToStore({ path, marks, stored }: Directory): Step[] {
  const wanted = marksKeys(path, marks);
  return [...new Set([...wanted.keys(), ...stored.keys()])]
    .filter((key) => wanted.get(key) !== stored.get(key)?.value.toString())
    .map((key) => ({
      key: Buffer.from(key),
      value: wanted.has(key) ? Buffer.from(wanted.get(key)!) : undefined,
      modRevision: stored.get(key)?.modRevision ?? 0,
    }));
}
