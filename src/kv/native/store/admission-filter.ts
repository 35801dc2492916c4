/**
 * The number of disk reads after which a record is cached. Two are not enough, because a paginated scan reads a record
 * twice if it does not fit at the end of a page.
 */
const READS_TO_ADMIT = 3;

/**
 * The offsets of a slot's fields. Each keeps only the low 32 bits, because a collision merely caches a record early.
 */
const REVISION = 0;
const READ_AT = 1;
const READS = 2;
const SLOT_WORDS = 3;

/**
 * Decides which records enter the cache: those that are read from disk repeatedly, at short intervals. Time is
 * measured in bytes read from disk, so even repeated scans admit nothing if their data would not fit into the cache.
 */
export class AdmissionFilter {
  private readonly slots: Uint32Array;
  private readonly slotCount: number;
  private readonly windowBytes: number;
  private clock = 0;

  /**
   * @param sizeBytes  the memory of the filter
   * @param windowBytes  a read is forgotten after this many bytes of other reads
   */
  constructor(sizeBytes: number, windowBytes: number) {
    this.slotCount = Math.floor(sizeBytes / (SLOT_WORDS * Uint32Array.BYTES_PER_ELEMENT));
    this.slots = new Uint32Array(this.slotCount * SLOT_WORDS);
    this.windowBytes = windowBytes;
  }

  /** Counts a read from disk, and returns true if the record should be cached. */
  admits(revision: number, recordBytes: number): boolean {
    const { slots } = this;
    const lowBits = revision >>> 0;
    const slot = (lowBits % this.slotCount) * SLOT_WORDS;
    this.clock = (this.clock + recordBytes) | 0;
    const isExpired = (this.clock - slots[slot + READ_AT]!) >>> 0 > this.windowBytes;
    const earlierReads = isExpired ? 0 : slots[slot + READS]!;
    // On a collision, the record that already has the slot keeps it. If two records evicted each other, neither would
    // ever be cached.
    if (earlierReads > 0 && slots[slot + REVISION] !== lowBits) return false;
    const isAdmitted = earlierReads + 1 === READS_TO_ADMIT;
    slots[slot + REVISION] = lowBits;
    slots[slot + READ_AT] = this.clock;
    slots[slot + READS] = isAdmitted ? 0 : earlierReads + 1;
    return isAdmitted;
  }
}
