/**
 * A server at full speed makes this many revisions in half a second. When all is well, no other one is
 * further behind.
 */
const KEPT = 1 << 14;

/**
 * The store's hash at each of its latest revisions, to be compared with what other servers had there. None is
 * known as long as a snapshot is being taken in.
 */
export class RecentHashes {
  private readonly hashes = new Float64Array(KEPT);
  private first = 0;
  private last = -1;

  /** Of the latest revision that is known; undefined: none is. */
  get latest(): number | undefined {
    return this.last < this.first ? undefined : this.last;
  }

  /** The store has come to `revision`: the next one, or any after `forget`. */
  note(revision: number, hash: number): void {
    if (this.last < this.first) this.first = revision;
    this.last = revision;
    this.hashes[revision % KEPT] = hash;
  }

  forget(): void {
    this.first = 0;
    this.last = -1;
  }

  /** The hash that the store had at `revision`; undefined: that is not known, or not any more. */
  at(revision: number): number | undefined {
    const isKept = revision >= this.first && revision <= this.last && revision > this.last - KEPT;
    return isKept ? this.hashes[revision % KEPT] : undefined;
  }
}
