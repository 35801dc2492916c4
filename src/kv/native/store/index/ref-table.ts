/** The storage that refs point into. It holds the ids, so the table does not duplicate them. */
export interface IdsByRef<Id> {
  /** The hash of the id at a ref, computed as for lookups. */
  hashAt(ref: number): number;
  isAt(ref: number, id: Id): boolean;
}

const WIDEST_TAG_MASK = -1 << 24;

const EMPTY = 0;
const GONE = 1;
/** The lowest number that can be a ref. */
export const REF_MIN = 2;

/**
 * The maximum number of partitions. The low bits of a hash select the partition. Each partition is resized separately,
 * which takes a millisecond or two.
 */
const PARTS = 1024;
const SLOTS_MIN = 8;
/**
 * The number of slots above which a partition splits in two, until there are `PARTS` of them. A small table therefore
 * has few partitions, which stay in the CPU cache.
 */
const SPLIT_SLOTS = 8192;

interface Part {
  readonly slots: Uint32Array;
  /**
   * The high bits that no ref of this part uses. In them, a slot holds the same bits of its id's hash. A lookup
   * reads the id, which is a CPU cache miss, only if they match.
   */
  tagMask: number;
  /** The interval at which this partition repeats in `parts`, a power of two. Its hashes are all equal modulo this. */
  readonly step: number;
  /** Slots that are not empty, including tombstones. */
  used: number;
  live: number;
}

/** Maps ids to refs in about seven bytes each: a hash table of 32-bit numbers. */
export class RefTable<Id> {
  private readonly ids: IdsByRef<Id>;
  private readonly parts: Part[] = new Array<Part>(PARTS).fill(emptyPart(SLOTS_MIN, 1));
  private count = 0;
  private slots = SLOTS_MIN;

  constructor(ids: IdsByRef<Id>) {
    this.ids = ids;
  }

  get size(): number {
    return this.count;
  }

  /** The size in memory. */
  get sizeBytes(): number {
    return this.slots * Uint32Array.BYTES_PER_ELEMENT;
  }

  /** Returns the ref of `id`, or 0 if the id is not in the table. */
  find(id: Id, hash: number): number {
    const part = this.parts[hash & (PARTS - 1)]!;
    const slot = this.slotOf(part, id, hash);
    return slot === -1 ? 0 : refIn(part, part.slots[slot]!);
  }

  /** Sets the ref of `id`, replacing any previous ref. */
  set(id: Id, hash: number, ref: number): void {
    const part = this.parts[hash & (PARTS - 1)]!;
    const known = this.slotOf(part, id, hash);
    if (known === -1) this.add(hash, ref);
    else fill(part, known, hash, ref);
  }

  /** Preallocates space for this many ids. The table must be empty. */
  reserve(refs: number): void {
    let length = SLOTS_MIN;
    while (refs * 1.5 > length) length *= 2;
    const step = Math.min(PARTS, Math.max(1, length / SPLIT_SLOTS));
    for (let number = 0; number < step; number++) this.install(number, emptyPart(length / step, step));
    this.slots = length;
  }

  /** Adds the ref of an id, which must not be in the table yet. */
  add(hash: number, ref: number): void {
    const number = hash & (PARTS - 1);
    // Rebuild the partition if the new entry would make it more than three quarters full.
    while ((this.parts[number]!.used + 1) * 4 > this.parts[number]!.slots.length * 3) this.rebuild(number);
    insert(this.parts[number]!, hash, ref);
    this.count += 1;
  }

  /** Adds many refs. They are grouped by partition first, to avoid a CPU cache miss for every insertion. */
  addAll(hashes: Uint32Array, refs: Uint32Array): void {
    const ends = new Uint32Array(PARTS);
    for (let at = 0; at < hashes.length; at++) ends[hashes[at]! & (PARTS - 1)]! += 2;
    for (let number = 1; number < PARTS; number++) ends[number]! += ends[number - 1]!;
    const pairs = new Uint32Array(2 * hashes.length);
    for (let at = 0; at < hashes.length; at++) {
      const number = hashes[at]! & (PARTS - 1);
      pairs[--ends[number]!] = refs[at]!;
      pairs[--ends[number]!] = hashes[at]!;
    }
    for (let at = 0; at < pairs.length; at += 2) this.add(pairs[at]!, pairs[at + 1]!);
  }

  delete(id: Id, hash: number): void {
    const part = this.parts[hash & (PARTS - 1)]!;
    const slot = this.slotOf(part, id, hash);
    if (slot === -1) return;
    part.slots[slot] = GONE;
    part.live -= 1;
    this.count -= 1;
  }

  private slotOf(part: Part, id: Id, hash: number): number {
    const { slots, tagMask } = part;
    const last = slots.length - 1;
    for (let slot = firstSlot(hash) & last; slots[slot] !== EMPTY; slot = (slot + 1) & last) {
      const word = slots[slot]!;
      if (((word ^ hash) & tagMask) === 0 && word !== GONE && this.ids.isAt(refIn(part, word), id))
        return slot;
    }
    return -1;
  }

  /** Replaces a part by one or two that are about half empty, and have no tombstones. */
  private rebuild(number: number): void {
    const part = this.parts[number]!;
    let length = SLOTS_MIN;
    while ((part.live + 1) * 2 > length) length *= 2;
    const splits = length > SPLIT_SLOTS && part.step < PARTS;
    const step = splits ? 2 * part.step : part.step;
    // Each half of a split can hold all the entries, in case the hashes are distributed unevenly.
    const each = splits ? part.slots.length : length;
    for (let first = number % part.step; first < step; first += part.step) {
      this.install(first, emptyPart(each, step));
      this.slots += each;
    }
    this.slots -= part.slots.length;
    for (let slot = 0; slot < part.slots.length; slot++) {
      const ref = refIn(part, part.slots[slot]!);
      if (ref < REF_MIN) continue;
      const hash = this.ids.hashAt(ref);
      insert(this.parts[hash & (PARTS - 1)]!, hash, ref);
    }
  }

  private install(first: number, part: Part): void {
    for (let number = first; number < PARTS; number += part.step) this.parts[number] = part;
  }
}

function emptyPart(length: number, step: number): Part {
  return { slots: new Uint32Array(length), tagMask: WIDEST_TAG_MASK, step, used: 0, live: 0 };
}

function insert(part: Part, hash: number, ref: number): void {
  const { slots } = part;
  const last = slots.length - 1;
  let slot = firstSlot(hash) & last;
  while (slots[slot] !== EMPTY) slot = (slot + 1) & last;
  fill(part, slot, hash, ref);
  part.used += 1;
  part.live += 1;
}

function fill(part: Part, slot: number, hash: number, ref: number): void {
  const { slots } = part;
  // A slot holds a ref in its low bits and hash bits (the tag) above. If this ref needs more bits, shorten the tags of
  // all slots.
  while ((ref & part.tagMask) !== 0) {
    const lowestBit = part.tagMask & ~(part.tagMask << 1);
    for (let other = 0; other < slots.length; other++) slots[other]! &= ~lowestBit;
    part.tagMask <<= 1;
  }
  slots[slot] = ref | (hash & part.tagMask);
}

function refIn({ tagMask }: Part, word: number): number {
  return (word & ~tagMask) >>> 0;
}

/** Returns the position at which probing starts, from the bits of the hash that do not select the partition. */
function firstSlot(hash: number): number {
  return hash >>> 10;
}
