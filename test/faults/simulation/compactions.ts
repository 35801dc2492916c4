import { KV_HISTORY_BYTES } from "../../../src/kv/gen/kv.ts";
import { RpcError } from "../../../src/oncrpc/errors.ts";
import type { SimulatedCluster } from "../../support/simulated/cluster.ts";
import { Dice } from "./dice.ts";
import type { Scenario } from "./scenario.ts";

const PAUSE_MS = 4_000;

/** From one that is exceeded all the time to one that never is. */
const BUDGETS_BYTES = [300, 1_000, 5_000, 20_000, 0] as const;

/**
 * Somebody sets how much history there may be, so that the cluster compacts it by itself. Not in each run, and with dice of his own,
 * as `compactNowAndThen`.
 */
export async function limitHistory(
  cluster: SimulatedCluster,
  { seed, operations }: Scenario,
  isOver: () => boolean,
): Promise<void> {
  const dice = new Dice(seed, "budget");
  if (!dice.oneIn(3)) return;
  const client = cluster.client();
  for (let done = 0; done < operations && !isOver(); done++) {
    const at = dice.pick(cluster.servers.filter(({ isRemoved }) => !isRemoved)).id;
    const limit = dice.pick(BUDGETS_BYTES);
    await client.changeSettings(at, { name: KV_HISTORY_BYTES, limit }).catch(tolerated);
    await new Promise<void>((resolve) => {
      cluster.clock.after(dice.fraction(0, 10 * PAUSE_MS), resolve);
    });
  }
}

/** The server that was asked may be down, or go down. */
function tolerated(error: unknown): void {
  if (!(error instanceof RpcError)) throw error;
}

/**
 * Somebody gives up history now and then, to any revision, whoever may want to read an older one. Not in each run: others are to see
 * that all of it stays. He has dice of his own, so that without him a run is as it was before.
 */
export async function compactNowAndThen(
  cluster: SimulatedCluster,
  { seed, operations, isExtreme }: Scenario,
  isOver: () => boolean,
): Promise<void> {
  const dice = new Dice(seed, "compaction");
  if (dice.oneIn(2)) return;
  const client = cluster.client();
  for (let done = 0; done < operations && !isOver(); done++) {
    await new Promise<void>((resolve) => {
      cluster.clock.after(dice.fraction(0, PAUSE_MS), resolve);
    });
    const at = dice.pick(cluster.servers.filter(({ isRemoved }) => !isRemoved)).id;
    const compact = async (): Promise<void> => {
      const { header } = await client.status(at);
      const { revision } = header;
      if (revision > 0) await client.compact(at, isExtreme ? revision : dice.between(1, revision));
    };
    await compact().catch(tolerated);
  }
}
