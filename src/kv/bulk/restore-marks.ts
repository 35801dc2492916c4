/** Restores the marks of some keys of a directory, so that their old values get their old types back (ADR 67). */
import type { KvClient } from "../client/kv-client.ts";
import type { Step } from "./steps.ts";
import { readDirectory, stepsToStore } from "./stored-marks.ts";

export interface MarksRestore {
  /** The revision whose marks come back. */
  readonly past: number;
  /** The last revision whose changes are reversed. */
  readonly last: number;
  /** The revision against which the writes are planned. */
  readonly current: number;
  /** The first key that can be selected. */
  readonly start: string;
  isSelected(key: Buffer): boolean;
}

/** Returns the writes that restore the marks of the selected keys, and keep those of the others. */
export async function restoreMarks(
  kv: Pick<KvClient, "entry">,
  path: string,
  { past, last, current, start, isSelected }: MarksRestore,
): Promise<Step[]> {
  const [before, after, directory] = await Promise.all([
    readDirectory(kv, path, past),
    readDirectory(kv, path, last),
    readDirectory(kv, path, current),
  ]);
  let isEdited = false;
  for (const name of new Set([...before.marks.keys(), ...after.marks.keys()])) {
    const mark = before.marks.get(name);
    if (mark === after.marks.get(name) || mark === directory.marks.get(name)) continue;
    // The keys below a name with a slash need its mark too.
    const isNeededBelow = mark !== undefined && start.startsWith(`${path}${name}/`);
    if (!isNeededBelow && !isSelected(Buffer.from(path + name))) continue;
    if (mark === undefined) directory.marks.delete(name);
    else directory.marks.set(name, mark);
    isEdited = true;
  }
  return isEdited ? stepsToStore(directory) : [];
}
