import type { Arena } from "./arena.ts";
import { chunkOf, UNIT_BYTES, unitOf } from "./ref.ts";

/** The maximum number of revisions in a block. */
const CAPACITY_MAX = 1024;

/**
 * Returns the capacity of a block for this many revisions. With its header, the block has an even number of units, because
 * the arena cannot reuse a single unit.
 */
function capacityFor(count: number): number {
  return Math.min(CAPACITY_MAX, (count + (count >>> 2)) | 1);
}

/**
 * The earlier revisions of keys, in blocks outside V8's heap. A chain is addressed by the ref of its newest
 * block; 0 is the empty chain.
 *
 * A block has an eight-byte header: the ref of the previous block, a 16-bit capacity and a 16-bit count.
 * The revisions follow as doubles, oldest first. A negative revision is a deletion.
 *
 * Blocks grow and shrink with their contents, so a key's memory depends on its retained history, and not on its age.
 */
export class ChangeChains {
  private readonly arena: Arena;
  private units = 0;

  constructor(arena: Arena) {
    this.arena = arena;
  }

  /** The memory of all chains. */
  get sizeBytes(): number {
    return this.units * UNIT_BYTES;
  }

  /** Counts a chain that has been loaded into the arena. */
  adopt(chain: number): void {
    for (let block = chain; block !== 0; block = this.before(block)) this.units += this.unitsOf(block);
  }

  /** Appends a revision, and returns the new chain. */
  push(chain: number, revision: number): number {
    const block = this.withRoom(chain);
    const chunk = chunkOf(block);
    const unit = unitOf(block);
    const words = this.arena.words[chunk]!;
    const size = words[unit * 2 + 1]!;
    this.arena.numbers[chunk]![unit + 1 + (size & 0xffff)] = revision;
    words[unit * 2 + 1] = size + 1;
    return block;
  }

  /** Returns the chain's latest revision up to `revision` (negated for a deletion), or 0 if there is none. */
  latestAt(chain: number, revision: number): number {
    for (let block = chain; block !== 0; block = this.before(block)) {
      const numbers = this.arena.numbers[chunkOf(block)]!;
      const first = unitOf(block) + 1;
      if (Math.abs(numbers[first]!) > revision) continue;
      let low = first;
      let high = first + this.countOf(block) - 1;
      while (low < high) {
        const middle = (low + high + 1) >>> 1;
        if (Math.abs(numbers[middle]!) <= revision) low = middle;
        else high = middle - 1;
      }
      return numbers[low]!;
    }
    return 0;
  }

  /** Visits the chain's revisions up to `newest`, without their signs, latest first, until `visit` returns false. */
  walkBack(chain: number, newest: number, visit: (revision: number) => boolean): void {
    for (let block = chain; block !== 0; block = this.before(block)) {
      const numbers = this.arena.numbers[chunkOf(block)]!;
      const first = unitOf(block) + 1;
      if (Math.abs(numbers[first]!) > newest) continue;
      for (let at = first + this.countOf(block) - 1; at >= first; at--) {
        const revision = Math.abs(numbers[at]!);
        if (revision <= newest && !visit(revision)) return;
      }
    }
  }

  /** The revisions before `end` that were superseded after `start`, without their signs, latest first. */
  replacedIn(chain: number, start: number, end: number): number[] {
    const replaced: number[] = [];
    for (let block = chain; block !== 0; block = this.before(block)) {
      const numbers = this.arena.numbers[chunkOf(block)]!;
      const first = unitOf(block) + 1;
      if (Math.abs(numbers[first]!) >= end) continue;
      for (let at = first + this.countOf(block) - 1; at >= first; at--) {
        const revision = Math.abs(numbers[at]!);
        if (revision < end) replaced.push(revision);
        if (revision <= start) return replaced;
      }
    }
    return replaced;
  }

  /** Drops the revisions before `revision`, and returns the remaining chain. */
  forgetBefore(chain: number, revision: number): number {
    let newer = 0;
    for (let block = chain; block !== 0; block = this.before(block)) {
      const last = this.arena.numbers[chunkOf(block)]![unitOf(block) + this.countOf(block)]!;
      if (Math.abs(last) < revision) {
        this.releaseFrom(block);
        if (newer === 0) return 0;
        this.arena.words[chunkOf(newer)]![unitOf(newer) * 2] = 0;
        return chain;
      }
      this.trim(block, revision);
      newer = block;
    }
    return chain;
  }

  /**
   * Copies the revisions superseded after `start`, and possibly some older ones, to `target`. Returns the new
   * chain.
   */
  copyTo(target: ChangeChains, chain: number, start: number): number {
    if (chain === 0) return 0;
    const blocks: number[] = [];
    for (let block = chain; block !== 0; block = this.before(block)) {
      blocks.push(block);
      if (Math.abs(this.arena.numbers[chunkOf(block)]![unitOf(block) + 1]!) <= start) break;
    }
    let copy = 0;
    for (const block of blocks.reverse()) {
      const ref = this.arena.copyTo(target.arena, block, this.unitsOf(block));
      target.arena.words[chunkOf(ref)]![unitOf(ref) * 2] = copy;
      copy = ref;
    }
    return copy;
  }

  /** Returns the chain with room for another revision in its newest block. */
  private withRoom(chain: number): number {
    if (chain === 0) return this.newBlock(0, 1);
    const size = this.arena.words[chunkOf(chain)]![unitOf(chain) * 2 + 1]!;
    const count = size & 0xffff;
    if (count < size >>> 16) return chain;
    if (count >= CAPACITY_MAX) return this.newBlock(chain, CAPACITY_MAX);
    const capacity = capacityFor(count + 1);
    const block = this.arena.copyTo(this.arena, chain, 1 + count, 1 + capacity);
    this.arena.release(chain, 1 + count);
    this.units += capacity - count;
    this.setSize(block, capacity, count);
    return block;
  }

  /** Drops a block's revisions before `revision`, and frees the room that it no longer needs. At least one must remain. */
  private trim(block: number, revision: number): void {
    const numbers = this.arena.numbers[chunkOf(block)]!;
    const first = unitOf(block) + 1;
    let dropped = 0;
    while (Math.abs(numbers[first + dropped]!) < revision) dropped += 1;
    if (dropped === 0) return;
    const count = this.countOf(block) - dropped;
    for (let at = first; at < first + count; at++) numbers[at] = numbers[at + dropped]!;
    const oldCapacity = this.capacityOf(block);
    const capacity = Math.min(oldCapacity, capacityFor(count));
    if (capacity < oldCapacity) this.arena.release(block + 1 + capacity, oldCapacity - capacity);
    this.units -= oldCapacity - capacity;
    this.setSize(block, capacity, count);
  }

  private releaseFrom(chain: number): void {
    for (let block = chain; block !== 0;) {
      const before = this.before(block);
      this.units -= this.unitsOf(block);
      this.arena.release(block, this.unitsOf(block));
      block = before;
    }
  }

  private newBlock(before: number, capacity: number): number {
    const block = this.arena.allocate(1 + capacity);
    this.units += 1 + capacity;
    const words = this.arena.words[chunkOf(block)]!;
    words[unitOf(block) * 2] = before;
    words[unitOf(block) * 2 + 1] = capacity << 16;
    return block;
  }

  private before(block: number): number {
    return this.arena.words[chunkOf(block)]![unitOf(block) * 2]!;
  }

  private capacityOf(block: number): number {
    return this.arena.words[chunkOf(block)]![unitOf(block) * 2 + 1]! >>> 16;
  }

  private unitsOf(block: number): number {
    return 1 + this.capacityOf(block);
  }

  private countOf(block: number): number {
    return this.arena.words[chunkOf(block)]![unitOf(block) * 2 + 1]! & 0xffff;
  }

  private setSize(block: number, capacity: number, count: number): void {
    this.arena.words[chunkOf(block)]![unitOf(block) * 2 + 1] = (capacity << 16) | count;
  }
}
