import { isUtf8 } from "node:buffer";
import { jsonData } from "../../../base/json-data.ts";
import { endOfPrefix, keyAfter } from "../../client/arguments/key-value-bytes.ts";
import { boundsOf } from "../../client/arguments/read-arguments.ts";
import { separatorOf } from "../../client/keys/lists.ts";
import { isMarksKey } from "../../document/marks.ts";
import { KV_RANGE_MAX } from "../../gen/kv.ts";
import type { KeySpan } from "../../protocol/arguments.ts";
import { Allowance, isBefore } from "../../protocol/model/allowance.ts";
import { realClock } from "../real-ports.ts";
import { cursorOf, cursorText } from "./keys.ts";
import type { Query } from "./query.ts";
import type { Reply } from "./reply.ts";
import type { ApiRequest, Route } from "./route.ts";

export const SEARCH_ROUTES: readonly Route[] = [
  {
    method: "GET",
    path: "search",
    parameters: [
      "contains",
      "prefix",
      "separator",
      "limit",
      "cursor",
      "withLocks",
      "withoutLocks",
      "withoutMarks",
    ],
    lane: "listings",
    answer: search,
  },
];

/** A request returns a cursor after this much work, so results arrive early and an abandoned search costs little. */
const EXAMINED_MAX = 20_000;
const DURATION_MAX_MS = 200;

async function search({ kv, query, compute }: ApiRequest): Promise<Reply> {
  const scan = new NameScan(query);
  const { unrestricted, rights } = await kv.access.whoami();
  // Search only the key ranges that the caller may read. The store still checks the permissions for each listing.
  const spans = unrestricted
    ? [scan.span]
    : await compute(() => new Allowance(rights).readableParts(scan.span));
  const separator = query.bytes("separator");
  const locks = { withLocks: query.flag("withLocks"), withoutLocks: query.flag("withoutLocks") };
  const deadlineMs = realClock.nowMs() + DURATION_MAX_MS;
  let rest = scan.nextRange(spans);
  while (rest !== undefined) {
    const { end } = rest;
    const levels = separator && { separator, limit: scan.limit };
    const { entries, more } = (await kv.list({ ...rest, ...levels, ...locks }).next()).value!;
    await compute(() => scan.examine(entries, more ? undefined : end));
    rest = scan.nextRange(spans);
    if (scan.isFull || realClock.nowMs() >= deadlineMs) break;
  }
  const cursor = cursorText(0, rest && Buffer.from(rest.start));
  return {
    buildJson: () => ({
      entries: scan.found.map(({ name, kind }) => jsonData(kind, name)),
      examined: scan.examined,
      cursor,
    }),
  };
}

/** The position and the results of one search request. */
class NameScan {
  readonly span: KeySpan;
  readonly limit: number;
  readonly found: { readonly name: Buffer; readonly kind: "key" | "level" }[] = [];
  examined: number = 0;
  private readonly separator: number | undefined;
  private readonly matches: (name: Buffer) => boolean;
  /** The first key that has not been examined, or undefined after the last possible key. */
  private position: Uint8Array | undefined;

  constructor(query: Query) {
    const separator = query.bytes("separator");
    this.separator = separator && separatorOf(separator);
    this.span = boundsOf({ prefix: query.bytes("prefix") ?? "" });
    this.limit = query.integer("limit", 1, KV_RANGE_MAX) ?? KV_RANGE_MAX;
    const contains = nameMatcher(query.bytes("contains") ?? Buffer.alloc(0));
    this.matches = query.flag("withoutMarks") ? (name) => contains(name) && !isMarksKey(name) : contains;
    this.position = cursorOf(query)?.from ?? this.span.start;
  }

  get isFull(): boolean {
    return this.found.length === this.limit || this.examined >= EXAMINED_MAX;
  }

  /** Returns the first part of the sorted spans that has not been examined. */
  nextRange(spans: readonly KeySpan[]): KeySpan | undefined {
    const { position } = this;
    if (position === undefined) return undefined;
    const span = spans.find((candidate) => isBefore(position, candidate));
    return span && this.hasPassed(span.start) ? { start: position, end: span.end } : span;
  }

  /** @param end  the end of the listed range, if these are its last entries */
  examine(entries: readonly { readonly key: Buffer }[], end: Uint8Array | undefined): void {
    for (const { key } of entries) {
      // Skip the further keys of a directory that was already examined. The store lists them one by one if the range
      // that the caller may read starts inside that directory.
      if (this.hasPassed(key)) continue;
      if (this.isFull) return;
      const levelEnd =
        this.separator === undefined ? -1 : key.indexOf(this.separator, this.span.start.length);
      const isLevel = levelEnd !== -1;
      const name = isLevel ? key.subarray(0, levelEnd + 1) : key;
      if (this.matches(name)) this.found.push({ name, kind: isLevel ? "level" : "key" });
      this.examined += 1;
      this.advanceTo(isLevel ? endOfPrefix(name) : keyAfter(name));
    }
    if (end !== undefined) this.advanceTo(end);
  }

  private hasPassed(key: Uint8Array): boolean {
    return this.position === undefined || Buffer.compare(key, this.position) < 0;
  }

  private advanceTo(bound: Uint8Array): void {
    if (bound.length === 0) this.position = undefined;
    else if (!this.hasPassed(bound)) this.position = bound;
  }
}

/** Returns a test for whether a name contains `part`. If `part` is valid UTF-8, letter case and Unicode normalization are ignored. */
function nameMatcher(part: Buffer): (name: Buffer) => boolean {
  if (!isUtf8(part)) return (name) => name.includes(part);
  // Compare in upper case, because a letter's lower case can depend on its position in the word, as with the Greek
  // sigma.
  const folded = (bytes: Buffer): string => bytes.toString().toUpperCase().normalize("NFD");
  const text = folded(part);
  return (name) => folded(name).includes(text);
}
