/**
 * An approximate LRU cache with two generations. It keeps the most recently used entries up to a total weight of
 * at least `limit`, and at most about twice `limit`.
 */
export class LruCache<Key, Value> {
  private readonly limit: number;
  private readonly weightOf: (value: Value) => number;
  private young = new Map<Key, Value>();
  private old = new Map<Key, Value>();
  private weight = 0;

  constructor(limit: number, weightOf: (value: Value) => number = () => 1) {
    this.limit = limit;
    this.weightOf = weightOf;
  }

  get(key: Key): Value | undefined {
    const young = this.young.get(key);
    if (young !== undefined) return young;
    const old = this.old.get(key);
    if (old !== undefined) this.set(key, old);
    return old;
  }

  set(key: Key, value: Value): void {
    this.delete(key);
    if (this.weight >= this.limit) {
      this.old = this.young;
      this.young = new Map();
      this.weight = 0;
    }
    this.young.set(key, value);
    this.weight += this.weightOf(value);
  }

  delete(key: Key): void {
    const young = this.young.get(key);
    if (young !== undefined) this.weight -= this.weightOf(young);
    this.young.delete(key);
    this.old.delete(key);
  }
}
