import { LockWitness, workUnderLock } from "../../support/locking-program.ts";
import type { SimulatedCluster } from "../../support/simulated/cluster.ts";
import { Dice } from "./dice.ts";
import { watchForEmptySlots } from "./empty-slots.ts";
import type { Scenario } from "./scenario.ts";

const PROGRAMS_MAX = 3;
const LIMIT_MAX = 3;

watchForEmptySlots();

/** Programs that want the same lock, with dice of their own. In one run of three, it has one holder. In another, it has several. */
export function beginLocking(
  cluster: SimulatedCluster,
  { seed, cluster: { clockSpeeds = [] } }: Scenario,
  isOver: () => boolean,
): { readonly witness: LockWitness; readonly ended: Promise<void>[] } {
  const dice = new Dice(seed, "lockers");
  const isTimely = clockSpeeds.every((speed) => speed === 1);
  const witness = new LockWitness("turn", isTimely, (place) => leftMs(cluster, place));
  const plainCount = dice.oneIn(3) ? dice.between(2, PROGRAMS_MAX) : 0;
  const limit = plainCount === 0 && dice.oneIn(2) ? dice.between(2, LIMIT_MAX) : 1;
  const count = limit === 1 ? plainCount : limit + 2;
  // Some requests disagree about the limit. Those that may wait join the queue.
  const nextLimit = (): number => (limit > 1 && dice.oneIn(3) ? dice.between(1, LIMIT_MAX + 1) : limit);
  const pause = (ms: number): Promise<void> =>
    new Promise((resolve) => {
      cluster.clock.after(ms, resolve);
    });
  const connect = (): ReturnType<SimulatedCluster["kvClient"]> => {
    const servers = cluster.servers.filter(({ isRemoved }) => !isRemoved).map(({ address }) => address);
    return cluster.kvClient(dice.random, { servers, timeoutMs: 10_000, tryTimeoutMs: 3_000 });
  };
  const parts = { connect, witness, random: dice.random, pause, nextLimit };
  return { witness, ended: Array.from({ length: count }, () => workUnderLock(parts, isOver)) };
}

/** By a leader that has applied all there is. */
function leftMs({ leader, witness }: SimulatedCluster, place: Uint8Array): number | undefined {
  const nowMs = leader?.node["logTime"].nowMs();
  if (nowMs === undefined || leader!.machine.appliedIndex < witness.appliedIndex) return undefined;
  const { leases, store } = leader!.machine;
  return (leases.ownerOf(store.recordAt(store.locate(place)))?.deadlineMs ?? nowMs) - nowMs;
}
