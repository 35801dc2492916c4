import { KV_LOOKS_MAX, KV_VALUE_MAX, type KvPair } from "../gen/kv.ts";
import type { KeySpan } from "../protocol/arguments.ts";
import { keyAfter } from "../protocol/key-prefix.ts";
import type { CheckedStore } from "../protocol/model/checks.ts";
import { type DraftBase, type FirstKeys, tooManyLockEntries } from "../protocol/model/draft.ts";
import { toLatin1 } from "../protocol/model/latin1.ts";
import type { LocatedKey } from "../protocol/model/pairs.ts";
import { unless } from "./errors.ts";
import { rangesOf, spanName } from "./keys.ts";
import { leaseIdOf } from "./leases.ts";
import { lockEntriesAmong } from "./lock-entries.ts";
import { type EtcdPair, pairsIn } from "./pair.ts";
import type { EtcdReader } from "./reader.ts";

/** Interrupts a computation that needs something which has not been fetched yet. */
class NotFetched {
  readonly fetch: () => Promise<unknown>;

  constructor(fetch: () => Promise<unknown>) {
    this.fetch = fetch;
  }
}

/** The first keys of a span, as they were fetched. */
export interface Listing extends FirstKeys {
  readonly span: KeySpan;
  readonly limit: number;
}

/**
 * A lazily fetched view of etcd at one revision, for the native engine's transaction logic. That logic is synchronous,
 * so `compute` runs it until it needs missing data, fetches the data, and runs it again.
 */
export class FetchedStore implements DraftBase, CheckedStore {
  lastNumber = 0;
  readonly reader: EtcdReader;
  /** Fetched pairs, possibly without values, by key in latin1. A key that does not exist maps to undefined. */
  private readonly heads = new Map<string, EtcdPair | undefined>();
  private readonly pairs = new Map<string, EtcdPair | undefined>();
  /** The pairs that keys-only range reads have returned, by key in latin1. They lack values and leases. */
  private readonly listed = new Map<string, EtcdPair>();
  /** Whether each listed key is a lock entry, as far as a deletion has needed to know. */
  private readonly lockFlags = new Map<string, boolean>();
  private readonly listings = new Map<string, Listing>();
  private readonly counts = new Map<string, number>();
  private readonly changes = new Map<string, boolean | "gone">();
  /** The most recently used listing. Its values are fetched in batches, because they are likely to be read in order. */
  private latest: Listing | undefined;

  constructor(reader: EtcdReader) {
    this.reader = reader;
  }

  /** Reruns `computation` until all the data that it needs has been fetched. It must have no side effects. */
  async compute<T>(computation: () => T): Promise<T> {
    for (;;) {
      try {
        return computation();
      } catch (thrown) {
        if (!(thrown instanceof NotFetched)) throw thrown;
        await thrown.fetch();
      }
    }
  }

  /** Treats a key as absent without reading it, for use when its current state cannot affect the result. */
  ignore(key: Uint8Array): void {
    this.heads.set(toLatin1(key), undefined);
  }

  /** Prefetches keys in one batch. This also fixes the reader's revision, unless all keys were passed to `ignore`. */
  async fetch(wanted: readonly { readonly key: Uint8Array; readonly keysOnly: boolean }[]): Promise<void> {
    const requests = new Map<string, (typeof wanted)[number]>();
    for (const request of wanted) {
      const name = toLatin1(request.key);
      const isKnown = request.keysOnly ? this.heads.has(name) || requests.has(name) : this.pairs.has(name);
      if (!isKnown) requests.set(name, request);
    }
    if (requests.size === 0 && (wanted.length > 0 || this.reader.revision !== 0)) return;
    const responses = await this.reader.read([...requests.values()]);
    for (const [at, [name, { keysOnly }]] of [...requests].entries()) {
      const [pair] = pairsIn(responses[at]);
      this.heads.set(name, pair);
      if (!keysOnly || pair === undefined) this.pairs.set(name, pair);
    }
  }

  head(key: Uint8Array): EtcdPair | undefined {
    const name = toLatin1(key);
    if (this.heads.has(name)) return this.heads.get(name);
    throw new NotFetched(() => this.fetch([{ key, keysOnly: true }]));
  }

  get(key: Uint8Array): EtcdPair | undefined {
    const name = toLatin1(key);
    if (this.pairs.has(name)) return this.pairs.get(name);
    throw new NotFetched(() => this.fetchValuesFrom(key));
  }

  locate(key: Uint8Array): LocatedKey {
    return { key, ref: 0, modRevision: this.revisionsOf(key)?.modRevision ?? 0 };
  }

  ageOf({ key }: LocatedKey): Pick<KvPair, "createRevision" | "keyVersion"> {
    return this.revisionsOf(key) ?? { createRevision: 0, keyVersion: 0 };
  }

  hasLease(key: Uint8Array, lease: Uint8Array): boolean {
    return this.head(key)?.lease === (lease.length === 0 ? "0" : leaseIdOf(lease));
  }

  keys(
    span: KeySpan,
    limit: number,
    hidden: readonly LocatedKey[],
    withoutLocks: boolean = false,
  ): FirstKeys {
    if (withoutLocks) return this.dataKeys(span, limit, hidden);
    const known = this.listingOf(span);
    const needed = limit + hidden.length;
    if (known === undefined || (known.more && known.limit < needed))
      throw new NotFetched(() => this.fetchKeys(span, needed));
    this.latest = known;
    let next = 0;
    const keys = known.keys.slice(0, needed + 1).filter((key) => {
      const isHidden = next < hidden.length && Buffer.compare(key, hidden[next]!.key) === 0;
      if (isHidden) next += 1;
      return !isHidden;
    });
    return { keys: keys.slice(0, limit), more: known.more || keys.length > limit };
  }

  /** Returns the keys fetched so far for a range, or undefined if the range has not been listed. */
  listingOf(span: KeySpan): Listing | undefined {
    return this.listings.get(spanName(span));
  }

  count(span: KeySpan): number {
    return fetched(this.counts, spanName(span), () => this.reader.count(span));
  }

  changedSince(span: KeySpan, revision: number): boolean | "gone" {
    if (revision >= this.reader.revision) return false;
    return fetched(this.changes, `${revision} ${spanName(span)}`, async () => {
      const newer = { minModRevision: revision + 1, limit: 1, keysOnly: true };
      const responses = await this.reader.read(rangesOf(span).map((range) => ({ ...range, ...newer })));
      if (responses.flatMap(pairsIn).length > 0) return true;
      // Every current key already existed at `revision`, so a different count means that keys were deleted.
      const before = await this.reader.at(Math.max(1, revision)).count(span).catch(unless("COMPACTED"));
      return before === undefined ? "gone" : before !== (await this.reader.count(span));
    });
  }

  /** Returns the first `limit` keys of a range that are not lock entries, and whether more such keys follow. */
  private dataKeys(span: KeySpan, limit: number, hidden: readonly LocatedKey[]): FirstKeys {
    for (let wanted = limit + 1; ; wanted *= 2) {
      const { keys, more } = this.keys(span, wanted, hidden);
      const unknown = keys.map(toLatin1).filter((name) => !this.lockFlags.has(name));
      if (unknown.length > 0) throw new NotFetched(() => this.fetchLockFlags(unknown));
      const data = keys.filter((key) => !this.lockFlags.get(toLatin1(key)));
      if (data.length > limit || !more) return { keys: data.slice(0, limit), more: data.length > limit };
      if (keys.length - data.length > KV_LOOKS_MAX) throw tooManyLockEntries();
    }
  }

  private async fetchLockFlags(names: readonly string[]): Promise<void> {
    const pairs = names.map((name) => this.listed.get(name)!);
    const locks = new Set(await lockEntriesAmong(this.reader, pairs));
    for (const pair of pairs) this.lockFlags.set(toLatin1(pair.key), locks.has(pair));
  }

  private revisionsOf(key: Uint8Array): KvPair | undefined {
    return this.listed.get(toLatin1(key)) ?? this.head(key);
  }

  private async fetchKeys(span: KeySpan, limit: number): Promise<void> {
    const { pairs, more } = await this.reader.page(span, { limit, keysOnly: true });
    for (const pair of pairs) this.listed.set(toLatin1(pair.key), pair);
    this.listings.set(spanName(span), { span, limit, keys: pairs.map(({ key }) => key), more });
  }

  private async fetchValuesFrom(key: Uint8Array): Promise<void> {
    const { keys = [] } = this.latest ?? {};
    const at = keys.findIndex((listed) => Buffer.compare(listed, key) === 0);
    if (at === -1) return this.fetch([{ key, keysOnly: false }]);
    const span = { start: key, end: keyAfter(keys.at(-1)!) };
    const { pairs } = await this.reader.fill(span, { limit: keys.length - at }, KV_VALUE_MAX);
    for (const pair of pairs) this.pairs.set(toLatin1(pair.key), pair);
  }
}

function fetched<T>(known: Map<string, T>, name: string, fetch: () => Promise<T>): T {
  if (known.has(name)) return known.get(name)!;
  throw new NotFetched(async () => known.set(name, await fetch()));
}
