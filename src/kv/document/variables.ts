/** Maps a document to environment variables, for `export --format env` and `run --env`. */
import { CONVENTIONS, type Convention, type ConventionName, variableName } from "./conventions.ts";
import type { DocumentMap, DocumentValue } from "./document.ts";
import { DocumentError, quoteKey } from "./document-error.ts";
import { jsonTokens } from "./document-json.ts";

/** The names that a `.env` file can have. Anyone who can write a key can write a mark, so `=` must not pass. */
const NAME_IN_ENV_FILE = /^[\p{L}\p{M}\p{N}_.:-]+$/u;
/** Each item of a list repeats the list's name. This bounds that growth, and the depth. */
const ITEM_NAME_MAX = 1_000;

/**
 * Returns the value for each variable's name. The variable's content is the value's `text`.
 * @throws DocumentError if two keys have the same name, or if a key cannot be a variable
 */
export function variablesOf(
  document: DocumentMap,
  convention: ConventionName = "plain",
): Map<string, DocumentValue> {
  const variables = new Variables(CONVENTIONS[convention]);
  variables.addMap("", document, undefined);
  return variables.winners();
}

/** Returns the name of a value's variable. The mark is that of its last name. */
export function variableOfPath(names: readonly string[], mark: string | undefined): string {
  const last = names.at(-1)!;
  return [...names.slice(0, -1).map(variableName), keepsName(last, mark) ? last : variableName(last)].join(
    "_",
  );
}

function keepsName(name: string, mark: string | undefined): boolean {
  return mark === "variable" && NAME_IN_ENV_FILE.test(name);
}

interface Candidate {
  readonly variable: string;
  readonly value: DocumentValue;
  /** The variable that the list would have, if this is one of its items. */
  readonly list: string | undefined;
}

class Variables {
  private readonly candidates: Candidate[] = [];
  private readonly convention: Convention;

  constructor(convention: Convention) {
    this.convention = convention;
  }

  addMap(start: string, map: DocumentMap, enclosingList: string | undefined): void {
    const { part, separator, indexesLists, omitsNulls } = this.convention;
    for (const [name, node] of map.entries) {
      const indexAt = indexesLists ? name.search(/\[\d+\]/) : -1;
      const list = enclosingList ?? (indexAt < 0 ? undefined : start + part(name.slice(0, indexAt)));
      if (node.kind === "map") {
        this.addMap(start + part(name) + separator, node, list);
        continue;
      }
      const variable = start + (keepsName(name, node.mark) ? name : part(name));
      if (node.kind === "json" && indexesLists) {
        const tokens = jsonTokens(node.text);
        this.addJson({ variable, value: node, list: list ?? variable }, tokens.next().value!, tokens);
      } else if (node.kind !== "null" || !omitsNulls) this.candidates.push({ variable, value: node, list });
    }
  }

  /** A later layer wins under any spelling. Its list replaces the whole earlier list, but a single variable replaces no item. */
  winners(): Map<string, DocumentValue> {
    const identityOf = (variable: string): string =>
      this.convention.ignoresCase ? variable.toUpperCase() : variable;
    const listLayers = new Map<string, number>();
    for (const { list, value } of this.candidates)
      if (list !== undefined)
        listLayers.set(identityOf(list), Math.max(value.layer, listLayers.get(identityOf(list)) ?? 0));
    const winners = new Map<string, Candidate>();
    for (const candidate of this.candidates) {
      const { variable, value, list } = candidate;
      if (list !== undefined && value.layer < listLayers.get(identityOf(list))!) continue;
      const other = winners.get(identityOf(variable));
      const isOverride =
        other !== undefined && other.value.layer !== value.layer && (list ?? other.list) === undefined;
      requireUsable(variable, value, isOverride ? undefined : other?.value);
      if (!isOverride || value.layer > other.value.layer) winners.set(identityOf(variable), candidate);
    }
    return new Map(winners.values().map(({ variable, value }) => [variable, value]));
  }

  /** Adds a variable for each scalar in the JSON value that begins with `first`, and consumes that value's tokens. */
  private addJson(place: Candidate, first: string, tokens: Generator<string, void>): void {
    const { variable, value: whole } = place;
    if (variable.length > ITEM_NAME_MAX)
      throw new DocumentError(
        "NOT_A_VARIABLE",
        whole.key,
        `has an item whose variable would have a name of more than ${ITEM_NAME_MAX} characters`,
      );
    if (first === "{}") return;
    if (first !== "[" && first !== "{") {
      this.candidates.push({ ...place, value: { ...whole, kind: "string", text: textOfScalar(first) } });
      return;
    }
    const { part, separator } = this.convention;
    const next = (): string => tokens.next().value!;
    let index = 0;
    do {
      const name = first === "[" ? String(index++) : part(JSON.parse(next()));
      // A colon follows the name of a field.
      if (first === "{") next();
      this.addJson({ ...place, variable: variable + separator + name }, next(), tokens);
    } while (next() === ",");
  }
}

/** A number keeps its digits. The frameworks read empty text as an empty list, or as a null. */
function textOfScalar(token: string): string {
  if (token === "[]" || token === "null") return "";
  return token.startsWith('"') ? JSON.parse(token) : token;
}

function requireUsable(
  variable: string,
  { key, text }: DocumentValue,
  other: DocumentValue | undefined,
): void {
  if (variable === "")
    throw new DocumentError("NOT_A_VARIABLE", key, "is the prefix itself, so it has no name as a variable");
  if (/[=\0]/.test(variable))
    throw new DocumentError("NOT_A_VARIABLE", key, "has = or NUL in a name, which no variable can have");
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
