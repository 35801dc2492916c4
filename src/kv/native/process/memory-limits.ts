import { ARENA_LIMIT_BYTES } from "../store/index/ref.ts";

const MIB = 1 << 20;

/** The limits of a server's largest uses of memory. */
export interface MemoryLimits {
  /** The default limit for the index of keys and their history. */
  readonly keyBytes: number;
  /** The limit for changes that no checkpoint has written yet. */
  readonly backlogBytes: number;
  /** The size of the record cache, including its tables. */
  readonly cacheBytes: number;
}

/** Divides the memory of the machine or container. About a third remains for Node.js, the log and requests. */
export function memoryLimits(totalBytes: number): MemoryLimits {
  const totalMib = totalBytes / MIB;
  return {
    keyBytes: Math.min(totalBytes / 2, ARENA_LIMIT_BYTES),
    backlogBytes: Math.min(Math.ceil(totalMib / 8), 256) * MIB,
    cacheBytes: Math.min(Math.ceil(totalMib / 32), 64) * MIB,
  };
}

/**
 * Returns the memory limit for leases. They may use the memory that the key index leaves, apart from a share for
 * everything else. A minimum remains for a server whose key index was allowed more than the default.
 */
export function leaseLimitBytes(totalBytes: number, keyIndexBytes: number): number {
  const otherBytes = 64 * MIB + totalBytes / 4;
  return Math.floor(Math.max(totalBytes - otherBytes - keyIndexBytes, totalBytes / 16));
}
