import { LockWitness, workUnderLock } from "../../support/locking-program.ts";
import type { SimulatedCluster } from "../../support/simulated/cluster.ts";
import { Dice } from "./dice.ts";
import type { Scenario } from "./scenario.ts";

const PROGRAMS_MAX = 3;

/** Programs that want the same lock, with dice of their own. In one run of three. */
export function beginLocking(
  cluster: SimulatedCluster,
  { seed, cluster: { clockSpeeds = [] } }: Scenario,
  isOver: () => boolean,
): { readonly witness: LockWitness; readonly ended: Promise<void>[] } {
  const dice = new Dice(seed, "lockers");
  const isTimely = clockSpeeds.every((speed) => speed === 1);
  const witness = new LockWitness("turn", isTimely, (place) => leftMs(cluster, place));
  const count = dice.oneIn(3) ? dice.between(2, PROGRAMS_MAX) : 0;
  const pause = (ms: number): Promise<void> =>
    new Promise((resolve) => {
      cluster.clock.after(ms, resolve);
    });
  const connect = (): ReturnType<SimulatedCluster["kvClient"]> => {
    const servers = cluster.servers.filter(({ isRemoved }) => !isRemoved).map(({ address }) => address);
    return cluster.kvClient(dice.random, { servers, timeoutMs: 10_000, tryTimeoutMs: 3_000 });
  };
  const parts = { connect, witness, random: dice.random, pause };
  return { witness, ended: Array.from({ length: count }, () => workUnderLock(parts, isOver)) };
}

/** By a leader that has applied all there is. */
function leftMs({ leader, witness }: SimulatedCluster, place: Uint8Array): number | undefined {
  const nowMs = leader?.node["logTime"].nowMs();
  if (nowMs === undefined || leader!.machine.appliedIndex < witness.appliedIndex) return undefined;
  const { leases, store } = leader!.machine;
  return (leases.ownerOf(store.recordAt(store.locate(place)))?.deadlineMs ?? nowMs) - nowMs;
}
