/** The unit of a place: 32-bit places can address 32 GiB. */
export const UNIT_BYTES = 8;
const CHUNK_SHIFT = 17;
export const CHUNK_UNITS: number = 1 << CHUNK_SHIFT;
export const CHUNK_BYTES: number = CHUNK_UNITS * UNIT_BYTES;
export const PLACES_MAX: number = 2 ** 32;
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
