import { boundsOf } from "../../../kv/client/arguments/read-arguments.ts";
import type { KvEntry } from "../../../kv/client/keys/entries.ts";
import type { KvSpanOptions } from "../../../kv/client/keys/transaction.ts";
import type { KvClient } from "../../../kv/client/kv-client.ts";
import { KV_WATCH, KV_WATCH_NO_VALUES, KvStatus } from "../../../kv/gen/kv.ts";
import type { RevisionCheck } from "./plan.ts";
import { type EntryPage, hasCode, type StoreReader, spanAround } from "./store-reader.ts";

/** A key at an earlier revision and now. An entry is undefined if the key does not exist at that time. */
export interface KeyVersions {
  readonly past: KvEntry | undefined;
  readonly current: KvEntry | undefined;
}

/** A cursor that steps through a paginated listing of keys. */
class Cursor {
  private readonly pages: AsyncIterator<EntryPage>;
  private page: Omit<EntryPage, "revision"> = { entries: [], more: true };
  private at = 0;

  constructor(pages: AsyncIterator<EntryPage>) {
    this.pages = pages;
  }

  get key(): Buffer | undefined {
    return this.page.entries[this.at]?.key;
  }

  get needsPage(): boolean {
    return this.key === undefined && this.page.more;
  }

  take(): KvEntry {
    return this.page.entries[this.at++]!;
  }

  async fill(): Promise<void> {
    while (this.needsPage) {
      this.page = (await this.pages.next()).value;
      this.at = 0;
    }
  }
}

/** Joins two listings by key, and holds only one page of each in memory. */
export async function* joinByKey(
  pastPages: AsyncIterator<EntryPage>,
  currentPages: AsyncIterator<EntryPage>,
): AsyncGenerator<KeyVersions[], void> {
  const past = new Cursor(pastPages);
  const current = new Cursor(currentPages);
  while (past.needsPage || current.needsPage) {
    await past.fill();
    await current.fill();
    const joined: KeyVersions[] = [];
    while (!past.needsPage && !current.needsPage && (past.key ?? current.key) !== undefined) {
      const order = compareKeys(past.key, current.key);
      joined.push({
        past: order <= 0 ? past.take() : undefined,
        current: order >= 0 ? current.take() : undefined,
      });
    }
    yield joined;
  }
}

/** Compares two keys. Undefined marks the end of a listing, and sorts after every key. */
function compareKeys(a: Buffer | undefined, b: Buffer | undefined): number {
  if (a === undefined) return 1;
  return b === undefined ? -1 : Buffer.compare(a, b);
}

/** Returns the keys in `span` that one revision changed, in sorted order. */
export async function keysChangedAt(
  reader: StoreReader,
  span: KvSpanOptions,
  revision: number,
): Promise<Buffer[]> {
  const keys: Buffer[] = [];
  try {
    for await (const { key } of changesBetween(reader.kv, span, revision, revision)) keys.push(key);
  } catch (error) {
    // If the revision is too large for an etcd watch response, compare the keys before and after it instead. etcd's
    // revision 1 never has changes.
    if (!hasCode(error, "TOO_LARGE")) throw error;
    if (revision === 1) return [];
    const before = reader.pages({ ...span, revision: revision - 1 });
    for await (const page of joinByKey(before, reader.pages({ ...span, revision })))
      for (const { past, current } of page)
        if (past?.modRevision !== current?.modRevision) keys.push((past ?? current)!.key);
  }
  return keys.sort(Buffer.compare);
}

/** Yields each change of the sorted keys at least once. It may also yield changes of the keys between them. */
export async function* changesAround(
  kv: KvClient,
  keys: readonly Buffer[],
  first: number,
  last: number,
): AsyncGenerator<RevisionCheck, void> {
  try {
    yield* changesBetween(kv, spanAround(keys), first, last);
  } catch (error) {
    // The keys in between may be too large or forbidden.
    if (!hasCode(error, "TOO_LARGE", "DENIED") || keys.length === 1) throw error;
    const half = Math.floor(keys.length / 2);
    yield* changesAround(kv, keys.slice(0, half), first, last);
    yield* changesAround(kv, keys.slice(half), first, last);
  }
}

/** Yields the key and revision of each change in `span`, from revision `first` through `last`, which must exist. */
async function* changesBetween(
  kv: KvClient,
  span: KvSpanOptions,
  first: number,
  last: number,
): AsyncGenerator<RevisionCheck, void> {
  // Call KV_WATCH directly with `waitMs: 0`, because `KvClient.watch` would block if there is no further change.
  const args = { cluster: 0, spans: [boundsOf(span)], flags: KV_WATCH_NO_VALUES, waitMs: 0, gatherMs: 0 };
  for (let from = first; from <= last; ) {
    const delivery = kv.delivery(KV_WATCH, {});
    const { result } = await delivery.carryOut(KV_WATCH, { ...args, from });
    if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
    for (const { pair } of result.ok.events)
      if (pair.modRevision <= last) yield { key: Buffer.from(pair.key), modRevision: pair.modRevision };
    from = result.ok.next;
  }
}
