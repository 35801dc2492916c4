/** The storage that places point into. It holds the ids, so the table does not duplicate them. */
export interface PlacedIds<Id> {
  /** The hash of the id at a place, computed as for lookups. */
  hashAt(place: number): number;
  isAt(place: number, id: Id): boolean;
}

const EMPTY = 0;
const GONE = 1;
/** The lowest number that can be a place. */
export const PLACE_MIN = 2;

/** A power of two. Each part grows separately, which takes a millisecond with ten million places. */
const PARTS = 1024;
const SLOTS_MIN = 8;

interface Part {
  slots: Uint32Array;
  /** Slots that are not empty, including tombstones. */
  used: number;
  live: number;
}

/** Maps ids to places in about seven bytes each: a hash table of 32-bit numbers. */
export class PlaceTable<Id> {
  private readonly ids: PlacedIds<Id>;
  private readonly parts: (Part | undefined)[] = new Array<Part | undefined>(PARTS).fill(undefined);
  private count = 0;
  private slots = 0;

  constructor(ids: PlacedIds<Id>) {
    this.ids = ids;
  }

  get size(): number {
    return this.count;
  }

  /** The size in memory. */
  get sizeBytes(): number {
    return this.slots * Uint32Array.BYTES_PER_ELEMENT;
  }

  /** The place of `id`; 0: it has none. */
  find(id: Id, hash: number): number {
    const part = this.parts[hash & (PARTS - 1)];
    if (part === undefined) return 0;
    const slot = this.slotOf(part, id, hash);
    return slot === -1 ? 0 : part.slots[slot]!;
  }

  /** Sets the place of `id`, and forgets another one that it had. */
  set(id: Id, hash: number, place: number): void {
    const part = this.parts[hash & (PARTS - 1)];
    const known = part === undefined ? -1 : this.slotOf(part, id, hash);
    if (known === -1) this.add(hash, place);
    else part!.slots[known] = place;
  }

  /** Makes room for this many ids in all, before any is there. */
  reserve(places: number): void {
    let length = SLOTS_MIN;
    while ((places / PARTS) * 1.5 > length) length *= 2;
    for (let number = 0; number < PARTS; number++)
      this.parts[number] = { slots: new Uint32Array(length), used: 0, live: 0 };
    this.slots = length * PARTS;
  }

  /** Sets the place of an id that has none. */
  add(hash: number, place: number): void {
    const part = this.roomyPart(hash & (PARTS - 1));
    insert(part.slots, hash, place);
    part.used += 1;
    part.live += 1;
    this.count += 1;
  }

  /** Adds many, one part after the other: in any other order each would miss the processor's caches. */
  addAll(hashes: Uint32Array, places: Uint32Array): void {
    const ends = new Uint32Array(PARTS);
    for (let at = 0; at < hashes.length; at++) ends[hashes[at]! & (PARTS - 1)]! += 2;
    for (let number = 1; number < PARTS; number++) ends[number]! += ends[number - 1]!;
    const pairs = new Uint32Array(2 * hashes.length);
    for (let at = 0; at < hashes.length; at++) {
      const number = hashes[at]! & (PARTS - 1);
      pairs[--ends[number]!] = places[at]!;
      pairs[--ends[number]!] = hashes[at]!;
    }
    for (let at = 0; at < pairs.length; at += 2) this.add(pairs[at]!, pairs[at + 1]!);
  }

  delete(id: Id, hash: number): void {
    const part = this.parts[hash & (PARTS - 1)];
    const slot = part === undefined ? -1 : this.slotOf(part, id, hash);
    if (slot === -1) return;
    part!.slots[slot] = GONE;
    part!.live -= 1;
    this.count -= 1;
  }

  private slotOf({ slots }: Part, id: Id, hash: number): number {
    const last = slots.length - 1;
    for (let slot = firstSlot(hash) & last; slots[slot] !== EMPTY; slot = (slot + 1) & last)
      if (slots[slot]! >= PLACE_MIN && this.ids.isAt(slots[slot]!, id)) return slot;
    return -1;
  }

  /** Returns the part, grown so that a quarter of its slots are still empty after one more insertion. */
  private roomyPart(number: number): Part {
    const part = this.parts[number];
    if (part !== undefined && (part.used + 1) * 4 <= part.slots.length * 3) return part;
    let length = SLOTS_MIN;
    while (((part?.live ?? 0) + 1) * 2 > length) length *= 2;
    const slots = new Uint32Array(length);
    this.slots += length - (part?.slots.length ?? 0);
    for (const place of part?.slots ?? [])
      if (place >= PLACE_MIN) insert(slots, this.ids.hashAt(place), place);
    const live = part?.live ?? 0;
    const larger = { slots, used: live, live };
    this.parts[number] = larger;
    return larger;
  }
}

function insert(slots: Uint32Array, hash: number, place: number): void {
  const last = slots.length - 1;
  let slot = firstSlot(hash) & last;
  while (slots[slot] !== EMPTY) slot = (slot + 1) & last;
  slots[slot] = place;
}

/** Uses the bits of the hash that do not select the part. */
function firstSlot(hash: number): number {
  return hash >>> 10;
}
