import type { HashedRevision } from "../checkpoint-writer.ts";

/** Two marks are at least this share of the marked range apart, so that there are at most a few thousand. */
const SPACING_SHARE = 1 / 256;

/** The state of the store's rolling hash at some of the checkpoints since the start. */
export class HashMarks {
  private readonly marks: HashedRevision[] = [];

  note(mark: HashedRevision): void {
    const first = this.marks[0]?.revision ?? 0;
    const last = this.marks.at(-1)?.revision ?? 0;
    if (mark.revision - last > SPACING_SHARE * (last - first)) this.marks.push(mark);
  }

  /** Returns the latest mark up to a revision, if there is any. */
  latestUpTo(revision: number): HashedRevision | undefined {
    return this.marks.findLast((mark) => mark.revision <= revision);
  }

  forgetUpTo(revision: number): void {
    this.marks.splice(0, this.marks.findLastIndex((mark) => mark.revision <= revision) + 1);
  }
}
