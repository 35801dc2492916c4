import { KV_ITEM_MAX, KV_LOOKS_MAX, KV_OPS_MAX, KvStatus } from "../../gen/kv.ts";
import type { KeySpan } from "../procedures.ts";
import { numberedKey } from "../transaction.ts";
import { toLatin1 } from "./latin1.ts";
import type { KeyChange, LocatedKey, Pair } from "./pairs.ts";

/**
 * The reason why a transaction cannot be applied.
 * Sessions store this message, so it must never be reworded (see `frozen-texts.ts`).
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

/** The refusal of a transaction whose deletions would have to pass over more than KV_LOOKS_MAX lock entries. */
export function tooManyLockEntries(): TransactionRefusal {
  return new TransactionRefusal(
    KvStatus.KV_TOO_LARGE,
    `the deletion would have to spare more than ${KV_LOOKS_MAX} lock entries; delete smaller ranges`,
  );
}

/** Passed instead of a lease id, to keep the key's current lease. */
export const SAME_LEASE = "same";

/** A placeholder for the transaction's own revision, which is known only after all its operations have run. */
export const THIS_REVISION = 0;

/** A pending change to one key. A null `value` deletes the key, or cancels its creation in the same transaction. */
export interface Drafted {
  readonly at: LocatedKey;
  value: Uint8Array | null;
  /** The eight-byte id of the lease to attach the key to, or undefined for no lease. */
  lease: Uint8Array | typeof SAME_LEASE | undefined;
}

/** The first keys of a span, in order. */
export interface FirstKeys {
  readonly keys: Uint8Array[];
  readonly more: boolean;
}

/** The read access to a store, at one revision, that a transaction's operations need. */
export interface DraftBase {
  /** Numbered keys get numbers above this one. */
  readonly lastNumber: number;
  get(key: Uint8Array): Pair | undefined;
  locate(key: Uint8Array): LocatedKey;
  /** Returns a key's create revision and version, which are both 0 if the key does not exist. */
  ageOf(at: LocatedKey): Pick<Pair, "createRevision" | "keyVersion">;
  /**
   * Returns the first `limit` keys of a span. They may be views that are valid only until the store changes.
   * @param hidden  existing keys of the span to skip, in key order
   * @param withoutLocks  whether to leave out lock entries too
   */
  keys(span: KeySpan, limit: number, hidden: readonly LocatedKey[], withoutLocks: boolean): FirstKeys;
}

/** A transaction's private view of the store: its uncommitted changes on top of one revision. */
export class Draft {
  private readonly base: DraftBase;
  /** The pending changes, indexed by their keys as latin1 strings. */
  private readonly drafted = new Map<string, Drafted>();
  /** The pending changes in key order. The array is built when the transaction first lists keys. */
  private ordered: Drafted[] | undefined;
  /** How many numbered keys this transaction has created. */
  private numbered = 0;

  constructor(base: DraftBase) {
    this.base = base;
  }

  /** Reads a key, including the transaction's changes so far. */
  get(key: Uint8Array): Pair | undefined {
    const drafted = this.drafted.get(toLatin1(key));
    if (drafted === undefined) return this.base.get(key);
    const { at, value } = drafted;
    if (value === null) return undefined;
    // A new key needs no special case: its `createRevision` is 0, the placeholder for this transaction's revision.
    const { createRevision, keyVersion } = this.base.ageOf(at);
    return { key, value, createRevision, modRevision: THIS_REVISION, keyVersion: keyVersion + 1 };
  }

  put(key: Uint8Array, value: Uint8Array, lease?: Drafted["lease"]): void {
    this.set(key, value, lease);
  }

  /** Puts a key that consists of `key` and a number that no transaction has used before. Returns the number. */
  putNumbered(key: Uint8Array, value: Uint8Array, lease?: Drafted["lease"]): number {
    const number = this.base.lastNumber + ++this.numbered;
    const numbered = numberedKey(key, number);
    // Do not overwrite an existing key with this number, which may have been imported or put by hand.
    if (this.has(numbered))
      throw new TransactionRefusal(
        KvStatus.KV_INVALID,
        `there is a key already that ends with the number ${number}: take another beginning`,
      );
    this.put(numbered, value, lease);
    return number;
  }

  /** Deletes a key, and returns whether it existed. */
  delete(key: Uint8Array): boolean {
    const exists = this.has(key);
    if (exists) this.set(key, null);
    return exists;
  }

  /** Returns the first `limit` keys of a span, including pending changes. The keys stay valid if the store changes. */
  keys({ start, end }: KeySpan, limit: number, withoutLocks: boolean = false): FirstKeys {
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
    const stored = this.base.keys({ start, end }, limit, hidden, withoutLocks);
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
   * Returns the transaction's net changes. A key that it created and then deleted is omitted.
   * @throws TransactionRefusal if the changes are too large for one revision
   */
  changes(): (Drafted & KeyChange)[] {
    const changes = [...this.drafted.values()].filter(
      ({ at, value }) => value !== null || at.modRevision !== 0,
    );
    // Reject a transaction with fewer changes than numbered keys, because a number would be used twice. The revision
    // advances by one per changed key, and the next transaction numbers its keys from there.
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

/** Returns how many of the sorted changes have a key less than `key`. */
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

/** Copies a key. `slice` would not copy a Buffer, but return a view. */
function copyOf(key: Uint8Array): Uint8Array {
  const copy = Buffer.allocUnsafe(key.length);
  copy.set(key);
  return copy;
}
