/**
 * This folder reads keys and their history, and selects which to read. It writes nothing. Start reading at `StoreReader`.
 */
import { pooledBytes } from "../../client/arguments/argument-copies.ts";
import type { KvRangeOptions } from "../../client/arguments/call-options.ts";
import type { Delivery } from "../../client/calls/delivery.ts";
import { hasCode, isForbidden } from "../../client/calls/try-failure.ts";
import { type KvEntry, listEntries } from "../../client/keys/entries.ts";
import type { KvSpanOptions } from "../../client/keys/transaction.ts";
import type { KvClient } from "../../client/kv-client.ts";
import { KV_ENTRIES, KV_MAY_READ, KV_WHOAMI, KvConsistency, type KvHeader } from "../../gen/kv.ts";
import type { KeySpan } from "../../protocol/arguments.ts";
import { Allowance } from "../../protocol/model/allowance.ts";
import type { Findings } from "../base/findings.ts";
import { spanAround } from "../base/key-prefix.ts";
import type { StoredValue } from "../base/steps.ts";

/** The calls that bulk changes make. */
export interface BulkClient extends Pick<KvClient, "count" | "delivery" | "entry" | "list" | "log" | "txn"> {
  readonly access: Pick<KvClient["access"], "whoami">;
  readonly leases: Pick<KvClient["leases"], "grant" | "revoke">;
}

export interface EntryPage {
  readonly entries: readonly KvEntry[];
  readonly more: boolean;
  readonly revision: number;
}

/** The entry of a key to be written. A missing key is "deleted" if it existed when the change started. */
export type Target = KvEntry | undefined | "deleted";

interface LookUpOptions {
  readonly values?: boolean;
  readonly revision?: number;
}

export type PageOptions = KvRangeOptions & LookUpOptions;

const NO_VALUE = Buffer.alloc(0);

export function hasValue(entry: KvEntry | undefined, value: Buffer): boolean {
  return entry?.size === value.length && entry.value.equals(value);
}

/** Whether two entries are known to have the same value. An entry that was read without its value has none. */
export function haveSameValue(a: KvEntry, b: KvEntry): boolean {
  return a.size === b.size && hasValue(a, b.value);
}

/** A gateway's own permissions in etcd can be narrower than the user's, and etcd can hold values that are too large. */
export function ignoreUnreadable(error: unknown): undefined {
  if (!isForbidden(error) && !hasCode(error, "TOO_LARGE")) throw error;
}

/** Reads keys with their expiry, for bulk changes. */
export class StoreReader<Client extends BulkClient = BulkClient> {
  readonly kv: Client;
  private gateway: Promise<boolean> | undefined;
  private allowance: Promise<Allowance | undefined> | undefined;

  constructor(kv: Client) {
    this.kv = kv;
  }

  /** Returns the store's current revision. The user needs permission to read `span`. */
  async revision(span: KvSpanOptions): Promise<number> {
    return (await this.firstPage({ ...span, limit: 1 })).revision;
  }

  /** Returns the store's current revision to any user. */
  async revisionWithoutKey(): Promise<number> {
    return (await this.header(KvConsistency.KV_LINEARIZABLE)).revision;
  }

  /** Reads a key range at one revision. Lock keys are included by default, because bulk commands mark or report them. */
  async *pages({ values = false, ...range }: PageOptions): AsyncGenerator<EntryPage, void> {
    const withLocks = range.withoutLocks !== true;
    const options = { ...range, values, withLocks };
    const deliver = (): Delivery => this.kv.delivery(KV_ENTRIES, options);
    for await (const { entries, next, revision } of listEntries(deliver, options, pooledBytes))
      yield { entries, more: next !== undefined, revision };
  }

  /**
   * Returns the entry of each key. One range read finds keys that are neighbours, and the rest are read one by one.
   * @param compared  the new values, if the caller only needs `hasValue`. Other values are then dropped to save memory.
   */
  async lookUp(
    keys: readonly Buffer[],
    options: LookUpOptions = {},
    compared?: readonly { readonly value: Buffer }[],
  ): Promise<(KvEntry | undefined)[]> {
    if (keys.length === 0) return [];
    const span = spanAround(keys);
    const range = { ...options, ...span, limit: 2 * keys.length };
    // The keys are read one by one if the range includes other keys that are forbidden or too large.
    const page = (await this.may(KV_MAY_READ, span))
      ? await this.firstPage(range).catch(ignoreUnreadable)
      : undefined;
    const { entries = [], more = true } = page ?? {};
    if (entries.length === 0 && !more) return keys.map(() => undefined);
    if (entries.length === keys.length && entries.every(({ key }, at) => key.equals(keys[at]!)))
      return [...entries];
    const byKey = new Map(entries.map((entry) => [entry.key.toString("latin1"), entry]));
    const found = keys.map((key) => byKey.get(key.toString("latin1")));
    if (!more) return found;
    const last = entries.at(-1)?.key;
    const unread = [...keys.keys()].filter((at) => last === undefined || keys[at]!.compare(last) > 0);
    await Promise.all(
      unread.map(async (at) => {
        const entry = await this.kv.entry(keys[at]!, options);
        const differs =
          entry !== undefined && compared !== undefined && !hasValue(entry, compared[at]!.value);
        found[at] = differs ? { ...entry, value: NO_VALUE } : entry;
      }),
    );
    return found;
  }

  /**
   * Marks the missing keys that existed at the revision at which the change started.
   * @param entries  the current entry of each key
   */
  async markDeletedSince(
    { revision, findings }: { readonly revision: number; readonly findings: Findings },
    keys: readonly Buffer[],
    entries: readonly (KvEntry | undefined)[],
  ): Promise<readonly Target[]> {
    if (revision === 0 || findings.has("startCompacted")) return entries;
    try {
      const missing = keys.filter((_, at) => entries[at] === undefined);
      const past = await this.lookUp(missing, { revision });
      let next = 0;
      return entries.map((entry) => entry ?? (past[next++] === undefined ? undefined : "deleted"));
    } catch (error) {
      // Continue, because a busy store can compact the starting revision while a slow input is read.
      if (!hasCode(error, "COMPACTED")) throw error;
      findings.add("startCompacted");
      return entries;
    }
  }

  /** Reads values that all have the same revision. */
  async valuesOf(stored: readonly StoredValue[]): Promise<Buffer[]> {
    const keys = stored.map(({ key }) => key);
    const revision = stored[0]?.revision ?? 0;
    const entries = await this.lookUp(keys, { values: true, revision }).catch(async (error: unknown) => {
      // A key that has not changed since still has its value after a compaction.
      const latest = hasCode(error, "COMPACTED") ? await this.lookUp(keys, { values: true }) : [undefined];
      if (latest.every((entry) => entry !== undefined && entry.modRevision <= revision)) return latest;
      throw error;
    });
    return entries.map((entry) => entry!.value);
  }

  /** Whether the user has a permission for all keys of a range. Trying it out would be logged as a denial. */
  async may(right: number, span: KeySpan): Promise<boolean> {
    this.allowance ??= this.kv.access
      .whoami()
      .then(({ unrestricted, rights }) => (unrestricted ? undefined : new Allowance(rights)));
    return (await this.allowance)?.gapIn(span, right) === undefined;
  }

  /** Returns true if the server is a gateway to etcd. */
  isGateway(): Promise<boolean> {
    this.gateway ??= this.header(KvConsistency.KV_SERIALIZABLE).then((header) => header.server === 0);
    return this.gateway;
  }

  private async header(consistency: KvConsistency): Promise<KvHeader> {
    return (await this.kv.delivery(KV_WHOAMI, {}).carryOut(KV_WHOAMI, { consistency })).header;
  }

  async firstPage(options: PageOptions): Promise<EntryPage> {
    return (await this.pages(options).next()).value!;
  }
}

/** Reads the store as it was at one revision, unless a read names another. A plan then depends on nothing that came later. */
export class PinnedReader extends StoreReader {
  readonly pinned: number;

  constructor(kv: BulkClient, revision: number) {
    super(kv);
    this.pinned = revision;
  }

  override async *pages(options: PageOptions): AsyncGenerator<EntryPage, void> {
    const revision = options.revision || this.pinned;
    // Revision 0 is the empty store. In a request, it would mean the latest revision.
    if (revision === 0) yield { entries: [], more: false, revision };
    else yield* super.pages({ ...options, revision });
  }

  override async lookUp(
    ...[keys, options, compared]: Parameters<StoreReader["lookUp"]>
  ): Promise<(KvEntry | undefined)[]> {
    const revision = options?.revision || this.pinned;
    return revision === 0
      ? keys.map(() => undefined)
      : super.lookUp(keys, { ...options, revision }, compared);
  }
}
