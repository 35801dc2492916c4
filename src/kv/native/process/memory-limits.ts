import type { MemoryLimit } from "../../../base/memory-limit.ts";
import type { ProcessAccount } from "../../front/process-account.ts";
import type { MemoryAccount } from "../../platform/memory-account.ts";
import type { MemoryPlan } from "../../platform/memory-plan.ts";
import { BACKLOG_COPIES } from "../policy.ts";
import { ARENA_LIMIT_BYTES } from "../store/index/ref.ts";

const MIB = 1 << 20;

/** The highest limits of a server's largest uses of memory. The server's `MemoryAccount` can allow less. */
export interface MemoryLimits {
  /** The default limit for the index of keys and their history. */
  readonly keyBytes: number;
  /** The limit for changes that no checkpoint has written yet. */
  readonly backlogBytes: number;
  /** The size of the record cache, including its tables. */
  readonly cacheBytes: number;
}

/** Returns the limits for the memory of a machine or container. */
export function memoryLimits(totalBytes: number): MemoryLimits {
  const totalMib = totalBytes / MIB;
  return {
    keyBytes: Math.min(totalBytes / 2, ARENA_LIMIT_BYTES),
    backlogBytes: Math.min(Math.ceil(totalMib / 8), 256) * MIB,
    cacheBytes: Math.min(Math.ceil(totalMib / 32), 64) * MIB,
  };
}

/**
 * Returns the default limit for keys. Under the limit of a parent group, they may use all that the guarantees
 * leave, because releases up to 1.2.0 did not see such a limit, and their stores can exceed half of it.
 */
export function defaultKeyBytes({ ownBytes }: Pick<MemoryLimit, "ownBytes">, plan: MemoryPlan): number {
  const usableBytes = Math.max(plan.totalBytes / 2, plan.commonBytes);
  return Math.min(ownBytes / 2, usableBytes, ARENA_LIMIT_BYTES);
}

/** Returns a function that returns `defaultKeyBytes` as of the account's last check. Every put asks for it. */
export function followDefaultKeyBytes(account: ProcessAccount): () => number {
  let bytes = defaultKeyBytes(account.limit, account.plan);
  account.onCheck(() => {
    bytes = defaultKeyBytes(account.limit, account.plan);
  });
  return () => bytes;
}

/**
 * Returns the memory limit for leases. They may use the memory that the key index leaves, apart from a share for
 * everything else. A minimum remains for a server whose key index was allowed more than the default.
 * @param leftBytes  the memory that keys and sessions leave on the server's account
 */
export function leaseLimitBytes(totalBytes: number, keyIndexBytes: number, leftBytes: number): number {
  const otherBytes = 64 * MIB + totalBytes / 4;
  return Math.floor(Math.max(Math.min(totalBytes - otherBytes - keyIndexBytes, leftBytes), totalBytes / 16));
}

/**
 * Charges a store's record cache and its backlog to the account. The backlog's share includes the lists of records to remove.
 * @returns a function that returns the backlog's limit as of the account's last check
 */
export function chargeStore(
  account: MemoryAccount,
  store: { readonly uncheckpointedBytes: number; readonly reclaimer: { readonly memoryBytes: number } },
  backlogBytesOf: (totalBytes: number) => number,
): () => number {
  const { cacheBytes } = memoryLimits(account.plan.totalBytes);
  account.open("recordCache", () => cacheBytes);
  const share = account.open(
    "backlog",
    () => BACKLOG_COPIES * store.uncheckpointedBytes + store.reclaimer.memoryBytes,
  );
  const currentLimit = (): number =>
    Math.min(Math.floor(share.limitBytes / BACKLOG_COPIES), backlogBytesOf(account.plan.totalBytes));
  let limitBytes = currentLimit();
  account.onCheck(() => {
    limitBytes = currentLimit();
  });
  return () => limitBytes;
}
