/** Maps a document to environment variables, for `export --format env` and `run --env`. */
import type { DocumentMap, DocumentValue } from "./document.ts";
import { DocumentError, quoteKey } from "./document-error.ts";

/** The names that a `.env` file can have. Anyone who can write a key can write a mark, so `=` must not pass. */
const NAME_IN_ENV_FILE = /^[\p{L}\p{M}\p{N}_.:-]+$/u;

/**
 * Returns the value for each variable's name. The variable's content is the value's `text`.
 * @throws DocumentError if two keys have the same name, or if a key cannot be a variable
 */
export function variablesOf(document: DocumentMap): Map<string, DocumentValue> {
  const variables = new Map<string, DocumentValue>();
  addVariables(document, "", variables);
  return variables;
}

/** Converts a name of a document to its part of a variable's name, such as `max-size` to `MAX_SIZE`. */
export function variableName(name: string): string {
  return name.toUpperCase().replace(/[^\p{L}\p{M}\p{N}_]/gu, "_");
}

/** Returns the name of a value's variable. The mark is that of its last name. */
export function variableOfPath(names: readonly string[], mark: string | undefined): string {
  const last = names.at(-1)!;
  const keepsName = mark === "variable" && NAME_IN_ENV_FILE.test(last);
  return [...names.slice(0, -1).map(variableName), keepsName ? last : variableName(last)].join("_");
}

function addVariables(map: DocumentMap, start: string, variables: Map<string, DocumentValue>): void {
  for (const [name, node] of map.entries) {
    if (node.kind === "map") {
      addVariables(node, `${start}${variableName(name)}_`, variables);
      continue;
    }
    const variable = start + variableOfPath([name], node.mark);
    requireUsable(variable, node, variables.get(variable));
    variables.set(variable, node);
  }
}

function requireUsable(
  variable: string,
  { key, text }: DocumentValue,
  other: DocumentValue | undefined,
): void {
  if (variable === "")
    throw new DocumentError("NOT_A_VARIABLE", key, "is the prefix itself, so it has no name as a variable");
  if (text.includes("\0"))
    throw new DocumentError(
      "NOT_A_VARIABLE",
      key,
      "has a NUL character in its value, which no variable can hold",
    );
  if (other !== undefined)
    throw new DocumentError(
      "SAME_VARIABLE",
      key,
      `and the key ${quoteKey(other.key)} would both be the variable ${variable}; rename one of them`,
    );
}
