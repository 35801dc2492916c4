/*
 * A ref is a 32-bit address in an `Arena`. The arena allocates its memory in buffers of 1 MiB, called chunks. The upper
 * bits of a ref select the chunk, and the lower bits are the offset within it.
 */

/** The unit of a ref: 32-bit refs can address 32 GiB. */
export const UNIT_BYTES = 8;
const CHUNK_SHIFT = 17;
export const CHUNK_UNITS: number = 1 << CHUNK_SHIFT;
export const CHUNK_BYTES: number = CHUNK_UNITS * UNIT_BYTES;
export const REFS_MAX: number = 2 ** 32;
/** The highest memory limit that can be configured. A third more is reserved for allocations that cannot be refused. */
export const ARENA_LIMIT_BYTES: number = (REFS_MAX * UNIT_BYTES * 3) / 4;

/** Returns the offset of a ref within its chunk of memory, in units of `UNIT_BYTES`. */
export function unitOf(ref: number): number {
  return ref & (CHUNK_UNITS - 1);
}

/** The number of the chunk that holds a ref. */
export function chunkOf(ref: number): number {
  return ref >>> CHUNK_SHIFT;
}
