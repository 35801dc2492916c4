/** A key with its value at some revision. The byte arrays are views of immutable memory. */
export interface Pair {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly createRevision: number;
  readonly modRevision: number;
  /** 1 when the key was created, +1 with each change. */
  readonly keyVersion: number;
}

export function bytesOf(pair: Pair | null): number {
  return pair === null ? 0 : pair.key.length + pair.value.length;
}

/** The result of looking up a key in the index. A condition and its write share it, which saves a second lookup. */
export interface LocatedKey {
  readonly key: Uint8Array;
  /** The key's address in the index, or 0 if the index has no entry for the key. */
  readonly ref: number;
  /** The revision that last changed the key, or 0 if the key does not exist. */
  readonly modRevision: number;
  /** The key's hash in the index, if the store has one. It saves hashing a new key again when the key is added. */
  readonly hash?: number;
}

/** A put or deletion of one key. */
export interface KeyChange {
  readonly at: LocatedKey;
  /** The new value, or null to delete the key. */
  readonly value: Uint8Array | null;
}

/** The remaining budget of keys or changes to examine. */
export interface Looks {
  left: number;
}
