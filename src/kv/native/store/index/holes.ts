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
    if (unitOf(start) !== 0 && this.isEdge(start - 1)) start -= this.remove(start - this.word(start, -1));
    if (unitOf(end) !== 0 && this.isEdge(end)) end += this.remove(end);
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
    this.setWord(ref, 0, units);
    this.setWord(ref, 2 * units - 1, units);
    this.mark(ref, units, true);
    if (units === 1) return;
    const next = this.heads[Math.min(units, LARGE)]!;
    this.setWord(ref, NEXT, next);
    this.setWord(ref, PREVIOUS, 0);
    if (next !== 0) this.setWord(next, PREVIOUS, ref);
    this.setHead(units, ref);
  }

  /** Removes a hole from its free list, and returns its size in units. */
  private remove(ref: number): number {
    const units = this.word(ref, 0);
    this.mark(ref, units, false);
    if (units === 1) return units;
    const next = this.word(ref, NEXT);
    const previous = this.word(ref, PREVIOUS);
    if (next !== 0) this.setWord(next, PREVIOUS, previous);
    if (previous !== 0) this.setWord(previous, NEXT, next);
    else this.setHead(units, next);
    return units;
  }

  private mark(ref: number, units: number, isHole: boolean): void {
    const edges = this.edges[chunkOf(ref)] ?? new Int32Array(CHUNK_UNITS / 32);
    this.edges[chunkOf(ref)] = edges;
    setBit(edges, unitOf(ref), isHole);
    setBit(edges, unitOf(ref) + units - 1, isHole);
    if (units >= LARGE) this.largeUnits += isHole ? units : -units;
    else this.smallUnits += isHole ? units : -units;
  }

  private isEdge(ref: number): boolean {
    const edges = this.edges[chunkOf(ref)];
    return edges !== undefined && (edges[unitOf(ref) >>> 5]! & (1 << (ref & 31))) !== 0;
  }

  private setHead(units: number, ref: number): void {
    const size = Math.min(units, LARGE);
    this.heads[size] = ref;
    setBit(this.listed, size, ref !== 0);
  }

  private word(ref: number, offset: number): number {
    return this.words[chunkOf(ref)]![unitOf(ref) * 2 + offset]!;
  }

  private setWord(ref: number, offset: number, value: number): void {
    this.words[chunkOf(ref)]![unitOf(ref) * 2 + offset] = value;
  }
}

function setBit(bits: Int32Array, at: number, isSet: boolean): void {
  const bit = 1 << (at & 31);
  bits[at >>> 5] = isSet ? bits[at >>> 5]! | bit : bits[at >>> 5]! & ~bit;
}
