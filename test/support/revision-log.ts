import type { KvLogEntry, KvLogPage } from "../../src/kv/index.ts";

/** Reads a log to its end. */
export async function pagesOf<Value>(log: AsyncIterable<KvLogPage<Value>>): Promise<KvLogPage<Value>[]> {
  const pages: KvLogPage<Value>[] = [];
  for await (const page of log) pages.push(page);
  return pages;
}

export async function entriesOf<Value>(log: AsyncIterable<KvLogPage<Value>>): Promise<KvLogEntry<Value>[]> {
  return (await pagesOf(log)).flatMap(({ entries }) => entries);
}
