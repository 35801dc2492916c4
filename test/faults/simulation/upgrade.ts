import type { SimulatedCluster } from "../../support/simulated/cluster.ts";
import { NEW_LEVEL } from "./faults/members.ts";
import type { Operator } from "./operator.ts";
import type { Sightings } from "./sightings.ts";

const PATIENCE_MS = 60_000;

/**
 * When a new version was installed in the course of a run, the cluster can use what is new as soon as the last server was
 * started again, whatever has happened before. Returns false when no server was restarted for it: the cluster is then as it
 * was, and needs no time to settle.
 */
export async function finishUpgrade(
  cluster: SimulatedCluster,
  operator: Operator,
  sightings: Sightings,
): Promise<boolean> {
  // A member that never comes again has not said what it understands: it has to be removed first.
  if (!operator.isComplete || operator.inService.every(({ level }) => level < NEW_LEVEL)) return false;
  if (operator.inService.every((server) => server.isUp && server.machine.featureLevel === NEW_LEVEL))
    return false;
  for (const server of operator.inService) {
    // What has ended it in the storm may show only now.
    await cluster.until(
      () => server.isUp || !operator.isWhole(server),
      `server ${server.id} is up`,
      PATIENCE_MS,
    );
    if (!server.isUp) return true;
    const { starts } = server;
    operator.stop(server);
    const isNew = (): boolean => server.isUp && server.starts > starts;
    const isOver = (): boolean => isNew() || !operator.isWhole(server);
    await cluster.until(isOver, `server ${server.id} is new`, PATIENCE_MS);
    // Its disk was damaged in the course of the run, which shows at this start.
    if (!isNew()) return true;
  }
  let isReached = false;
  const ask = async (): Promise<void> => {
    while (!isReached) {
      const { leader } = cluster;
      const obstacle = leader === undefined ? "no leader" : await leader.node.levels.reach(NEW_LEVEL);
      isReached = obstacle === undefined && leader!.isUp && leader!.machine.featureLevel === NEW_LEVEL;
      await new Promise<void>((resolve) => {
        cluster.clock.after(100, resolve);
      });
    }
  };
  const asking = ask();
  await cluster.until(() => isReached, "the cluster uses what is new", PATIENCE_MS);
  await cluster.complete(asking, "it is known");
  sightings.saw("all members use what is new");
  return true;
}
