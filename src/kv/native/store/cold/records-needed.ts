import type { SpanToLoad } from "../format/record-loader.ts";

/** Interrupts a read that would wait for the disk. It is no `Error`, because a stack trace would cost more than the read. */
export class RecordsNeeded {
  /** A range to scan, or the record that is missing, followed by those that the reader expects to need next. */
  readonly wanted: SpanToLoad | readonly number[];

  constructor(wanted: SpanToLoad | readonly number[]) {
    this.wanted = wanted;
  }

  /** The single records that are wanted. A range has none. */
  get revisions(): readonly number[] {
    return "first" in this.wanted ? [] : this.wanted;
  }
}
