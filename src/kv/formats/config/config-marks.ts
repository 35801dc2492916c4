/** Derives the marks that the pairs of a configuration file need (ADR 67). */
import { kindOf, type PathStep, pathOf } from "../../document/document.ts";
import { directoryOfMarksKey, MARKS_NAME, type Mark, type Marks } from "../../document/marks.ts";
import { variableName } from "../../document/variables.ts";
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
  if (value.kind === "untyped") return variableName(name) === name ? undefined : "variable";
  if (value.kind !== "string") return undefined;
  if (value.isUnquoted) return "unquoted";
  // Only a tag such as `!!int` gives quoted text a type problem. The text then shows the type.
  if (value.typeProblem !== undefined) return undefined;
  const looksLikeFolder = name === "" && value.text === "";
  return looksLikeFolder || kindOf(value.text) !== "string" ? "string" : undefined;
}

/** Yields each name of a path with its directory, and with its mark if it needs one. */
export function* stepsOf({
  names,
  mark,
}: MarkedPath): Generator<PathStep & { mark: Mark | undefined }, void> {
  let directory = "";
  for (const [at, name] of names.entries()) {
    const markOfValue = at === names.length - 1 ? mark : undefined;
    yield { directory, name, mark: markOfValue ?? (name.includes("/") ? "name" : undefined) };
    directory += `${name}/`;
  }
}

/** Returns the marks of each directory that has any. */
export function marksOf(paths: Iterable<MarkedPath>): Map<string, Marks> {
  const marks = new Map<string, Marks>();
  for (const path of paths)
    for (const { directory, name, mark } of stepsOf(path))
      if (mark !== undefined) marks.getOrInsertComputed(directory, () => new Map()).set(name, mark);
  return marks;
}

/** Returns the step at which a reader would leave a path, because a longer name is marked. */
function misreadStep(names: readonly string[], marks: ReadonlyMap<string, Marks>): PathStep | undefined {
  return pathOf(names.join("/"), 0, marks).find(({ name }, at) => name !== names[at]);
}

/** @throws LineError unless a reader of the keys would find the same paths */
export function checkPaths(paths: readonly (MarkedPath & Origin)[]): void {
  const keys = new Set<string>();
  for (const path of paths) {
    const key = path.names.join("/");
    if (keys.has(key)) throw errorAt(path, `the key ${quoteName(key)} occurs twice`);
    if (directoryOfMarksKey(key) !== undefined)
      throw errorAt(
        path,
        `a name must not end with ${MARKS_NAME}, because that key records types; remove the entry`,
      );
    keys.add(key);
  }
  const withSlashes = paths.filter(({ names }) => names.some((name) => name.includes("/")));
  if (withSlashes.length === 0) return;
  const marks = marksOf(withSlashes);
  for (const path of paths) {
    const step = misreadStep(path.names, marks);
    if (step === undefined) continue;
    throw errorAt(
      path,
      `the key ${quoteName(path.names.join("/"))} would be read as a part of the entry ${quoteName(step.name)}; write both entries with slashes, or both as nested maps`,
    );
  }
}

function errorAt({ line, file }: Origin, problem: string): LineError {
  return new LineError(line, problem).inFile(file);
}
