import {
  RAFT_APPEND,
  RAFT_PROGRAM,
  RAFT_READ_INDEX_IN_TERM,
  RAFT_TIMEOUT_NOW,
  RAFT_VOTE,
} from "../../../../src/kv/gen/raft.ts";
import type { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import { CALM, type Weather } from "../../../support/simulated/network.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";
import type { NetworkFault } from "./names.ts";
import type { Scene, Strike } from "./strike.ts";

/** What may come twice without harm, by the algorithm. */
const DUPLICABLE: ReadonlySet<number> = new Set([
  RAFT_APPEND.proc,
  RAFT_READ_INDEX_IN_TERM.proc,
  RAFT_TIMEOUT_NOW.proc,
  RAFT_VOTE.proc,
]);

/** Lets the network bring twice, or late, what may come so. */
export function allowDuplicates({ network }: SimulatedCluster): void {
  network.mayDuplicate = ({ prog, proc }) => prog === RAFT_PROGRAM && DUPLICABLE.has(proc);
}

export const NETWORK_STRIKES: Readonly<Record<NetworkFault, Strike>> = {
  lateMessages: (_, scene) => changeWeather(scene, { maxDelayMs: scene.dice.fraction(1, 60) }),
  lostMessages: (_, scene) => changeWeather(scene, { lostShare: scene.dice.fraction(0, 0.2) }),
  doubledMessages: (_, scene) => changeWeather(scene, { duplicatedShare: scene.dice.fraction(0, 0.5) }),
  oldMessages: (_, scene) => changeWeather(scene, { replayedShare: scene.dice.fraction(0, 0.2) }),
  slowLinks(victim, { cluster: { network }, dice }) {
    const shape = { roundTripMs: dice.pick([30, 200, 300]), megabitsPerSecond: dice.pick([1, 10, 1_000]) };
    const areAllSlow = dice.oneIn(2);
    network.shapeOf = (...ends) => (areAllSlow || ends.includes(victim.address) ? shape : undefined);
    return () => {
      network.shapeOf = () => undefined;
    };
  },
  droppedConnections(victim, { cluster }) {
    cluster.network.dropConnections(victim.address);
    return () => {};
  },
  isolation(victim, { cluster }) {
    cluster.isolate(victim);
    return () => cluster.network.heal();
  },
  oneWayCut(victim, { cluster, dice }) {
    const isDeaf = dice.oneIn(2);
    for (const other of othersOf(cluster, victim)) {
      if (dice.oneIn(3)) continue;
      if (isDeaf) cluster.network.cut(other.address, victim.address);
      else cluster.network.cut(victim.address, other.address);
    }
    return () => cluster.network.heal();
  },
  partialCut(victim, { cluster, dice }) {
    const others = othersOf(cluster, victim);
    if (others.length > 0) cluster.network.part([victim.address], [dice.pick(others).address]);
    return () => cluster.network.heal();
  },
  split(victim, { cluster, dice }) {
    const others = othersOf(cluster, victim).map(({ address }) => address);
    const half = dice.between(0, others.length);
    cluster.network.part([victim.address, ...others.slice(0, half)], others.slice(half));
    return () => cluster.network.heal();
  },
};

function othersOf({ servers }: SimulatedCluster, victim: SimulatedServer): SimulatedServer[] {
  return servers.filter((server) => server !== victim);
}

function changeWeather({ cluster }: Scene, change: Partial<Weather>): () => void {
  const { network: net } = cluster;
  net.weather = { ...net.weather, ...change };
  const calm = Object.fromEntries(Object.keys(change).map((key) => [key, CALM[key as keyof Weather] ?? 0]));
  return () => {
    net.weather = { ...net.weather, ...calm };
  };
}
