/** Derives the marks that the pairs of a configuration file need (ADR 67). */

import { variableName } from "../../document/conventions.ts";
import { kindOf, type PathStep, pathOf } from "../../document/document.ts";
import { directoryOfMarksKey, MARKS_NAME, type Mark, type Marks } from "../../document/marks.ts";
import { LineError } from "../line-error.ts";
import { type ConfigNode, quoteName } from "./config-tree.ts";

/** The place of a value in its document. */
export interface MarkedPath {
  /** The names that lead to the value. Joined by slashes, they are its key. */
  readonly names: readonly string[];
  /** The mark of the last name. */
  readonly mark: Mark | undefined;
}

interface Origin {
  readonly line: number;
  readonly file?: string | undefined;
}

/** Returns the mark of a value that its text alone would not describe. */
export function markOf(name: string, value: ConfigNode): Mark | undefined {
  if (value.kind === "null") return "null";
  if (value.kind === "untyped")
    return variableName(name) === name && !/^\d/.test(name) ? undefined : "variable";
  if ("isUnquoted" in value && value.isUnquoted) return "unquoted";
  if (value.kind !== "string") return undefined;
  // Only a tag such as `!!int` gives quoted text a type problem. The text then shows the type.
  if (value.typeProblem !== undefined) return undefined;
  const looksLikeFolder = name === "" && value.text === "";
  return looksLikeFolder || kindOf(value.text) !== "string" ? "string" : undefined;
}

/** Returns each name of a path with its directory, and with its mark if it needs one. */
export function stepsOf({ names, mark }: MarkedPath): (PathStep & { mark: Mark | undefined })[] {
  let directory = "";
  return names.map((name, at) => {
    const markOfValue = at === names.length - 1 ? mark : undefined;
    const step = { directory, name, mark: markOfValue ?? (name.includes("/") ? "name" : undefined) };
    directory += `${name}/`;
    return step;
  });
}

/** Whether any name of a path needs a mark. */
export function needsMarks(path: MarkedPath): boolean {
  return path.mark !== undefined || hasSlash(path);
}

function hasSlash({ names }: MarkedPath): boolean {
  return names.some((name) => name.includes("/"));
}

/** Returns the marks of each directory that has any. */
export function marksOf(paths: Iterable<MarkedPath>): Map<string, Marks> {
  const marks = new Map<string, Marks>();
  for (const path of paths) {
    if (!needsMarks(path)) continue;
    for (const { directory, name, mark } of stepsOf(path))
      if (mark !== undefined) marks.getOrInsertComputed(directory, () => new Map()).set(name, mark);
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
