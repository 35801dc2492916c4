import { KV_ITEM_MAX, KV_OPS_MAX, KvStatus } from "../../gen/kv.ts";
import type { KeySpan } from "../procedures.ts";
import { numberedKey } from "../transaction.ts";
import { toLatin1 } from "./latin1.ts";
import type { KeyChange, LocatedKey, Pair } from "./pairs.ts";

/**
 * The reason why a transaction cannot be applied.
 * Sessions store this message, so it must never be reworded (see `refusal.ts`).
 */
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
  readonly at: LocatedKey;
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
  locate(key: Uint8Array): LocatedKey;
  /** Zeros for a key that does not exist. */
  ageOf(at: LocatedKey): Pick<Pair, "createRevision" | "keyVersion">;
  /**
   * The keys may be views that are valid until the store changes.
   * @param hidden  keys of the span that exist and are left out, in order
   */
  keys(span: KeySpan, limit: number, hidden: readonly LocatedKey[]): FirstKeys;
}

/** The store as of some revision, with changes on top that nobody else sees. */
export class Draft {
  private readonly base: DraftBase;
  /** By their keys, in latin1. */
  private readonly drafted = new Map<string, Drafted>();
  /** The same in the order of the keys, from the first listing on. */
  private ordered: Drafted[] | undefined;
  /** How many numbers it has given. */
  private numbered = 0;

  constructor(base: DraftBase) {
    this.base = base;
  }

  /** The pair as the transaction sees it by now. */
  get(key: Uint8Array): Pair | undefined {
    const drafted = this.drafted.get(toLatin1(key));
    if (drafted === undefined) return this.base.get(key);
    const { at, value } = drafted;
    if (value === null) return undefined;
    // For a new key that is 0, and so `THIS_REVISION`.
    const { createRevision, keyVersion } = this.base.ageOf(at);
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
    if (this.has(numbered))
      throw new TransactionRefusal(
        KvStatus.KV_INVALID,
        `there is a key already that ends with the number ${number}: take another beginning`,
      );
    this.put(numbered, value, lease);
    return number;
  }

  /** Returns whether there was such a key. */
  delete(key: Uint8Array): boolean {
    const exists = this.has(key);
    if (exists) this.set(key, null);
    return exists;
  }

  /** The keys of a span in their order, `limit` at most. They do not change when the store does. */
  keys({ start, end }: KeySpan, limit: number): FirstKeys {
    const hidden: LocatedKey[] = [];
    const added: Uint8Array[] = [];
    this.ordered ??= [...this.drafted.values()].sort((a, b) => Buffer.compare(a.at.key, b.at.key));
    const { ordered } = this;
    const last = end.length === 0 ? ordered.length : rankIn(ordered, end);
    for (let rank = rankIn(ordered, start); rank < last; rank++) {
      const { at, value } = ordered[rank]!;
      if (value === null && at.modRevision !== 0) hidden.push(at);
      else if (value !== null && at.modRevision === 0) added.push(at.key);
    }
    const stored = this.base.keys({ start, end }, limit, hidden);
    const keys: Uint8Array[] = [];
    let next = 0;
    for (const found of stored.keys) {
      while (keys.length <= limit && next < added.length && Buffer.compare(added[next]!, found) < 0)
        keys.push(added[next++]!);
      keys.push(copyOf(found));
    }
    while (keys.length <= limit && next < added.length) keys.push(added[next++]!);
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

  private has(key: Uint8Array): boolean {
    const drafted = this.drafted.get(toLatin1(key));
    return drafted === undefined ? this.base.locate(key).modRevision !== 0 : drafted.value !== null;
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
    this.ordered?.splice(rankIn(this.ordered, key), 0, first);
  }
}

/** How many of the keys that were changed come before this one. */
function rankIn(ordered: readonly Drafted[], key: Uint8Array): number {
  let low = 0;
  let high = ordered.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (Buffer.compare(ordered[middle]!.at.key, key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** `slice` of a Buffer would be a view. */
function copyOf(key: Uint8Array): Uint8Array {
  const copy = Buffer.allocUnsafe(key.length);
  copy.set(key);
  return copy;
}
