import { isUtf8 } from "node:buffer";
import type { KvEntry } from "../../client/keys/entries.ts";
import { kindOf, pathOf } from "../../document/document.ts";
import { DocumentError } from "../../document/document-error.ts";
import {
  directoryOfMarksKey,
  isMarksKey,
  MARKS_NAME,
  type Marks,
  marksKeys,
  nextMarksKey,
  parseMarks,
} from "../../document/marks.ts";
import { type MarkedPath, marksOf, needsMarks, stepsOf } from "../../formats/config/config-marks.ts";
import { dependsOnReader, isStringInOldYaml } from "../../formats/config/yaml-scalar.ts";
import { KV_KEY_MAX } from "../../gen/kv.ts";
import { startsWith } from "../key-prefix.ts";
import { BATCH_STEPS } from "../policy.ts";
import type { StoreReader } from "../store-reader.ts";
import type { Selection } from "./import-input.ts";

/** A key that holds marks, or that should. */
export interface MarksChange {
  readonly key: Buffer;
  /** Undefined if the key is no longer needed. */
  readonly value: Buffer | undefined;
  readonly current: KvEntry | undefined;
}

/**
 * Works out the marks that the store must have after the import of a configuration file (ADR 67). They come from the file for
 * the names that it writes, and from the store for the keys that stay. Keys in strings lack the prefix that the import adds.
 */
export class ImportMarks {
  /** The marks after the import, of the directories that it affects. `changes` sets them. */
  result: ReadonlyMap<string, Marks> = new Map();
  private readonly selection: Selection;
  private readonly deletesOthers: boolean;
  private readonly strippedLength: number;
  /** The path and value of each key to import. */
  private readonly paths = new Map<string, MarkedPath & { readonly value: Buffer }>();
  /** The other keys that the deletion has left in the store. */
  private readonly remaining: string[] = [];
  /** The keys that may hold marks to change. */
  private readonly candidates = new Set<string>();

  constructor(selection: Selection, deletesOthers: boolean) {
    this.selection = selection;
    this.deletesOthers = deletesOthers;
    this.strippedLength = selection.rename.from.toString().length;
  }

  /** Records a value that is imported. */
  add(pathInFile: MarkedPath, value: Buffer): void {
    const path = withoutStart(pathInFile, this.strippedLength);
    this.paths.set(path.names.join("/"), { ...path, value });
  }

  /** Takes over a key that the deletion has found, if it holds marks. Returns whether it does. */
  claims(key: Buffer): boolean {
    const rest = key.subarray(this.selection.rename.to.length);
    if (!isMarksKey(rest) || !isUtf8(rest)) return false;
    this.candidates.add(rest.toString());
    return true;
  }

  /** Records a key that the deletion leaves in the store. */
  addRemaining(key: Buffer): void {
    const rest = key.toString("utf8", this.selection.rename.to.length);
    if (!this.paths.has(rest)) this.remaining.push(rest);
  }

  /**
   * Reads the stored marks, and returns each key that has marks now or afterwards.
   * @param changesValues  if false, marks that `put` or `del` has left without effect stay, so that they are no difference
   */
  async changes(reader: StoreReader, changesValues: boolean): Promise<MarksChange[]> {
    this.addCandidatesOfPaths();
    const stored = await this.readCandidates(reader);
    const { marks, areValid } = marksIn(stored);
    this.result = marks;
    if (!changesValues && areValid && this.matchesFile(marks))
      return Array.from(stored.values(), (current) => ({ key: current.key, value: current.value, current }));
    if (this.deletesOthers) this.dropUnused(marks);
    this.applyPaths(marks);
    const wanted = new Map([...marks].flatMap(([directory, names]) => [...marksKeys(directory, names)]));
    return [...new Set([...wanted.keys(), ...stored.keys()])].map((key) => ({
      key: this.storeKey(key),
      value: wanted.has(key) ? Buffer.from(wanted.get(key)!) : undefined,
      current: stored.get(key),
    }));
  }

  /** Whether the marks give each imported key the path and the meaning that it has in the file. */
  private matchesFile(marks: ReadonlyMap<string, Marks>): boolean {
    return this.paths.entries().every(([key, { names, mark, value }]) => {
      const steps = pathOf(key, 0, marks);
      if (steps.some(({ name }, at) => name !== names[at])) return false;
      const { directory, name } = steps.at(-1)!;
      const stored = marks.get(directory)?.get(name);
      if (stored === mark) return true;
      // Any mark turns a folder into a value.
      return name !== "" && effectOf(stored, value.toString()) === effectOf(mark, value.toString());
    });
  }

  private addCandidatesOfPaths(): void {
    const { prefix, rename } = this.selection;
    const selected = prefix.toString("utf8", rename.to.length);
    const directories = new Set<string>();
    for (const [key, path] of this.paths) {
      // Most values share all their directories with an earlier value.
      if (!needsMarks(path) && directories.has(key.slice(0, key.lastIndexOf("/") + 1))) continue;
      for (const { directory, name, mark } of stepsOf(path)) {
        // The user may have no permission for the directories above the selected section.
        const isAbove = directory.length < selected.length && selected.startsWith(`${directory}${name}/`);
        if (mark !== undefined || !isAbove) directories.add(directory);
      }
    }
    for (const directory of directories) this.candidates.add(directory + MARKS_NAME);
  }

  /** Returns the candidates that exist, and the keys in which their marks continue. */
  private async readCandidates(reader: StoreReader): Promise<Map<string, KvEntry>> {
    const stored = new Map<string, KvEntry>();
    const unread = [...this.candidates].sort();
    while (unread.length > 0) {
      const page = unread.splice(0, BATCH_STEPS).filter((key) => this.storeKey(key).length <= KV_KEY_MAX);
      const entries = await reader.lookUp(
        page.map((key) => this.storeKey(key)),
        { values: true },
      );
      for (const [at, key] of page.entries()) {
        if (entries[at] === undefined) continue;
        stored.set(key, entries[at]);
        if (!this.candidates.has(nextMarksKey(key))) unread.push(nextMarksKey(key));
      }
    }
    return stored;
  }

  /** Drops the marks that no remaining key uses. The deletion has seen only the keys under the selected prefix. */
  private dropUnused(marks: ReadonlyMap<string, Marks>): void {
    const used = new Set<string>();
    for (const key of this.remaining)
      for (const { directory, name } of pathOf(key, 0, marks)) used.add(directory + name);
    for (const [directory, names] of marks)
      for (const name of names.keys()) {
        const key = directory + name;
        if (!used.has(key) && startsWith(this.storeKey(key), this.selection.prefix)) names.delete(name);
      }
  }

  /** Replaces the stored marks of the imported names, and drops those of longer names that an imported key continues with. */
  private applyPaths(marks: Map<string, Marks>): void {
    if (marks.size > 0)
      for (const [key, path] of this.paths)
        for (const { directory, name } of stepsOf(path)) {
          const names = marks.get(directory);
          if (names === undefined) continue;
          names.delete(name);
          for (
            let end = key.length;
            end > directory.length + name.length;
            end = key.lastIndexOf("/", end - 1)
          )
            names.delete(key.slice(directory.length, end));
        }
    for (const [directory, names] of marksOf(this.paths.values()))
      marks.set(directory, new Map([...(marks.get(directory) ?? []), ...names]));
  }

  private storeKey(key: string): Buffer {
    return Buffer.concat([this.selection.rename.to, Buffer.from(key)]);
  }
}

/** Returns the mark if it changes how a value is read or exported. */
function effectOf(mark: string | undefined, text: string): string | undefined {
  const kind = kindOf(text);
  if (mark === "unquoted" && kind === "number") return isStringInOldYaml(text) ? mark : undefined;
  if (mark === "unquoted") return kind === "string" && dependsOnReader(text) ? mark : undefined;
  return mark === "variable" || kindOf(text, mark) !== kind ? mark : undefined;
}

/** Removes the first characters of a path's key. That can shorten a name. */
function withoutStart(path: MarkedPath, length: number): MarkedPath {
  if (length === 0) return path;
  const names = [...path.names];
  let rest = length;
  while (rest > names[0]!.length) rest -= names.shift()!.length + 1;
  return { names: names.with(0, names[0]!.slice(rest)), mark: path.mark };
}

/** Returns the marks of each directory. Invalid marks are left out, so that an import repairs them. */
function marksIn(stored: ReadonlyMap<string, KvEntry>): { marks: Map<string, Marks>; areValid: boolean } {
  const marks = new Map<string, Marks>();
  let areValid = true;
  for (const [key, { value }] of stored)
    try {
      parseMarks(key, value.toString(), marks.getOrInsert(directoryOfMarksKey(key)!, new Map()));
    } catch (error) {
      if (!(error instanceof DocumentError)) throw error;
      areValid = false;
    }
  return { marks, areValid };
}
