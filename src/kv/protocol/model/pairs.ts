/** A key with its value, as of some revision. Views of memory that does not change. */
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

/** A key and what the index knows of it: one search for a condition and the write that depends on it. */
export interface LocatedKey {
  readonly key: Uint8Array;
  /** 0: there never was such a key. */
  readonly ref: number;
  /** The revision that last changed the key; 0: there is no such key. */
  readonly modRevision: number;
}

/** What a key is to be. */
export interface KeyChange {
  readonly at: LocatedKey;
  /** null: it is to be deleted. */
  readonly value: Uint8Array | null;
}

/** The remaining budget of keys or changes to examine. */
export interface Looks {
  left: number;
}
