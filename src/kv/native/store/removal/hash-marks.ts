import type { HashedRevision } from "../../../record-format/store-hash.ts";

/** A plan scans from the last mark to the end of its range, which is then about a 256th of the history at most. */
const MARKS_MAX = 512;

/**
 * The state of the store's rolling hash at some revisions, spread evenly over the history. They come from checkpoints,
 * from the records that a start or a snapshot loads, and from the saved key index.
 */
export class HashMarks {
  private readonly marks: HashedRevision[];

  /** @param marks in ascending order */
  constructor(marks: readonly HashedRevision[] = []) {
    this.marks = [...marks];
  }

  get all(): HashedRevision[] {
    return [...this.marks];
  }

  note({ revision, hash }: HashedRevision): void {
    if (revision <= (this.marks.at(-1)?.revision ?? 0)) return;
    this.marks.push({ revision, hash: hash.copy() });
    if (this.marks.length > MARKS_MAX) this.forgetMostCrowded();
  }

  /** Returns the latest mark up to a revision, if there is any. */
  latestUpTo(revision: number): HashedRevision | undefined {
    return this.marks.findLast((mark) => mark.revision <= revision);
  }

  forgetUpTo(revision: number): void {
    this.marks.splice(0, this.marks.findLastIndex((mark) => mark.revision <= revision) + 1);
  }

  /** Forgets the mark whose neighbours are closest to each other. */
  private forgetMostCrowded(): void {
    const { marks } = this;
    const gapWithout = (at: number): number => marks[at + 1]!.revision - marks[at - 1]!.revision;
    let crowded = 1;
    for (let at = 2; at < marks.length - 1; at++) if (gapWithout(at) < gapWithout(crowded)) crowded = at;
    marks.splice(crowded, 1);
  }
}
