/** The keys under the prefixes of a document, at one revision. */
import type { Buffer } from "node:buffer";
import { type DocumentMap, documentOf } from "../../document/document.ts";
import { fromLatin1 } from "../../protocol/model/latin1.ts";
import type { CachedPair } from "./cached-pairs.ts";

/** The whole keys and their values, as Latin-1 strings in key order. */
export type DocumentState = readonly Pick<CachedPair, "key" | "value">[];

const NOT_ASCII = /[\x80-\xff]/;

export function partUnder(prefix: Buffer, state: DocumentState): DocumentState {
  const start = prefix.toString("latin1");
  return state.filter(({ key }) => key.startsWith(start));
}

/**
 * Rebuilds the document of each prefix (rule 21.12).
 * @throws DocumentError
 */
export function layersOfState(prefixes: readonly Buffer[], state: DocumentState): DocumentMap[] {
  return prefixes.map((prefix, layer) => {
    const pairs = partUnder(prefix, state).map(({ key, value }) => ({
      key: textOrBytes(key),
      value: textOrBytes(value),
    }));
    return documentOf(prefix, pairs, layer);
  });
}

export function isSameState(state: DocumentState, other: DocumentState | undefined): boolean {
  if (state.length !== other?.length) return false;
  return state.every(({ key, value }, at) => key === other[at]!.key && value === other[at]!.value);
}

/** ASCII needs no decoding, which would be a large part of the time that a change takes. */
function textOrBytes(latin1: string): string | Uint8Array {
  return NOT_ASCII.test(latin1) ? fromLatin1(latin1) : latin1;
}
