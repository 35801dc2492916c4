/** A read of one revision that can take long. */
export interface PastReader {
  readonly revision: number;
}

/** The reads that must be able to finish, even if their revision is compacted meanwhile. */
export class PastReaders {
  private readonly all = new Set<PastReader>();
  private readonly overtaken = new Set<PastReader>();

  /** Whether one of them reads compacted history. None of that may be removed for now. */
  get needCompactedHistory(): boolean {
    return this.overtaken.size > 0;
  }

  /** Whether the reader's revision has been compacted, but is kept for it. */
  keepsHistoryFor(reader: PastReader): boolean {
    return this.overtaken.has(reader);
  }

  /** @param reader  its revision must not have been compacted */
  add(reader: PastReader): void {
    this.all.add(reader);
  }

  delete(reader: PastReader): void {
    this.all.delete(reader);
    this.overtaken.delete(reader);
  }

  noteCompaction(oldestRevision: number): void {
    for (const reader of this.all) if (reader.revision < oldestRevision) this.overtaken.add(reader);
  }

  /** Gives up all readers, because a snapshot has replaced the history. */
  clear(): void {
    this.all.clear();
    this.overtaken.clear();
  }
}
