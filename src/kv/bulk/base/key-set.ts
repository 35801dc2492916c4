import { randomInt } from "node:crypto";
import { type HashKey, keyHash } from "../../record-format/key-hash.ts";

const secret = (): HashKey => ({ low: randomInt(2 ** 32), high: randomInt(2 ** 32) });

/** A set of keys that stores a 64-bit hash of each. With a million keys, a collision has a chance below 10^-7. */
export class KeySet {
  private readonly secrets = [secret(), secret()] as const;
  /** An open-addressing hash table, with two 32-bit words per slot. A free slot holds zeros. */
  private slots = new Uint32Array(2 << 10);
  private size = 0;

  /** Adds a key. Returns false if the set already contained it. */
  add(key: Uint8Array): boolean {
    if (++this.size * 8 > this.slots.length * 3) this.grow();
    const [first, second] = this.hashOf(key);
    return this.put(first, second);
  }

  has(key: Uint8Array): boolean {
    return this.slots[this.slotOf(...this.hashOf(key)) + 1] !== 0;
  }

  private hashOf(key: Uint8Array): [number, number] {
    const [first, second] = this.secrets;
    return [keyHash(key, 0, key.length, first) >>> 0, keyHash(key, 0, key.length, second) >>> 0 || 1];
  }

  private slotOf(first: number, second: number): number {
    const { slots } = this;
    const mask = slots.length - 2;
    let at = first & mask;
    while (slots[at + 1] !== 0 && (slots[at] !== first || slots[at + 1] !== second)) at = (at + 2) & mask;
    return at;
  }

  private put(first: number, second: number): boolean {
    const at = this.slotOf(first, second);
    const isNew = this.slots[at + 1] === 0;
    this.slots[at] = first;
    this.slots[at + 1] = second;
    return isNew;
  }

  private grow(): void {
    const old = this.slots;
    this.slots = new Uint32Array(2 * old.length);
    for (let at = 0; at < old.length; at += 2) if (old[at + 1] !== 0) this.put(old[at]!, old[at + 1]!);
  }
}
