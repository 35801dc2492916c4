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
  /** Units in holes that fit any key, and in the other holes. */
  largeUnits = 0;
  smallUnits = 0;
  private readonly words: readonly Uint32Array[];
  /** The first hole of each size, and a bit for each size that has one. */
  private readonly heads = new Uint32Array(LARGE + 1);
  private readonly listed = new Int32Array((LARGE + 1) / 32);
  /** For each chunk with holes, a bit for each unit: it is the first or the last of a hole. */
  private readonly edges: (Int32Array | undefined)[] = [];

  /** @param words  the chunks of the arena */
  constructor(words: readonly Uint32Array[]) {
    this.words = words;
  }

  add(place: number, units: number): void {
    let start = place;
    let end = place + units;
    if (unitOf(start) !== 0 && this.isEdge(start - 1)) start -= this.remove(start - this.word(start, -1));
    if (unitOf(end) !== 0 && this.isEdge(end)) end += this.remove(end);
    this.insert(start, end - start);
  }

  /** A place of `units` units; 0: no hole fits. */
  take(units: number): number {
    if (units > LARGE || units > this.largeUnits + this.smallUnits) return 0;
    let wanted = -1 << (units & 31);
    for (let at = units >>> 5; at < this.listed.length; at++, wanted = -1) {
      const sizes = this.listed[at]! & wanted;
      if (sizes === 0) continue;
      const place = this.heads[at * 32 + 31 - Math.clz32(sizes & -sizes)]!;
      const left = this.remove(place) - units;
      if (left > 0) this.insert(place + units, left);
      return place;
    }
    return 0;
  }

  private insert(place: number, units: number): void {
    this.setWord(place, 0, units);
    this.setWord(place, 2 * units - 1, units);
    this.mark(place, units, true);
    if (units === 1) return;
    const next = this.heads[Math.min(units, LARGE)]!;
    this.setWord(place, NEXT, next);
    this.setWord(place, PREVIOUS, 0);
    if (next !== 0) this.setWord(next, PREVIOUS, place);
    this.setHead(units, place);
  }

  /** @returns the size of the hole */
  private remove(place: number): number {
    const units = this.word(place, 0);
    this.mark(place, units, false);
    if (units === 1) return units;
    const next = this.word(place, NEXT);
    const previous = this.word(place, PREVIOUS);
    if (next !== 0) this.setWord(next, PREVIOUS, previous);
    if (previous !== 0) this.setWord(previous, NEXT, next);
    else this.setHead(units, next);
    return units;
  }

  private mark(place: number, units: number, isHole: boolean): void {
    const edges = this.edges[chunkOf(place)] ?? new Int32Array(CHUNK_UNITS / 32);
    this.edges[chunkOf(place)] = edges;
    setBit(edges, unitOf(place), isHole);
    setBit(edges, unitOf(place) + units - 1, isHole);
    if (units >= LARGE) this.largeUnits += isHole ? units : -units;
    else this.smallUnits += isHole ? units : -units;
  }

  private isEdge(place: number): boolean {
    const edges = this.edges[chunkOf(place)];
    return edges !== undefined && (edges[unitOf(place) >>> 5]! & (1 << (place & 31))) !== 0;
  }

  private setHead(units: number, place: number): void {
    const size = Math.min(units, LARGE);
    this.heads[size] = place;
    setBit(this.listed, size, place !== 0);
  }

  private word(place: number, offset: number): number {
    return this.words[chunkOf(place)]![unitOf(place) * 2 + offset]!;
  }

  private setWord(place: number, offset: number, value: number): void {
    this.words[chunkOf(place)]![unitOf(place) * 2 + offset] = value;
  }
}

function setBit(bits: Int32Array, at: number, isSet: boolean): void {
  const bit = 1 << (at & 31);
  bits[at >>> 5] = isSet ? bits[at >>> 5]! | bit : bits[at >>> 5]! & ~bit;
}
