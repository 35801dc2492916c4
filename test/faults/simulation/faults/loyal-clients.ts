import type { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";
import { lurk } from "./lurk.ts";
import { writeInVain, writeTo } from "./many-writes.ts";
import type { Strike } from "./strike.ts";

/** To the next leader, so that its log is discarded … */
const WRITES = 25;
/** … and to the former one: more, if a snapshot of the next one is to end somewhere among them. */
const VAIN_WRITES = { short: 20, long: 150 } as const;
const READERS = 3;
/** It takes many writes, and so does not happen each time. */
const SELDOM = 2;

/**
 * A leader is cut off from the other servers, and its clients stay with it. Its log grows by entries that will never be
 * committed; the next leader has others in their place. When that one has gone further, the old one is read from, which
 * may not know yet that it leads no more. Then it comes back: soon, while its clients wait still, or by a restart, when it
 * needs a snapshot.
 */
export const loyalClients: Strike = (_, scene) => {
  const { cluster, operator, dice } = scene;
  const { leader: old, network } = cluster;
  if (old === undefined || cluster.servers.length === 1 || !dice.oneIn(SELDOM)) return undefined;
  const { commitIndex } = old.raft;
  const staysLong = dice.oneIn(2);
  cluster.isolate(old);
  writeInVain(cluster, old, VAIN_WRITES[staysLong ? "long" : "short"]);
  let next: SimulatedServer | undefined;
  const giveUp = lurk(cluster, () => {
    const { leader } = cluster;
    if (leader === undefined || leader === old || leader.raft.commitIndex <= commitIndex) return false;
    if (next === undefined) {
      next = leader;
      readFrom(cluster, old);
      writeTo(scene, leader, WRITES);
    }
    if (staysLong && leader.log.firstIndex <= commitIndex + 1) return false;
    if (staysLong) operator.crash(old, "process");
    network.heal();
    return true;
  });
  return () => {
    giveUp();
    network.heal();
  };
};

/** What they are told is judged on the way to them. */
function readFrom(cluster: SimulatedCluster, { id: at, isLeader }: SimulatedServer): void {
  if (!isLeader) return;
  const client = cluster.client();
  for (let reader = 0; reader < READERS; reader++) void client.get("nothing", { at });
}
