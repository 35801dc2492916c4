import { KvV1Client } from "../../../../src/kv/gen/kv.ts";
import type { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";
import { lurk } from "./lurk.ts";
import { writeInVain } from "./many-writes.ts";
import type { Strike } from "./strike.ts";

/** What the leader and the reader have alone … */
const VAIN_WRITES = 5;
/** … and what takes its place: more. */
const WRITES = 10;
/** A leader, its reader, and a majority without them. */
const SERVERS_MIN = 5;
/** Between two looks: a few messages later it may be too late. */
const LOOK_MS = 0.5;
/** Something else has come in between. */
const PATIENCE_MS = 4_000;
const MOVE_TIMEOUT_MS = 500;

/**
 * A leader and one follower are alone with some entries when the others elect another leader, who puts its own in their place.
 * The follower's question for a read to the first leader is stuck on its way. That one takes over again, and the question comes
 * to it before the follower has heard of it in its new term: it answers truly, but of a log that the follower does not have.
 */
export const returnedLeader: Strike = (_, { cluster, operator, dice }) => {
  const { leader: first, network, running, clock } = cluster;
  if (first === undefined || running.length < SERVERS_MIN) return undefined;
  const reader = dice.pick(running.filter((server) => server !== first));
  const pair = [first, reader];
  const others = cluster.servers.filter((server) => !pair.includes(server));
  const untilMs = clock.nowMs + PATIENCE_MS;
  const isOver = (): boolean => operator.isHasty || clock.nowMs > untilMs || !first.isUp || !reader.isUp;
  /** Resolves when it is so; never when the moment has passed. */
  const moment = (isSo: () => boolean): Promise<void> =>
    new Promise((resolve) => {
      const look = (): boolean => {
        if (isOver()) network.heal();
        else if (isSo()) resolve();
        else return false;
        return true;
      };
      lurk(cluster, look, LOOK_MS);
    });
  const { term, lastIndex } = first.raft;
  const leadsNow = (server: SimulatedServer): boolean => server.isLeader && server.raft.term > term;
  /** Nobody's calls come to the reader, nor its own to the first leader. */
  const stallReader = (): void => {
    for (const { address } of [first, ...others]) network.stall(address, reader.address);
    network.stall(reader.address, first.address);
  };
  const play = async (): Promise<void> => {
    network.part(addressesOf(pair), addressesOf(others));
    writeInVain(cluster, first, VAIN_WRITES);
    await moment(() => reader.log.durableIndex >= lastIndex + VAIN_WRITES && others.some(leadsNow));
    network.stall(reader.address, first.address);
    void cluster.client().get("nothing", { at: reader.id });
    const next = others.find(leadsNow)!;
    writeInVain(cluster, next, WRITES);
    await moment(() => next.isUp && next.raft.commitIndex > lastIndex + VAIN_WRITES);
    network.heal();
    network.part([reader.address], addressesOf(others));
    stallReader();
    await moment(() => next.isUp && first.raft.lastIndex === next.raft.lastIndex);
    void moveLeader(cluster, next, first);
    await moment(() => first.isLeader && first.raft.commitIndex === first.raft.lastIndex);
    // By the refusals of the others it hears of the term, and not who leads in it.
    network.heal();
    stallReader();
    await moment(() => reader.raft.term === first.raft.term);
    network.goOn(reader.address, first.address);
    clock.after(MOVE_TIMEOUT_MS, () => network.heal());
  };
  void play();
  return undefined;
};

function addressesOf(servers: readonly SimulatedServer[]): string[] {
  return servers.map(({ address }) => address);
}

async function moveLeader(
  { network }: SimulatedCluster,
  from: SimulatedServer,
  { id }: SimulatedServer,
): Promise<void> {
  const rpc = new KvV1Client(network.host("operator").link(from.address));
  // If nothing comes of it, another leader may come by itself.
  await rpc.moveLeader({ server: id }, { timeoutMs: MOVE_TIMEOUT_MS }).catch(() => {});
}
