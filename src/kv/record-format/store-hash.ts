/** The internal state of a `StoreHash`, as two 32-bit words. */
export interface HashState {
  readonly hashLow: number;
  readonly hashHigh: number;
}

/**
 * A rolling hash of the store's history. The same records in the same order give the same hash. A single differing
 * record goes undetected with a probability of about 2^-32.
 *
 * Its input is the records' CRC-32s, which are computed anyway. Two 32-bit lanes are mixed by multiplication with odd
 * constants (the golden ratio, and the first constant of MurmurHash3's finalizer), which loses no state. The value
 * exposes 53 bits, so that it is a safe integer.
 */
export class StoreHash {
  private low = 0x9e37_79b1 | 0;
  private high = 0x85eb_ca6b | 0;

  /** Recreates a hash from its saved state. */
  static of({ hashLow, hashHigh }: HashState): StoreHash {
    const hash = new StoreHash();
    hash.low = hashLow | 0;
    hash.high = hashHigh | 0;
    return hash;
  }

  /** The full state, to resume from later. */
  get state(): HashState {
    return { hashLow: this.low >>> 0, hashHigh: this.high >>> 0 };
  }

  add(recordChecksum: number): void {
    const low = Math.imul(this.low ^ recordChecksum, 0x9e37_79b1);
    this.low = low ^ (low >>> 15);
    const high = Math.imul(this.high + this.low, 0x85eb_ca6b);
    this.high = high ^ (high >>> 13);
  }

  /** An independent copy. */
  copy(): StoreHash {
    const copy = new StoreHash();
    copy.low = this.low;
    copy.high = this.high;
    return copy;
  }

  /** The hash as an integer from 0 to 2^53 − 1. */
  get value(): number {
    return (this.high >>> 11) * 0x1_0000_0000 + (this.low >>> 0);
  }
}

/**
 * Mixes an integer of up to 53 bits into a 32-bit hash. A sum of such hashes is an order-independent hash of a set.
 * Servers of different releases compare these sums, so this function must never change.
 */
export function mixed(hash: number, number: number): number {
  const low = Math.imul(hash ^ number, 0x9e37_79b1);
  const high = Math.imul(low ^ (low >>> 15) ^ (number / 0x1_0000_0000), 0x85eb_ca6b);
  return high ^ (high >>> 13);
}

/** A revision, and the hash of all records up to there. */
export interface HashedRevision {
  readonly revision: number;
  readonly hash: StoreHash;
}
