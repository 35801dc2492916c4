import { Holes } from "./holes.ts";
import { CHUNK_BYTES, CHUNK_UNITS, chunkOf, REFS_MAX, UNIT_BYTES, unitOf } from "./ref.ts";
import { REF_MIN } from "./ref-table.ts";

/**
 * Discounts small holes when estimating free space, because new items may not fit in them. They count fully up to this
 * fraction of the arena. Beyond that, only this fraction of their size counts.
 */
const SMALL_HOLES_SHARE = 1 / 8;

/**
 * Memory outside V8's heap, for millions of small items that the garbage collector would otherwise have to
 * scan. An item is addressed by its ref, a 32-bit number, and never crosses the end of a chunk. Freed space
 * is reused, and a chunk that becomes empty is returned to the allocator.
 */
export class Arena {
  /** The arena's memory chunks, viewed as doubles. `words` and `bytes` are views of the same chunks. */
  readonly numbers: Float64Array[] = [];
  readonly words: Uint32Array[] = [];
  readonly bytes: Uint8Array[] = [];
  private readonly holes = new Holes(this.words);
  /** How far each chunk was filled, in units. It is 0 for the chunk that is being filled. */
  private readonly ends: number[] = [];
  /** The numbers of the chunks that have been returned. */
  private readonly vacant: number[] = [];
  private next = 0;
  /** The memory of a chunk that has been handed over. */
  private spare: ArrayBufferLike | undefined;

  /** The size in memory, without the freed space that new items can be expected to fill. */
  get takenBytes(): number {
    return (this.numbers.length - this.vacant.length) * CHUNK_BYTES - this.gapBytes;
  }

  /** The freed space that new items can be expected to fill. */
  get gapBytes(): number {
    const units = (this.numbers.length - this.vacant.length) * CHUNK_UNITS;
    const { largeUnits, smallUnits } = this.holes;
    const inFull = Math.min(smallUnits, units * SMALL_HOLES_SHARE);
    const small = inFull + Math.floor((smallUnits - inFull) * SMALL_HOLES_SHARE);
    return (largeUnits + Math.min(small, REFS_MAX - units)) * UNIT_BYTES;
  }

  /** Allocates `units` eight-byte units, at most `CHUNK_UNITS`, and returns their ref. The memory is not cleared. */
  allocate(units: number): number {
    const freed = this.holes.take(units);
    if (freed !== 0) return freed;
    if (unitOf(this.next) + units > CHUNK_UNITS) {
      this.ends[chunkOf(this.next)] = unitOf(this.next);
      this.addChunk();
    } else if (unitOf(this.next) === 0) this.addChunk();
    const ref = this.next;
    this.next += units;
    if (unitOf(this.next) === 0) this.ends[chunkOf(ref)] = CHUNK_UNITS;
    return ref;
  }

  /** Frees an item, or its end. */
  release(ref: number, units: number): void {
    const chunk = chunkOf(ref);
    if (this.holes.add(ref, units) !== this.ends[chunk]) return;
    this.holes.removeChunk(chunk);
    this.dropViews(chunk);
    this.vacant.push(chunk);
  }

  /** Copies an item to `target`, and returns its ref there. The copy can be given more room. */
  copyTo(target: Arena, ref: number, units: number, allocatedUnits: number = units): number {
    const copy = target.allocate(allocatedUnits);
    const source = this.words[chunkOf(ref)]!;
    const destination = target.words[chunkOf(copy)]!;
    const from = 2 * unitOf(ref);
    const to = 2 * unitOf(copy);
    // Most items have a few words, which take less time to copy than a view of them takes to create.
    for (let word = 0; word < 2 * units; word++) destination[to + word] = source[from + word]!;
    return copy;
  }

  /**
   * Removes a chunk from the arena, and returns it without its unused tail. The result is valid until the next
   * allocation, which may reuse it: V8 runs a full garbage collection for every 64 MiB of new buffers.
   */
  handOver(chunk: number): Uint8Array {
    const isLast = chunk === chunkOf(this.next);
    const bytes = this.bytes[chunk]!.subarray(0, isLast ? unitOf(this.next) * UNIT_BYTES : CHUNK_BYTES);
    this.spare = bytes.buffer;
    this.dropViews(chunk);
    return bytes;
  }

  /** Loads a saved chunk. All of it counts as allocated, and the caller must not use it any more. */
  restore(chunk: Uint8Array): void {
    const isWhole = chunk.length === CHUNK_BYTES && chunk.buffer.byteLength === CHUNK_BYTES;
    this.addChunk(isWhole ? chunk.buffer : undefined);
    if (!isWhole) this.bytes[this.bytes.length - 1]!.set(chunk);
    this.ends[this.bytes.length - 1] = chunk.length / UNIT_BYTES;
    this.next = this.bytes.length * CHUNK_UNITS;
  }

  private dropViews(chunk: number): void {
    this.numbers[chunk] = new Float64Array(0);
    this.words[chunk] = new Uint32Array(0);
    this.bytes[chunk] = new Uint8Array(0);
  }

  private takeBuffer(): ArrayBufferLike {
    const buffer = this.spare ?? new ArrayBuffer(CHUNK_BYTES);
    this.spare = undefined;
    return buffer;
  }

  private addChunk(buffer: ArrayBufferLike = this.takeBuffer()): void {
    const chunk = this.vacant.pop() ?? this.numbers.length;
    if (chunk * CHUNK_UNITS >= REFS_MAX) throw new RangeError("the arena is full");
    this.numbers[chunk] = new Float64Array(buffer);
    this.words[chunk] = new Uint32Array(buffer);
    this.bytes[chunk] = new Uint8Array(buffer);
    this.ends[chunk] = 0;
    this.next = chunk * CHUNK_UNITS + (chunk === 0 ? REF_MIN : 0);
  }
}
