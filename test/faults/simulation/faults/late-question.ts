import { KvV1Client } from "../../../../src/kv/gen/kv.ts";
import type { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";
import { DurableStore } from "../durable-store.ts";
import { lurk } from "./lurk.ts";
import { WRITES, writeTo } from "./many-writes.ts";
import type { Strike } from "./strike.ts";

/** It takes many writes, and so does not happen each time. */
const SELDOM = 2;
const MOVE_TIMEOUT_MS = 1_000;
/** A connection takes longer. */
const BEFORE_SENT_MS = 0.1;

/**
 * A server comes back that needs a snapshot, and reaches the leader alone. Its question for one is late: by then another
 * server leads, and the snapshot ends in a term of which the server has not heard.
 */
export const lateQuestion: Strike = (victim, scene) => {
  const { cluster, operator, dice } = scene;
  const { leader: source, running, servers, network } = cluster;
  const next = running.find((server) => server !== victim && server !== source);
  if (source === undefined || next === undefined || victim === source || !dice.oneIn(SELDOM))
    return undefined;
  const { lastIndex } = victim.log;
  const others = servers.filter((server) => server !== victim && server !== source);
  const leaveSource = (): void => {
    network.heal();
    network.part(
      [victim.address],
      others.map(({ address }) => address),
    );
  };
  /** The question is on its way when the way is cut, and waits there. */
  const askLate = (): boolean => {
    if (victim.isTakingSnapshot) {
      network.cut(victim.address, source.address);
      void moveLeader(cluster, source, next);
    }
    return victim.isTakingSnapshot || operator.isHasty;
  };
  operator.crash(victim, "process");
  const putBack = operator.keepOff(victim);
  writeTo(scene, source, WRITES);
  const checkpoint = new DurableStore(source.records);
  let isAlone = false;
  let firstOfNext = Number.POSITIVE_INFINITY;
  const giveUp = lurk(cluster, () => {
    if (!source.isUp) return true;
    if (source.log.firstIndex > lastIndex + 1) putBack();
    if (!isAlone && needsSnapshot(victim, source)) {
      isAlone = true;
      leaveSource();
      lurk(cluster, askLate, BEFORE_SENT_MS);
    }
    if (isAlone && next.isLeader && firstOfNext === Number.POSITIVE_INFINITY) {
      firstOfNext = next.raft.lastIndex;
      writeTo(scene, next, WRITES);
    }
    if (checkpoint.appliedIndex < firstOfNext) return false;
    leaveSource();
    return true;
  });
  return () => {
    giveUp();
    putBack();
    network.heal();
  };
};

/** The leader knows that it has to tell the server so. */
function needsSnapshot({ id }: SimulatedServer, { raft }: SimulatedServer): boolean {
  return raft["leadership"]?.progressOf(id)?.state === "stranded";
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
