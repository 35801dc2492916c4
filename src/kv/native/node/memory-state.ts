/** The rule that decides from the current figures how full a server's memory is. It remembers nothing. */

import type { MemoryPlan } from "../../platform/memory-plan.ts";
import { KEY_MEMORY_DELETING_SHARE, KEY_MEMORY_LOGGING_SHARE } from "../policy.ts";
import { ARENA_LIMIT_BYTES } from "../store/index/ref.ts";

/** The multiples of the limit on keys could otherwise exceed what the key index can address. */
const DELETING_BYTES_MAX = 1.2 * ARENA_LIMIT_BYTES;
const LOGGING_BYTES_MAX = 1.3 * ARENA_LIMIT_BYTES;

/** Each state includes the effects of those before it. `handlers/write-limits.ts` has the writes that each refuses. */
export const MemoryState = {
  AMPLE: 0,
  /** Clients get no more memory than they have. */
  SHORT: 1,
  /** Nothing can be added. */
  FULL: 2,
  /** There is no memory for the history of deletes either. */
  OVERFULL: 3,
  /** The server stores no entry. */
  BLOCKED: 4,
} as const;

export type MemoryState = (typeof MemoryState)[keyof typeof MemoryState];

export interface MemoryFigures {
  readonly plan: Pick<MemoryPlan, "shortBytes" | "fullBytes" | "exhaustedBytes">;
  /** The memory that the process uses. */
  readonly processBytes: number;
  /** The memory of the keys and their history. */
  readonly keyBytes: number;
  /** The part of the process's memory that deleted keys have left between other keys. Only keys can use it. */
  readonly gapBytes: number;
  /** The limit on keys. Leases and sessions do not reduce the room for deletes beyond it. */
  readonly keyLimitBytes: number;
  /** The part of that limit which leases and sessions leave. */
  readonly forKeysBytes: number;
}

export function memoryState(figures: MemoryFigures): MemoryState {
  const { keyBytes, keyLimitBytes } = figures;
  if (keyBytes > Math.min(KEY_MEMORY_LOGGING_SHARE * keyLimitBytes, LOGGING_BYTES_MAX))
    return MemoryState.BLOCKED;
  if (keyBytes > Math.min(KEY_MEMORY_DELETING_SHARE * keyLimitBytes, DELETING_BYTES_MAX))
    return MemoryState.OVERFULL;
  if (areKeysFull(figures) || isProcessFull(figures)) return MemoryState.FULL;
  return figures.processBytes >= figures.plan.shortBytes ? MemoryState.SHORT : MemoryState.AMPLE;
}

export function areKeysFull({ keyBytes, forKeysBytes }: MemoryFigures): boolean {
  return keyBytes > forKeysBytes;
}

/** New keys fill the gaps first. Their writes also make garbage, which cannot use the gaps. */
export function isProcessFull(figures: MemoryFigures): boolean {
  const { plan, processBytes } = figures;
  if (processBytes < plan.fullBytes) return false;
  return processBytes >= Math.min(plan.fullBytes + figures.gapBytes, plan.exhaustedBytes);
}
