import { PLACE_MIN } from "./place-table.ts";

/** The unit of a place: 32-bit places can address 32 GiB. */
export const UNIT_BYTES = 8;
const CHUNK_SHIFT = 17;
export const CHUNK_UNITS: number = 1 << CHUNK_SHIFT;
export const CHUNK_BYTES: number = CHUNK_UNITS * UNIT_BYTES;
const PLACES_MAX = 2 ** 32;
/** The size that the owner may allow. A third more is reserved for allocations that cannot be refused. */
export const ARENA_LIMIT_BYTES: number = (PLACES_MAX * UNIT_BYTES * 3) / 4;

/** The offset of a place within its chunk. */
export function unitOf(place: number): number {
  return place & (CHUNK_UNITS - 1);
}

/** The number of the chunk that holds a place. */
export function chunkOf(place: number): number {
  return place >>> CHUNK_SHIFT;
}

/**
 * Memory outside V8's heap, for millions of small items that the garbage collector would otherwise have to
 * scan. An item is addressed by its place, a 32-bit number, and never crosses the end of a chunk. Freed space
 * is reused for items of the same size.
 */
export class Arena {
  /** Three views of each chunk. */
  readonly numbers: Float64Array[] = [];
  readonly words: Uint32Array[] = [];
  readonly bytes: Uint8Array[] = [];
  /** The head of a free list for each size in units. The first word of a free place links to the next. */
  private readonly free = new Map<number, number>();
  private next = 0;

  /** The size in memory. */
  get sizeBytes(): number {
    return this.numbers.length * CHUNK_BYTES;
  }

  /** Reserves a place of `units` units, at most `CHUNK_UNITS`. Its content is undefined. */
  allocate(units: number): number {
    const free = this.free.get(units) ?? 0;
    if (free !== 0) {
      this.free.set(units, this.words[chunkOf(free)]![unitOf(free) * 2]!);
      return free;
    }
    if (unitOf(this.next) + units > CHUNK_UNITS || unitOf(this.next) === 0) this.addChunk();
    const place = this.next;
    this.next += units;
    return place;
  }

  /** Frees a place. */
  release(place: number, units: number): void {
    this.words[chunkOf(place)]![unitOf(place) * 2] = this.free.get(units) ?? 0;
    this.free.set(units, place);
  }

  /** Copies an item to `target`, and returns its place there. */
  copyTo(target: Arena, place: number, units: number): number {
    const copy = target.allocate(units);
    const from = unitOf(place) * UNIT_BYTES;
    const things = this.bytes[chunkOf(place)]!.subarray(from, from + units * UNIT_BYTES);
    target.bytes[chunkOf(copy)]!.set(things, unitOf(copy) * UNIT_BYTES);
    return copy;
  }

  /** Removes a chunk from the arena, and returns it without its unused tail. */
  handOver(chunk: number): Uint8Array {
    const isLast = chunk === chunkOf(this.next);
    const bytes = this.bytes[chunk]!.subarray(0, isLast ? unitOf(this.next) * UNIT_BYTES : CHUNK_BYTES);
    this.numbers[chunk] = new Float64Array(0);
    this.words[chunk] = new Uint32Array(0);
    this.bytes[chunk] = new Uint8Array(0);
    return bytes;
  }

  /** Loads a saved chunk. All of it counts as allocated. */
  restore(chunk: Uint8Array): void {
    this.addChunk();
    this.bytes[this.bytes.length - 1]!.set(chunk);
    this.next = this.bytes.length * CHUNK_UNITS;
  }

  private addChunk(): void {
    const chunk = this.numbers.length;
    if (chunk * CHUNK_UNITS >= PLACES_MAX) throw new RangeError("the arena is full");
    const buffer = new ArrayBuffer(CHUNK_BYTES);
    this.numbers.push(new Float64Array(buffer));
    this.words.push(new Uint32Array(buffer));
    this.bytes.push(new Uint8Array(buffer));
    this.next = chunk * CHUNK_UNITS + (chunk === 0 ? PLACE_MIN : 0);
  }
}
