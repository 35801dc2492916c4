/** Keeps the marks right when keys are copied, so that the values of a document keep their types (ADR 67). */
import { isUtf8 } from "node:buffer";
import type { KvEntry } from "../client/keys/entries.ts";
import type { KvClient } from "../client/kv-client.ts";
import { directoryOfMarksKey, isMarksKey, type Marks, marksKeys } from "../document/marks.ts";
import type { Plan } from "./plan.ts";
import { type Directory, directoriesOf, levelOf, readDirectory, stepsToStore } from "./stored-marks.ts";

/** Where the mark of a key is, or would be. */
interface Place {
  readonly directory: Directory;
  readonly name: string;
  readonly mark: string | undefined;
}

/** Adds the changes of marks to a plan that fits in one transaction. */
export async function planMark(
  kv: KvClient,
  plan: Plan,
  source: KvEntry,
  targetKey: Buffer,
  isMove: boolean,
): Promise<void> {
  if ([source.key, targetKey].some((key) => !isUtf8(key) || isMarksKey(key))) return;
  const from = source.key.toString();
  const to = targetKey.toString();
  const paths = new Set([from, to].flatMap(directoriesOf));
  const directories = await Promise.all(Array.from(paths, (path) => readDirectory(kv, path, plan.revision)));
  const byPath = new Map(directories.map((directory) => [directory.path, directory]));

  const origin = markedPlace(from, byPath);
  // A key that is renamed within its level stays in its map, even if its name contains a slash.
  const isSibling = levelOf(from) === levelOf(to);
  const home = isSibling && origin !== undefined ? origin.directory : byPath.get(levelOf(to))!;
  const target = markedPlace(to, byPath) ?? {
    directory: home,
    name: to.slice(home.path.length),
    mark: undefined,
  };
  const mark = markOfTarget(origin, target, source.value, isSibling);

  const changed = new Set<Directory>();
  if (mark !== target.mark) {
    if (mark === undefined) target.directory.marks.delete(target.name);
    else target.directory.marks.set(target.name, mark);
    changed.add(target.directory);
  }
  // The keys below a name with a slash need its mark too.
  if (isMove && origin !== undefined && !origin.name.includes("/")) {
    origin.directory.marks.delete(origin.name);
    changed.add(origin.directory);
  }
  for (const directory of changed) planDirectory(plan, directory);
}

/**
 * Returns the value for a key of marks that is copied with its directory. It keeps the target's marks for the names that
 * the source does not have. Marks that need several keys are copied as they are.
 */
export async function mergedMarks(
  kv: KvClient,
  { revision }: Plan,
  source: KvEntry,
  targetKey: Buffer,
): Promise<KvEntry["value"]> {
  const [from, to] = await Promise.all([
    readDirectory(kv, directoryOfMarksKey(source.key.toString())!, revision),
    readDirectory(kv, directoryOfMarksKey(targetKey.toString())!, revision),
  ]);
  if (from.stored.size !== 1 || to.stored.size !== 1) return source.value;
  const merged: Marks = new Map(from.marks);
  for (const [name, mark] of to.marks)
    if (!merged.has(name) && (await kv.entry(from.path + name, { revision })) === undefined)
      merged.set(name, mark);
  const [value, ...further] = marksKeys(to.path, merged).values();
  return merged.size === from.marks.size || further.length > 0 ? source.value : Buffer.from(value!);
}

function markOfTarget(
  origin: Place | undefined,
  target: Place,
  value: Buffer,
  isSibling: boolean,
): string | undefined {
  const mark = origin?.mark;
  if (target.mark === "variable") return "variable";
  if (mark === "variable" && (isSibling || origin?.name === target.name)) return mark;
  if (mark === "string" || mark === "unquoted" || (mark === "null" && value.length === 0)) return mark;
  return target.name.includes("/") ? "name" : undefined;
}

function markedPlace(key: string, byPath: ReadonlyMap<string, Directory>): Place | undefined {
  return directoriesOf(key)
    .map((path) => {
      const directory = byPath.get(path)!;
      const name = key.slice(path.length);
      return { directory, name, mark: directory.marks.get(name) };
    })
    .find(({ mark }) => mark !== undefined);
}

/** Adds the writes of a directory's edited marks to a plan, which then depends on all keys of these marks. */
export function planDirectory(plan: Plan, directory: Directory): void {
  for (const { key, modRevision } of directory.stored.values()) plan.conditions.push({ key, modRevision });
  for (const step of stepsToStore(directory)) plan.add(step);
}
