/** The content of a configuration file, in any format. A YAML alias shares the node of its anchor. */

import { quoteData } from "../../../base/quote-data.ts";
import { LineError } from "../line-error.ts";

export type ConfigNode = ConfigScalar | ConfigList | ConfigMap;

export interface ConfigScalar {
  /**
   * A number's text is valid JSON, and so is a boolean's text in lower case. They need no quotes in a list. The values of a
   * `.env` file are untyped.
   */
  readonly kind: "string" | "number" | "boolean" | "null" | "untyped";
  readonly line: number;
  /** The text as it was written, after quotes and escapes were removed. It is empty for a null. */
  readonly text: string;
  /** Set if YAML's readers disagree on the type. A list cannot hold such a value, because it is stored as JSON. */
  readonly typeProblem?: string | undefined;
  /** Whether YAML had no quotes around text that some readers take for another type. */
  readonly isUnquoted?: boolean;
  /** Whether the file states that the value is a string, whatever its text. */
  readonly isQuoted?: boolean;
}

export interface ConfigList {
  readonly kind: "list";
  readonly line: number;
  readonly items: ConfigNode[];
}

export interface ConfigMap {
  readonly kind: "map";
  readonly line: number;
  readonly entries: Map<string, ConfigEntry>;
}

export interface ConfigEntry {
  readonly name: string;
  readonly line: number;
  readonly value: ConfigNode;
  /** Whether YAML had no quotes around a name that some readers take for another type. */
  readonly isUnquoted?: boolean;
}

export function emptyMap(line: number): ConfigMap {
  return { kind: "map", line, entries: new Map() };
}

/** @throws LineError if the map already has an entry of that name */
export function addEntry({ entries }: ConfigMap, entry: ConfigEntry): void {
  const earlier = entries.get(entry.name);
  if (earlier !== undefined)
    throw new LineError(
      entry.line,
      `${quoteName(entry.name)} occurs twice, here and on line ${earlier.line}; remove one of them`,
    );
  entries.set(entry.name, entry);
}

/** Formats a name from the file for an error message. */
export function quoteName(name: string): string {
  return quoteData(Buffer.from(name.slice(0, 100)), false);
}
