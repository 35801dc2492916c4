import type { Compare } from "../gen/etcd.ts";
import type { KeySpan } from "../protocol/arguments.ts";
import { rangesOf } from "./keys.ts";

/** Comparisons for etcd transactions. They make a write fail if data that the gateway has read has since changed. */

/** Requires that the key was last modified at `modRevision`, or that it does not exist if `modRevision` is 0. */
export function isAt(key: Uint8Array, modRevision: number): Compare {
  return { key, target: "MOD", result: "EQUAL", modRevision };
}

export function isPresent(key: Uint8Array): Compare {
  return { key, target: "CREATE", result: "GREATER", createRevision: 0 };
}

/** Requires that no key in the range was created after `revision`. A range comparison cannot detect deletions. */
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
