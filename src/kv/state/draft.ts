import { KV_ITEM_MAX, KV_OPS_MAX, KvStatus } from "../gen/kv.ts";
import type { KeySpan } from "../procedures.ts";
import { toLatin1 } from "../store/latin1.ts";
import type { KeyChange, KeyPlace, Pair } from "../store/pairs.ts";
import { numberedKey } from "../transaction.ts";

/** Why a transaction cannot be carried out. */
export class TransactionRefusal extends Error {
  override readonly name: string = "TransactionRefusal";
  readonly status:
    | typeof KvStatus.KV_INVALID
    | typeof KvStatus.KV_TOO_LARGE
    | typeof KvStatus.KV_COMPACTED
    | typeof KvStatus.KV_GONE;

  constructor(status: TransactionRefusal["status"], message: string) {
    super(message);
    this.status = status;
  }
}

/** The key stays bound to what it is bound to. */
export const SAME_LEASE = "same";

/** Stands for the revision that the transaction makes: it is known when all its changes are. */
export const THIS_REVISION = 0;

/** A `value` of null: the key is to be deleted, or never to have been. */
export interface Drafted {
  readonly at: KeyPlace;
  value: Uint8Array | null;
  /** The lease that the key is to be bound to, as eight bytes; undefined: none. */
  lease: Uint8Array | typeof SAME_LEASE | undefined;
}

/** The first keys of a span, in order. */
export interface FirstKeys {
  readonly keys: Uint8Array[];
  readonly more: boolean;
}

/** A store as of one revision, as far as the operations of a transaction read it. */
export interface DraftBase {
  /** Numbered keys get numbers above this one. */
  readonly lastNumber: number;
  get(key: Uint8Array): Pair | undefined;
  locate(key: Uint8Array): KeyPlace;
  /** The keys may be views that are valid until the store changes. */
  keys(span: KeySpan, limit: number): FirstKeys;
}

/** The store as of some revision, with changes on top that nobody else sees. */
export class Draft {
  private readonly base: DraftBase;
  /** By their keys, in latin1. */
  private readonly drafted = new Map<string, Drafted>();
  /** The same in the order of the keys. */
  private readonly ordered: Drafted[] = [];
  /** How many numbers it has given. */
  private numbered = 0;

  constructor(base: DraftBase) {
    this.base = base;
  }

  /** The pair as the transaction sees it by now. */
  get(key: Uint8Array): Pair | undefined {
    const drafted = this.drafted.get(toLatin1(key));
    if (drafted === undefined) return this.base.get(key);
    const { value } = drafted;
    if (value === null) return undefined;
    const { createRevision = THIS_REVISION, keyVersion = 0 } = this.base.get(key) ?? {};
    return { key, value, createRevision, modRevision: THIS_REVISION, keyVersion: keyVersion + 1 };
  }

  put(key: Uint8Array, value: Uint8Array, lease?: Drafted["lease"]): void {
    this.set(key, value, lease);
  }

  /** Returns the number that the key ends with: no transaction has given it before. */
  putNumbered(key: Uint8Array, value: Uint8Array, lease?: Drafted["lease"]): number {
    const number = this.base.lastNumber + ++this.numbered;
    const numbered = numberedKey(key, number);
    // It came from another store, or somebody chose it. It must not get lost.
    if (this.get(numbered) !== undefined)
      throw new TransactionRefusal(
        KvStatus.KV_INVALID,
        `there is a key already that ends with the number ${number}: take another beginning`,
      );
    this.put(numbered, value, lease);
    return number;
  }

  /** Returns whether there was such a key. */
  delete(key: Uint8Array): boolean {
    const drafted = this.drafted.get(toLatin1(key));
    const exists = drafted === undefined ? this.base.locate(key).modRevision !== 0 : drafted.value !== null;
    if (exists) this.set(key, null);
    return exists;
  }

  /** The keys of a span in their order, `limit` at most. They do not change when the store does. */
  keys({ start, end }: KeySpan, limit: number): FirstKeys {
    const drafted = this.ordered.slice(this.rankOf(start), end.length === 0 ? undefined : this.rankOf(end));
    // Each deletion may hide one of the stored keys.
    const deletions = drafted.filter(({ value }) => value === null).length;
    const stored = this.base.keys({ start, end }, limit + deletions);
    const keys: Uint8Array[] = [];
    let next = 0;
    const takeDrafted = (): void => {
      const { at, value } = drafted[next++]!;
      if (value !== null) keys.push(at.key);
    };
    for (const found of stored.keys) {
      let order = -1;
      while (next < drafted.length && order < 0) {
        order = Buffer.compare(drafted[next]!.at.key, found);
        if (order <= 0) takeDrafted();
      }
      if (order !== 0) keys.push(Uint8Array.from(found));
      if (keys.length > limit) break;
    }
    while (next < drafted.length && keys.length <= limit) takeDrafted();
    return { keys: keys.slice(0, limit), more: stored.more || keys.length > limit };
  }

  /**
   * What it comes to: a key that was not there before, and is not now, did not change.
   * @throws TransactionRefusal when there is more than one revision can have
   */
  changes(): (Drafted & KeyChange)[] {
    const changes = [...this.drafted.values()].filter(
      ({ at, value }) => value !== null || at.modRevision !== 0,
    );
    // Each key that changes takes a number, so the next transaction begins after those that were given here.
    if (changes.length < this.numbered)
      throw new TransactionRefusal(
        KvStatus.KV_INVALID,
        "a key that it has put with a number is deleted again in the same transaction",
      );
    const bytes = changes.reduce((sum, { at, value }) => sum + at.key.length + (value?.length ?? 0), 0);
    if (bytes <= KV_ITEM_MAX) return changes;
    throw new TransactionRefusal(
      KvStatus.KV_TOO_LARGE,
      `the keys and values that it changes have ${bytes} bytes; there may be ${KV_ITEM_MAX}`,
    );
  }

  private set(key: Uint8Array, value: Uint8Array | null, lease?: Drafted["lease"]): void {
    const name = toLatin1(key);
    const drafted = this.drafted.get(name);
    if (drafted !== undefined) {
      drafted.value = value;
      if (lease !== SAME_LEASE) drafted.lease = lease;
      return;
    }
    if (this.drafted.size === KV_OPS_MAX)
      throw new TransactionRefusal(
        KvStatus.KV_TOO_LARGE,
        `a transaction changes ${KV_OPS_MAX} keys at most; use several`,
      );
    const first = { at: this.base.locate(key), value, lease };
    this.drafted.set(name, first);
    this.ordered.splice(this.rankOf(key), 0, first);
  }

  /** How many of the keys that were changed come before this one. */
  private rankOf(key: Uint8Array): number {
    let low = 0;
    let high = this.ordered.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (Buffer.compare(this.ordered[middle]!.at.key, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
