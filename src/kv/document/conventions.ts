/** How frameworks expect a nested document in their environment. docs/reference/documents.md has the table. */

export interface Convention {
  /** What joins the levels of a name. */
  readonly separator: string;
  /** Converts one name of a document. */
  part(name: string): string;
  /** Whether each item of a list has a variable of its own. Otherwise, a list is JSON. */
  readonly indexesLists: boolean;
  /** Whether a null has no variable, because the framework would reject empty text for a field of another type. */
  readonly omitsNulls: boolean;
  /** Whether the framework takes variables that differ only in case for one. */
  readonly ignoresCase?: boolean;
}

/** Converts a name of a document to its part of a variable's name, such as `max-size` to `MAX_SIZE`. */
export function variableName(name: string): string {
  return name.toUpperCase().replace(/[^\p{L}\p{M}\p{N}_]/gu, "_");
}

export type ConventionName = "plain" | "dotnet" | "spring" | "pydantic";

export const CONVENTIONS: Readonly<Record<ConventionName, Convention>> = {
  plain: { separator: "_", part: variableName, indexesLists: false, omitsNulls: false },
  // The names of a dictionary, such as the categories under Logging:LogLevel, must keep their case and their dots.
  dotnet: {
    separator: "__",
    part: (name) => name.replaceAll(":", "__"),
    ignoresCase: true,
    indexesLists: true,
    omitsNulls: false,
  },
  // A dotted name can contain an index, as in servers[0].host.
  spring: {
    separator: "_",
    part: (name) => variableName(name.replace(/[-\]]/g, "")),
    indexesLists: true,
    omitsNulls: false,
  },
  pydantic: { separator: "__", part: variableName, indexesLists: false, omitsNulls: true, ignoresCase: true },
};
