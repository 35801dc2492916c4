import { CHUNK_UNITS, chunkOf, unitOf } from "./ref.ts";

/** Holes of this many units or more share one list. Each fits the longest key and the largest block of a chain. */
const LARGE = 1055;
/*
 * A hole has its size in its first and in its last word, and the links of its list after the first. A hole of
 * one unit has no room for links, and stays unlisted until a neighbour is freed.
 */
const NEXT = 1;
const PREVIOUS = 2;

/** The freed space of an `Arena`. Adjacent holes are merged, and an item gets the smallest hole that fits. */
export class Holes {
  /** The total size, in units, of the holes that fit any key, and of the smaller holes. */
  largeUnits = 0;
  smallUnits = 0;
  private readonly words: readonly Uint32Array[];
  /** The head of the free list for each hole size, and a bitmap of the lists that are not empty. */
  private readonly heads = new Uint32Array(LARGE + 1);
  private readonly listed = new Int32Array((LARGE + 1) / 32);
  /** For each chunk with holes, a bitmap that marks the first and last unit of every hole. */
  private readonly edges: (Int32Array | undefined)[] = [];

  /** @param words  the chunks of the arena */
  constructor(words: readonly Uint32Array[]) {
    this.words = words;
  }

  /** Returns the size of the resulting hole, which includes its neighbours. */
  add(ref: number, units: number): number {
    let start = ref;
    let end = ref + units;
    const words = this.words[chunkOf(ref)]!;
    const edges = this.edgesOf(ref);
    const first = unitOf(start);
    const after = unitOf(end);
    if (first !== 0 && hasBit(edges, first - 1)) start -= this.remove(start - words[2 * first - 1]!);
    if (after !== 0 && hasBit(edges, after)) end += this.remove(end);
    this.insert(start, end - start);
    return end - start;
  }

  /** Forgets a chunk that consists of one hole. */
  removeChunk(chunk: number): void {
    this.remove(chunk * CHUNK_UNITS);
    this.edges[chunk] = undefined;
  }

  /** Allocates `units` units from the smallest hole that fits. Returns their ref, or 0 if no hole fits. */
  take(units: number): number {
    if (units > LARGE || units > this.largeUnits + this.smallUnits) return 0;
    let wanted = -1 << (units & 31);
    for (let at = units >>> 5; at < this.listed.length; at++, wanted = -1) {
      const sizes = this.listed[at]! & wanted;
      if (sizes === 0) continue;
      const ref = this.heads[at * 32 + 31 - Math.clz32(sizes & -sizes)]!;
      const left = this.remove(ref) - units;
      if (left > 0) this.insert(ref + units, left);
      return ref;
    }
    return 0;
  }

  private insert(ref: number, units: number): void {
    const words = this.words[chunkOf(ref)]!;
    const at = 2 * unitOf(ref);
    words[at] = units;
    words[at + 2 * units - 1] = units;
    this.mark(ref, units, true);
    if (units === 1) return;
    const size = Math.min(units, LARGE);
    const next = this.heads[size]!;
    words[at + NEXT] = next;
    words[at + PREVIOUS] = 0;
    this.heads[size] = ref;
    if (next !== 0) this.link(next, PREVIOUS, ref);
    else setBit(this.listed, size, true);
  }

  /** Removes a hole from its free list, and returns its size in units. */
  private remove(ref: number): number {
    const words = this.words[chunkOf(ref)]!;
    const at = 2 * unitOf(ref);
    const units = words[at]!;
    this.mark(ref, units, false);
    if (units === 1) return units;
    const size = Math.min(units, LARGE);
    const next = words[at + NEXT]!;
    const previous = words[at + PREVIOUS]!;
    if (next !== 0) this.link(next, PREVIOUS, previous);
    if (previous !== 0) this.link(previous, NEXT, next);
    else this.heads[size] = next;
    if (next === 0 && previous === 0) setBit(this.listed, size, false);
    return units;
  }

  private mark(ref: number, units: number, isHole: boolean): void {
    const edges = this.edgesOf(ref);
    const first = unitOf(ref);
    setBit(edges, first, isHole);
    setBit(edges, first + units - 1, isHole);
    if (units >= LARGE) this.largeUnits += isHole ? units : -units;
    else this.smallUnits += isHole ? units : -units;
  }

  private edgesOf(ref: number): Int32Array {
    const chunk = chunkOf(ref);
    this.edges[chunk] ??= new Int32Array(CHUNK_UNITS / 32);
    return this.edges[chunk];
  }

  private link(hole: number, direction: typeof NEXT | typeof PREVIOUS, other: number): void {
    this.words[chunkOf(hole)]![2 * unitOf(hole) + direction] = other;
  }
}

function hasBit(bits: Int32Array, at: number): boolean {
  return (bits[at >>> 5]! & (1 << (at & 31))) !== 0;
}

function setBit(bits: Int32Array, at: number, isSet: boolean): void {
  const bit = 1 << (at & 31);
  if (isSet) bits[at >>> 5]! |= bit;
  else bits[at >>> 5]! &= ~bit;
}
