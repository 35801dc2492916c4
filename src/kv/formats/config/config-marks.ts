/** Derives the marks that the pairs of a configuration file need (ADR 67). */

import { variableName } from "../../document/conventions.ts";
import { kindOf, pathOf } from "../../document/document.ts";
import {
  directoryOfMarksKey,
  MARKS_NAME,
  type Mark,
  type Marks,
  nameOfEntry,
  unquotedEntryOf,
} from "../../document/marks.ts";
import { LineError } from "../line-error.ts";
import { type ConfigNode, quoteName } from "./config-tree.ts";
import { dependsOnReader, isStringInOldYaml } from "./yaml-scalar.ts";

/** The place of a value in its document. */
export interface MarkedPath {
  /** The names that lead to the value. Joined by slashes, they are its key. */
  readonly names: readonly string[];
  /** The mark of the last name. */
  readonly mark: Mark | undefined;
  /** The positions of the names that had no quotes in YAML, although they look like another type. */
  readonly unquoted?: readonly number[] | undefined;
}

interface Origin {
  readonly line: number;
  readonly file?: string | undefined;
}

/** Returns the mark of a value that its text alone would not describe, now or after a `put`. */
export function markOf(name: string, value: ConfigNode): Mark | undefined {
  if (value.kind === "null") return "null";
  if (value.kind === "untyped")
    return variableName(name) === name && !/^\d/.test(name) ? undefined : "variable";
  if ("isUnquoted" in value && value.isUnquoted) return "unquoted";
  if (value.kind !== "string") return undefined;
  // Only a tag such as `!!int` gives quoted text a type problem. The text then shows the type.
  if (value.typeProblem !== undefined) return undefined;
  const looksLikeFolder = name === "" && value.text === "";
  return value.isQuoted || looksLikeFolder || kindOf(value.text) !== "string" ? "string" : undefined;
}

/** Returns a mark if it changes how a value is read or exported. */
export function effectOf(mark: string | undefined, text: string): string | undefined {
  const kind = kindOf(text);
  if (mark === "unquoted" && kind === "number") return isStringInOldYaml(text) ? mark : undefined;
  if (mark === "unquoted") return kind === "string" && dependsOnReader(text) ? mark : undefined;
  return mark === "variable" || kindOf(text, mark) !== kind ? mark : undefined;
}

/** Whether two marks for an entry give a value the same path and the same meaning. */
export function haveSameEffect(
  entry: string,
  a: string | undefined,
  b: string | undefined,
  text: string,
): boolean {
  if (entry !== nameOfEntry(entry)) return true;
  // Any mark joins a name with a slash, and turns a folder into a value.
  const shapesPath = entry.includes("/") || (entry === "" && text === "");
  if (shapesPath && (a === undefined) !== (b === undefined)) return false;
  return effectOf(a, text) === effectOf(b, text);
}

function hasSlash({ names }: MarkedPath): boolean {
  return names.some((name) => name.includes("/"));
}

/**
 * Returns the marks of each directory that has any.
 * @param stripped  the number of characters that are removed from the start of each key. That can shorten a name.
 */
export function marksOf(paths: Iterable<MarkedPath>, stripped: number = 0): Map<string, Marks> {
  const marks = new Map<string, Marks>();
  for (const path of paths) {
    if (path.mark === undefined && path.unquoted === undefined && !hasSlash(path)) continue;
    let start = -stripped;
    const key = path.names.join("/").slice(stripped);
    for (const [at, { length }] of path.names.entries()) {
      const directory = key.slice(0, Math.max(0, start));
      const name = key.slice(directory.length, Math.max(0, start + length));
      const mark =
        (at === path.names.length - 1 ? path.mark : undefined) ?? (name.includes("/") ? "name" : undefined);
      if (mark !== undefined) marks.getOrInsertComputed(directory, () => new Map()).set(name, mark);
      if (path.unquoted?.includes(at) && start >= 0)
        marks.getOrInsertComputed(directory, () => new Map()).set(unquotedEntryOf(name), "unquoted");
      start += length + 1;
    }
  }
  return marks;
}

/** @throws LineError unless a reader of the keys would find the same paths */
export function checkPaths(paths: readonly (MarkedPath & Origin)[]): void {
  const reserved = paths.find(({ names }) => directoryOfMarksKey(names.at(-1)!) !== undefined);
  if (reserved !== undefined)
    throw errorAt(
      reserved,
      `a name must not end with ${MARKS_NAME}, because that key records types; remove the entry`,
    );
  // Without a slash in a name, different paths have different keys.
  if (!paths.some(hasSlash)) return;
  const keys = new Set<string>();
  for (const path of paths) {
    const key = path.names.join("/");
    if (keys.has(key)) throw errorAt(path, `the key ${quoteName(key)} occurs twice`);
    keys.add(key);
  }
  const marks = marksOf(paths);
  for (const path of paths) {
    const key = path.names.join("/");
    const misread = pathOf(key, 0, marks).find(({ name }, at) => name !== path.names[at]);
    if (misread === undefined) continue;
    throw errorAt(
      path,
      `the key ${quoteName(key)} would be read as a part of the entry ${quoteName(misread.name)}; write both entries with slashes, or both as nested maps`,
    );
  }
}

function errorAt({ line, file }: Origin, problem: string): LineError {
  return new LineError(line, problem).inFile(file);
}
