import type { FaultKind } from "./faults/fault.ts";

/** How many faults a round has. */
export interface FaultsAtOnce {
  readonly least: number;
  readonly most: number;
}

/**
 * Chooses the faults of a round, all of different kinds: those that have come to bear least often, and among them by
 * chance.
 *
 * @param struck  how often each kind has come to bear
 * @param free  of how many servers the processes and data may be in the hands of faults at the same time
 */
export function chooseFaults(
  kinds: readonly FaultKind[],
  struck: ReadonlyMap<FaultKind, number>,
  random: () => number,
  atOnce: FaultsAtOnce,
  free: number,
): FaultKind[] {
  const count = atOnce.least + Math.floor(random() * (atOnce.most - atOnce.least + 1));
  const ranked = kinds
    .map((kind) => ({ kind, times: struck.get(kind) ?? 0, rank: random() }))
    .sort((a, b) => a.times - b.times || a.rank - b.rank);
  const chosen: FaultKind[] = [];
  let held = 0;
  for (const { kind } of ranked) {
    if (chosen.length === count) break;
    const { target } = kind;
    if (target === "free" && held >= free) continue;
    if (target === "all" && held > 0) continue;
    if (target === "free") held += 1;
    if (target === "all") held = free + 1;
    chosen.push(kind);
  }
  return chosen;
}
