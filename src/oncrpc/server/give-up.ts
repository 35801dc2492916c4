/** The memory that a server keeps for one connection until the peer goes on. */
export interface Holding {
  /** Memory, in bytes. */
  readonly heldBytes: number;
  /** Since when the peer has been waited for, on the clock of `performance.now()`; undefined: it is not. */
  readonly heldSinceMs: number | undefined;
  /** Gives the memory back at once, and ends the connection in a moment. */
  giveUp(): void;
}

/**
 * Drops the connections that have held the most memory for longest, until enough is free. A well-behaved peer
 * holds little, and only briefly.
 * @returns how many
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

/**
 * When memory has run out, this share of it is freed, so that the next search for connections to give up is
 * some time away.
 */
export const FREED_SHARE: number = 1 / 8;
