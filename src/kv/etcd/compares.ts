import type { Compare } from "../gen/etcd.ts";
import type { KeySpan } from "../protocol/arguments.ts";
import { rangesOf } from "./keys.ts";

/* Checks that etcd makes in the transaction that writes: what the gateway has read before must still be so. */

/** @param modRevision  0: there is no such key */
export function isAt(key: Uint8Array, modRevision: number): Compare {
  return { key, target: "MOD", result: "EQUAL", modRevision };
}

export function isPresent(key: Uint8Array): Compare {
  return { key, target: "CREATE", result: "GREATER", createRevision: 0 };
}

/** A check of a range looks at the keys that exist, so it does not notice deletions. */
export function noneCreatedSince(span: KeySpan, revision: number): Compare[] {
  return rangesOf(span).map((range) => ({
    ...range,
    target: "CREATE",
    result: "LESS",
    createRevision: revision + 1,
  }));
}

export function nonePutSince(span: KeySpan, revision: number): Compare[] {
  return rangesOf(span).map((range) => ({
    ...range,
    target: "MOD",
    result: "LESS",
    modRevision: revision + 1,
  }));
}
