import { hasCode, isDeniedByEtcd } from "../../client/calls/try-failure.ts";
import { changesAround, changesAt, changesBetween } from "../../client/keys/changes-between.ts";
import type { KvEntry } from "../../client/keys/entries.ts";
import type { KvSpanOptions } from "../../client/keys/transaction.ts";
import type { KvClient } from "../../client/kv-client.ts";
import type { EntryPage, StoreReader } from "./store-reader.ts";

/** A key at an earlier revision and now. An entry is undefined if the key does not exist at that time. */
export interface KeyVersions {
  readonly past: KvEntry | undefined;
  readonly current: KvEntry | undefined;
}

export interface KeyChange {
  readonly key: Buffer<ArrayBuffer>;
  /** Undefined for a deletion that was found by comparing two revisions. */
  readonly modRevision: number | undefined;
}

/** The number of keys that are looked up together. */
const LOOKUP_KEYS = 1_000;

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
    for await (const { key } of changesAt(reader.kv, span, revision)) keys.push(key);
  } catch (error) {
    if (!hasCode(error, "TOO_LARGE") && !isDeniedByEtcd(error)) throw error;
    // The gateway cannot watch this revision, so compare the keys before and after it instead. etcd's revision 1 never
    // has changes.
    if (revision === 1) return [];
    for await (const { key } of differencesIn(reader, span, revision - 1, revision)) keys.push(key);
  }
  return keys.sort(Buffer.compare);
}

/**
 * Returns the keys that one revision changed and that the user may read, in sorted order. Returns undefined if the history
 * before that revision has been compacted.
 */
export async function readableKeysChangedAt(
  kv: Pick<KvClient, "log">,
  revision: number,
): Promise<Buffer[] | undefined> {
  const keys: Buffer[] = [];
  for await (const { entries, isCutOff } of kv.log({ revision, after: revision - 1, withLocks: true })) {
    for (const { changes } of entries) for (const { key } of changes) keys.push(key);
    if (isCutOff && keys.length === 0) return undefined;
  }
  return keys.sort(Buffer.compare);
}

/**
 * Yields the changes in `span` from revision `first` through `last`.
 *
 * A gateway can search the history only if its etcd user may read all keys. Otherwise the keys are compared before and
 * after these revisions. That finds the last change of each key, but misses a key that was created and deleted again.
 */
export async function* changesIn(
  reader: StoreReader,
  span: KvSpanOptions,
  first: number,
  last: number,
): AsyncGenerator<KeyChange, void> {
  try {
    yield* changesBetween(reader.kv, span, first, last);
  } catch (error) {
    if (!isDeniedByEtcd(error)) throw error;
    yield* differencesIn(reader, span, first - 1, last);
  }
}

/** Like `changesIn`, for sorted keys. It may also yield changes of the keys between them. */
export async function* changesOfKeys(
  reader: StoreReader,
  keys: readonly Buffer[],
  first: number,
  last: number,
): AsyncGenerator<KeyChange, void> {
  try {
    yield* changesAround(reader.kv, keys, first, last);
  } catch (error) {
    if (!isDeniedByEtcd(error)) throw error;
    for (let at = 0; at < keys.length; at += LOOKUP_KEYS) {
      const some = keys.slice(at, at + LOOKUP_KEYS);
      const past = await reader.lookUp(some, { revision: first - 1 });
      const current = await reader.lookUp(some, { revision: last });
      yield* differencesAmong(some.map((_, index) => ({ past: past[index], current: current[index] })));
    }
  }
}

/** Yields the keys in `span` that differ between two revisions. */
async function* differencesIn(
  reader: StoreReader,
  span: KvSpanOptions,
  earlier: number,
  later: number,
): AsyncGenerator<KeyChange, void> {
  const pagesAt = (revision: number): AsyncIterator<EntryPage> => reader.pages({ ...span, revision });
  for await (const page of joinByKey(pagesAt(earlier), pagesAt(later))) yield* differencesAmong(page);
}

function differencesAmong(versions: readonly KeyVersions[]): KeyChange[] {
  return versions
    .filter(({ past, current }) => past?.modRevision !== current?.modRevision)
    .map(({ past, current }) => ({ key: (past ?? current)!.key, modRevision: current?.modRevision }));
}
