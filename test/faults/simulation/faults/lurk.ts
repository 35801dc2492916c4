import type { SimulatedCluster } from "../../../support/simulated/cluster.ts";

const LOOK_EVERY_MS = 3;

/**
 * Waits for the right moment.
 * @param act  returns false when it has not come
 * @returns a function that gives up waiting
 */
export function lurk(
  { clock }: SimulatedCluster,
  act: () => boolean,
  everyMs: number = LOOK_EVERY_MS,
): () => void {
  let isOver = false;
  const look = (): void => {
    if (!isOver && !act()) clock.after(everyMs, look);
  };
  look();
  return () => {
    isOver = true;
  };
}
