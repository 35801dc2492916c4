import type { SimulatedCluster } from "../../support/simulated/cluster.ts";
import { WatchingProgram } from "../../support/watching-program.ts";
import { Dice } from "./dice.ts";
import type { Scenario } from "./scenario.ts";

const WATCHERS_MAX = 3;
/** So often they look whether all is over. */
const LOOK_MS = 50;

/** Programs that watch some keys all the time, with dice of their own. Not in each run. */
export function beginWatching(
  cluster: SimulatedCluster,
  { seed }: Scenario,
  isOver: () => boolean,
): { readonly programs: readonly WatchingProgram[]; readonly ended: Promise<void>[] } {
  const dice = new Dice(seed, "watchers");
  const count = dice.between(0, WATCHERS_MAX);
  const programs = Array.from({ length: count }, () => {
    const servers = cluster.servers.map(({ address }) => address);
    const client = cluster.kvClient(dice.random, { servers, timeoutMs: dice.pick([400, 10_000]) });
    return new WatchingProgram(client, dice.pick(["", "k", "k1"]));
  });
  const ended = programs.map(async (program) => {
    const running = program.run(dice.oneIn(2) ? 1 : undefined);
    const pause = (): Promise<void> =>
      new Promise((resolve) => {
        cluster.clock.after(LOOK_MS, resolve);
      });
    while (!isOver()) await pause();
    await program.stop();
    await running;
  });
  return { programs, ended };
}
