/** The queue's array is compacted after this many records have been removed from its front. */
const COMPACT_RECORDS = 1024;

/** Memory that a record takes in addition to its bytes. */
export const RECORD_OVERHEAD_BYTES: number = 256;

/** A FIFO queue of RPC records that tracks their memory use. */
export class RecordQueue {
  private records: Uint8Array[] = [];
  private head = 0;
  private waitingBytes = 0;

  get length(): number {
    return this.records.length - this.head;
  }

  /** Memory of all records in the queue, roughly. */
  get bytes(): number {
    return this.waitingBytes;
  }

  add(record: Uint8Array): void {
    this.records.push(record);
    this.waitingBytes += RECORD_OVERHEAD_BYTES + record.length;
  }

  /** Returns the oldest record without removing it, or undefined if the queue is empty. */
  peek(): Uint8Array | undefined {
    return this.records[this.head];
  }

  /** Takes out the oldest record. */
  drop(): void {
    const record = this.records[this.head];
    if (record === undefined) return;
    this.waitingBytes -= RECORD_OVERHEAD_BYTES + record.length;
    this.head += 1;
    if (this.head < this.records.length && this.head < COMPACT_RECORDS) return;
    this.records = this.records.slice(this.head);
    this.head = 0;
  }

  clear(): void {
    this.records = [];
    this.head = 0;
    this.waitingBytes = 0;
  }
}
