/** The number of hashes to keep: half a second of revisions at full speed. A healthy server lags by less. */
const KEPT = 1 << 14;

/**
 * The store's hash at each recent revision, for comparison with other servers. It is empty while a snapshot is being
 * loaded.
 */
export class RecentHashes {
  private readonly hashes = new Float64Array(KEPT);
  private first = 0;
  private last = -1;

  /** The latest revision that has a hash, or undefined if there is none. */
  get latest(): number | undefined {
    return this.last < this.first ? undefined : this.last;
  }

  /** Records the hash at `revision`. Revisions must be consecutive, except after `forget`. */
  note(revision: number, hash: number): void {
    if (this.last < this.first) this.first = revision;
    this.last = revision;
    this.hashes[revision % KEPT] = hash;
  }

  forget(): void {
    this.first = 0;
    this.last = -1;
  }

  /** Returns the hash at `revision`, or undefined if that revision is not among the recent ones. */
  at(revision: number): number | undefined {
    const isKept = revision >= this.first && revision <= this.last && revision > this.last - KEPT;
    return isKept ? this.hashes[revision % KEPT] : undefined;
  }
}
