/** Reads the types of single keys, for views that show values one at a time. */
import { isUtf8 } from "node:buffer";
import { type DocumentValue, kindOf, pathOf } from "../../document/document.ts";
import { nameOfEntry } from "../../document/marks.ts";
import { haveSameEffect } from "../../formats/config/config-marks.ts";
import { KV_MAY_READ, KV_OPS_MAX } from "../../gen/kv.ts";
import { spanAround } from "../base/key-prefix.ts";
import { mapAhead } from "../base/streams.ts";
import type { StoreReader } from "../reading/store-reader.ts";
import { directoriesOf, markedDirectoryOf, StoredMarks } from "./stored-marks.ts";

const CONCURRENT_READS = 16;

/** Returns the marks of a key's directory and of those above it. */
export function marksAbove(reader: StoreReader, key: Buffer, revision: number): Promise<StoredMarks> {
  return new StoredMarks(reader, revision).read(isUtf8(key) ? directoriesOf(key.toString()) : []);
}

/** Returns undefined if a document cannot hold the value. */
export function typeOfValue(
  marks: StoredMarks,
  key: Buffer,
  value: Buffer,
): DocumentValue["kind"] | undefined {
  if (!isUtf8(key) || !isUtf8(value)) return undefined;
  const byDirectory = {
    get: (directory: string) => (marks.parts.has(directory) ? marks.marksOf(directory) : undefined),
  };
  const { directory, name } = pathOf(key.toString(), 0, byDirectory).at(-1)!;
  return kindOf(value.toString(), marks.markOf(directory, name));
}

/** Returns the readable keys whose meaning a revision has changed by writing some keys of marks, up to the size of a transaction. */
export async function keysRetypedAt(
  reader: StoreReader,
  revision: number,
  marksKeys: readonly Buffer[],
): Promise<Buffer[]> {
  const directories = [...new Set(marksKeys.flatMap((key) => markedDirectoryOf(key) ?? []))];
  const before = await new StoredMarks(reader, revision - 1).read(directories);
  const after = await new StoredMarks(reader, revision).read(directories);
  const edits = before
    .differencesTo(after)
    .filter(([directory, name]) => name === nameOfEntry(name) && directory + name !== "")
    .slice(0, KV_OPS_MAX);
  const retyped = mapAhead(edits.values(), CONCURRENT_READS, async ([directory, name]) => {
    const key = Buffer.from(directory + name);
    if (!(await reader.may(KV_MAY_READ, spanAround([key])))) return [];
    const text = (await reader.kv.entry(key, { revision, values: true }))?.value.toString();
    const marks = [before.markOf(directory, name), after.markOf(directory, name)] as const;
    return text === undefined || haveSameEffect(name, ...marks, text) ? [] : [key];
  });
  return (await Array.fromAsync(retyped)).flat().sort(Buffer.compare);
}
