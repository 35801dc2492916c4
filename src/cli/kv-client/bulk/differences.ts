import { changesBetween } from "../../../kv/client/keys/changes-between.ts";
import type { KvEntry } from "../../../kv/client/keys/entries.ts";
import type { KvSpanOptions } from "../../../kv/client/keys/transaction.ts";
import { type EntryPage, hasCode, type StoreReader } from "./store-reader.ts";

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
