/** Memory that a server holds for one connection until the peer sends or reads more data. */
export interface Holding {
  readonly heldBytes: number;
  /** When the server began to wait for the peer, from `performance.now()`, or undefined if it is not waiting. */
  readonly heldSinceMs: number | undefined;
  /** Frees the memory immediately, and closes the connection in the next tick. */
  giveUp(): void;
}

/**
 * Drops the connections that have held the most memory for longest, until enough is free. A well-behaved peer holds
 * little, and only briefly.
 * @returns the number of connections dropped
 */
export function giveUpWorst(holdings: Iterable<Holding>, isEnough: () => boolean): number {
  const nowMs = performance.now();
  const worstFirst = [...holdings]
    .filter(({ heldBytes, heldSinceMs }) => heldBytes > 0 && heldSinceMs !== undefined)
    .map((holding) => ({ holding, weight: holding.heldBytes * (1 + nowMs - holding.heldSinceMs!) }))
    .sort((a, b) => b.weight - a.weight);
  let count = 0;
  for (const { holding } of worstFirst) {
    if (isEnough()) break;
    holding.giveUp();
    count += 1;
  }
  return count;
}

/** The fraction of a memory limit that is freed when it is reached, so that evictions need not run again soon. */
export const FREED_SHARE: number = 1 / 8;
