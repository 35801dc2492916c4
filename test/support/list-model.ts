import { type KvListArgs, KvListWhat } from "../../src/kv/gen/kv.ts";

/** Any pair, of a store or on the wire. */
export interface Keyed {
  readonly key: Uint8Array;
}

/** An entry of a list: what it is called, and the first of its pairs on the way. */
export interface ListEntry<Pair extends Keyed> {
  readonly name: string;
  readonly first: Pair;
}

export type ListQuestion = Pick<KvListArgs, "span" | "what" | "backwards" | "separator" | "from">;

/** A character a byte, so that texts have the order of the bytes. */
export function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("latin1");
}

/** KV_LIST as simply as can be: goes through all pairs of a store, which come in the order of their keys. */
export function listEntries<Pair extends Keyed>(
  all: readonly Pair[],
  { span, what, backwards, separator, from }: ListQuestion,
): ListEntry<Pair>[] {
  const [start, end, first] = [latin1(span.start), latin1(span.end), latin1(from)];
  const isLeft = (key: string): boolean => first === "" || (backwards ? key <= first : key >= first);
  const pairs = all.filter(({ key }) => {
    const text = latin1(key);
    return text >= start && (end === "" || text < end) && isLeft(text);
  });
  const entries = new Map<string, ListEntry<Pair>>();
  for (const pair of backwards ? pairs.reverse() : pairs) {
    const key = latin1(pair.key);
    const parts = key.slice(commonLength(key, start)).split(String.fromCharCode(separator));
    const isInLevel = what === KvListWhat.KV_LIST_LEVELS && parts.length > 1;
    const name = isInLevel ? key.slice(0, commonLength(key, start) + parts[0]!.length + 1) : key;
    if (!entries.has(name)) entries.set(name, { name, first: pair });
  }
  return [...entries.values()];
}

function commonLength(key: string, start: string): number {
  let length = start.length;
  while (!key.startsWith(start.slice(0, length))) length -= 1;
  return length;
}
