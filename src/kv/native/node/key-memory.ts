import {
  type HeldKeys,
  heldKeysAdvice,
  heldKeysCause,
  MORE_KEY_MEMORY,
  memberNames,
  wouldMakeRoom,
} from "../../protocol/held-keys.ts";
import { KEY_MEMORY_DELETING_SHARE, KEY_MEMORY_LOGGING_SHARE, KEY_MEMORY_OPENING_SHARE } from "../policy.ts";
import { ARENA_LIMIT_BYTES } from "../store/index/ref.ts";
import type { CapacityLimit, SpaceEffect } from "./quota.ts";

/**
 * Absolute caps on the multiples of the memory limit above, which could otherwise exceed what the key index can
 * address.
 */
const DELETING_BYTES_MAX = 1.2 * ARENA_LIMIT_BYTES;
const LOGGING_BYTES_MAX = 1.3 * ARENA_LIMIT_BYTES;

const OTHERS_USE_THE_REST = ", which is all that Node.js, leases and sessions leave";
const MORE_MEMORY = "give the servers more memory";

/** The memory limit for the index while a store is being opened. */
export function openingLimitBytes(limitBytes: number): number {
  return KEY_MEMORY_OPENING_SHARE * limitBytes;
}

export interface KeyMemoryParts {
  readonly store: { readonly indexBytes: number; readonly historyIndexBytes: number };
  /** The memory limit for keys and their history. */
  readonly limitBytes: () => number;
  /** The memory that leases and sessions leave for keys. */
  readonly leftBytes: () => number;
  /** Returns the deleted keys that are kept for unreachable members. */
  readonly heldKeys: () => HeldKeys | undefined;
}

/**
 * Enforces the memory limit of the key index. All keys are in memory, with the revisions that changed them
 * (`store/index/key-index.ts`). If memory ran out, the system would kill the process, and again at every start; servers
 * with equal memory would all die on the same write. So writes are refused before that point.
 */
export class KeyMemory implements CapacityLimit {
  private readonly parts: KeyMemoryParts;

  constructor(parts: KeyMemoryParts) {
    this.parts = parts;
  }

  /** Nothing more can be added. Existing keys can be read and deleted. */
  get isAtLimit(): boolean {
    return this.parts.store.indexBytes > this.limitBytes;
  }

  /** The memory up to which keys can be added. */
  get limitBytes(): number {
    const { limitBytes, leftBytes } = this.parts;
    return Math.min(limitBytes(), leftBytes());
  }

  /** No write of any kind can be accepted. */
  get isBlocked(): boolean {
    const { indexBytes } = this.parts.store;
    return indexBytes / this.parts.limitBytes() > KEY_MEMORY_LOGGING_SHARE || indexBytes > LOGGING_BYTES_MAX;
  }

  /** At the limit, whether a compaction could let puts or deletes continue. */
  get wouldCompactionHelp(): boolean {
    const { indexBytes, historyIndexBytes } = this.parts.store;
    // The history counts twice, because tables and fragments of the index are freed with it.
    return indexBytes - 2 * historyIndexBytes <= this.limitBytes || !this.mayDelete;
  }

  /** Returns the error message if there is too little memory for a write, or undefined if it may proceed. */
  obstacleTo({ adds, frees }: SpaceEffect): string | undefined {
    if (frees === true && !this.isBlocked) return undefined;
    if (adds && !this.isAtLimit) return undefined;
    const { mayDelete } = this;
    if (!adds && mayDelete) return undefined;
    const taken = `keys and their history use ${megabytes(this.parts.store.indexBytes)} MB`;
    const isShared = this.taken <= 1;
    const goesOn = mayDelete ? "but reads and deletes still work" : "but reads still work";
    const advice = this.isBlocked
      ? MORE_KEY_MEMORY
      : `${mayDelete ? "delete keys (kv_client du counts them by prefix), " : ""}discard history (kv_client compact), or ${isShared ? MORE_MEMORY : MORE_KEY_MEMORY}`;
    return `the servers' memory is full: ${taken}${isShared ? OTHERS_USE_THE_REST : ""}; nothing was written, ${goesOn}; ${this.adviceOnHeldKeys() ?? advice}`;
  }

  /** Names the unreachable members if the deleted keys that are kept for them fill the memory. */
  private adviceOnHeldKeys(): string | undefined {
    const { store, heldKeys } = this.parts;
    const held = heldKeys();
    if (held === undefined || !wouldMakeRoom(held.bytes, store.indexBytes, this.limitBytes)) return undefined;
    const advice = this.isBlocked ? MORE_KEY_MEMORY : heldKeysAdvice(held.members, true);
    return `${heldKeysCause(memberNames(held.members))}; ${advice}`;
  }

  private get mayDelete(): boolean {
    return this.taken <= KEY_MEMORY_DELETING_SHARE && this.parts.store.indexBytes <= DELETING_BYTES_MAX;
  }

  /** The use as a multiple of the keys' own limit. Leases and sessions do not reduce the room for deletes. */
  private get taken(): number {
    const { store, limitBytes } = this.parts;
    return store.indexBytes / limitBytes();
  }
}

function megabytes(bytes: number): number {
  return Math.round(bytes / 1_000_000);
}
