/** Finds what the reversal of one revision must do. `Rollback` plans it. */
import type { KvEntry } from "../../client/keys/entries.ts";
import { nameOfEntry } from "../../document/marks.ts";
import { expiryOf } from "../../protocol/model/expiry.ts";
import { BATCH_BYTES, BATCH_STEPS } from "../base/policy.ts";
import { markedDirectoryOf, StoredMarks } from "../marks/stored-marks.ts";
import { changesOfKeys, type KeyVersions } from "../reading/differences.ts";
import { haveSameValue, type StoreReader } from "../reading/store-reader.ts";

/** The reversal of one revision's changes to some keys. */
export class Undo {
  private readonly reader: StoreReader;
  private readonly revision: number;
  private readonly keys: readonly Buffer[];

  /** @param keys  keys that the revision changed, in sorted order */
  constructor(reader: StoreReader, revision: number, keys: readonly Buffer[]) {
    this.reader = reader;
    this.revision = revision;
    this.keys = keys;
  }

  /**
   * Returns the first later change of each key up to revision `last`, by key in Latin-1. It searches the history, because a
   * key's state would not show a put that was followed by a deletion. The revision of a deletion can be unknown.
   */
  async laterChanges(last: number): Promise<Map<string, number | undefined>> {
    const own = new Set(this.keys.map((key) => key.toString("latin1")));
    const later = new Map<string, number | undefined>();
    for await (const { key, modRevision } of changesOfKeys(this.reader, this.keys, this.revision + 1, last)) {
      const name = key.toString("latin1");
      if (own.has(name)) later.set(name, modRevision && Math.min(modRevision, later.get(name) ?? last));
    }
    return later;
  }

  /**
   * Yields the keys as they were before the revision and at revision `last`, page by page. It reads only the values that may
   * be equal, so that a revision of any size costs little memory.
   */
  async *versions(last: number): AsyncGenerator<KeyVersions[], void> {
    const isCompared = ({ past, current }: KeyVersions): boolean =>
      past?.size === current?.size || markedDirectoryOf((past ?? current)!.key) !== undefined;
    for (let at = 0; at < this.keys.length; at += BATCH_STEPS) {
      const page = await this.read(this.keys.slice(at, at + BATCH_STEPS), last, false);
      const unread = page.filter((pair) => (pair.past ?? pair.current) !== undefined && isCompared(pair));
      yield [...new Set(page).difference(new Set(unread))];
      while (unread.length > 0) {
        const some: KvEntry[] = [];
        for (let bytes = 0; bytes < BATCH_BYTES && unread.length > 0; bytes += some.at(-1)!.size) {
          const { past, current } = unread.shift()!;
          some.push((past ?? current)!);
        }
        yield await this.read(
          some.map(({ key }) => key),
          last,
          true,
        );
      }
    }
  }

  /** Returns the keys whose marks the revision changed without writing the keys, as release 2.0 did, and that are unchanged since. */
  async retypedKeys(last: number, isSelected: (key: Buffer) => boolean): Promise<KvEntry[]> {
    const { reader, revision } = this;
    const directories = [...new Set(this.keys.flatMap((key) => markedDirectoryOf(key) ?? []))];
    const marksAt = (at: number): Promise<StoredMarks> => new StoredMarks(reader, at).read(directories);
    const [before, after] = await Promise.all([marksAt(revision - 1), marksAt(revision)]);
    const names = new Set(
      before.differencesTo(after).map(([directory, name]) => directory + nameOfEntry(name)),
    );
    const unwritten = names.difference(new Set(this.keys.map(String)));
    const keys = Array.from(unwritten, (key) => Buffer.from(key)).filter(
      (key) => key.length > 0 && isSelected(key),
    );
    const entries = await reader.lookUp(keys.sort(Buffer.compare), { revision: last });
    return entries.flatMap((entry) => (entry !== undefined && entry.modRevision < revision ? entry : []));
  }

  private async read(keys: readonly Buffer[], revision: number, values: boolean): Promise<KeyVersions[]> {
    const { reader } = this;
    const [past, current] = await Promise.all([
      // Revision 0 is the empty store, and cannot be read.
      this.revision === 1 ? [] : reader.lookUp(keys, { revision: this.revision - 1, values }),
      reader.lookUp(keys, { revision, values }),
    ]);
    return keys.map((_, at) => ({ past: past[at], current: current[at] }));
  }
}

/** Whether a key has its earlier value again. */
export function isRestored({ past, current }: KeyVersions): boolean {
  if (past === undefined || current === undefined) return past === current;
  return haveSameValue(past, current) && expiryOf(current) === "permanent";
}
