/**
 * The limit on keys. All keys are in memory, with the revisions that changed them (`store/index/key-index.ts`). If memory
 * ran out, the system would kill the process, and again at every start. Servers with equal memory would all die on the
 * same write, so writes are refused before that point.
 */

import {
  type HeldKeys,
  heldKeysAdvice,
  heldKeysCause,
  MORE_KEY_MEMORY,
  memberNames,
  wouldMakeRoom,
} from "../../protocol/held-keys.ts";
import { KEY_MEMORY_OPENING_SHARE } from "../policy.ts";
import { type MemoryFigures, MemoryState, memoryState } from "./memory-state.ts";

const OTHERS_USE_THE_REST = ", which is all that Node.js, leases and sessions leave";
const MORE_MEMORY = "give the servers more memory";

/** The memory limit for the index while a store is being opened. */
export function openingLimitBytes(limitBytes: number): number {
  return KEY_MEMORY_OPENING_SHARE * limitBytes;
}

/**
 * Returns the error message for a write that the limit on keys refuses.
 * @param held  the deleted keys that are kept for unreachable members
 */
export function keysFullMessage(figures: MemoryFigures, held: HeldKeys | undefined): string {
  const { keyBytes, keyLimitBytes } = figures;
  const taken = `keys and their history use ${Math.round(keyBytes / 1_000_000)} MB`;
  const shared = keyBytes <= keyLimitBytes ? OTHERS_USE_THE_REST : "";
  const working = memoryState(figures) < MemoryState.OVERFULL ? "reads and deletes" : "reads";
  return `the servers' memory is full: ${taken}${shared}; nothing was written, but ${working} still work; ${adviceFor(figures, held)}`;
}

function adviceFor(figures: MemoryFigures, held: HeldKeys | undefined): string {
  const { keyBytes, keyLimitBytes, forKeysBytes } = figures;
  const state = memoryState(figures);
  const isBlocked = state === MemoryState.BLOCKED;
  if (held !== undefined && wouldMakeRoom(held.bytes, keyBytes, forKeysBytes)) {
    const advice = isBlocked ? MORE_KEY_MEMORY : heldKeysAdvice(held.members, true);
    return `${heldKeysCause(memberNames(held.members))}; ${advice}`;
  }
  if (isBlocked) return MORE_KEY_MEMORY;
  const deleting = state < MemoryState.OVERFULL ? "delete keys (kv_client du counts them by prefix), " : "";
  return `${deleting}discard history (kv_client compact), or ${keyBytes <= keyLimitBytes ? MORE_MEMORY : MORE_KEY_MEMORY}`;
}
