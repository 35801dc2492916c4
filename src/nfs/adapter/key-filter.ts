/** The filter's size in bits, just under 8 MiB. It is prime, so that all bits of a key affect its position. */
const BITS = 2n ** 26n - 5n;

/** A Bloom filter with one hash function. It can prove that a key was never added. */
export class KeyFilter {
  private readonly bytes = new Uint8Array(Math.ceil(Number(BITS) / 8));

  add(key: bigint): void {
    const bit = Number(key % BITS);
    this.bytes[bit >> 3]! |= 1 << (bit & 7);
  }

  mayHave(key: bigint): boolean {
    const bit = Number(key % BITS);
    return (this.bytes[bit >> 3]! & (1 << (bit & 7))) !== 0;
  }
}
