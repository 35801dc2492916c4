import type { Comparison } from "../harness/comparison.ts";
import { sleep } from "../harness/poll.ts";
import type { Setup } from "./clusters.ts";

/** Lets the followers of one cluster finish their work before the other cluster's turn. */
const PAUSE_MS = 100;

/** Measures once, and returns the figure. */
export type Turn = () => Promise<number>;

/** Measures both sides in each round, in alternating order. The figures of the warm-up rounds are discarded. */
export async function takeTurns(
  { rounds, quick }: Setup,
  warmUpRounds: number,
  turns: Readonly<Record<"sundial" | "peer", Turn>>,
): Promise<Pick<Comparison, "sundial" | "peer">> {
  const figures = { sundial: [] as number[], peer: [] as number[] };
  for (let round = quick ? 0 : -warmUpRounds; round < rounds; round++) {
    const order = round % 2 === 0 ? (["sundial", "peer"] as const) : (["peer", "sundial"] as const);
    for (const side of order) {
      const figure = await turns[side]();
      if (round >= 0) figures[side].push(figure);
      await sleep(PAUSE_MS);
    }
  }
  return figures;
}
