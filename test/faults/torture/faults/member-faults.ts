import { rmSync } from "node:fs";
import { HopelessError } from "../../../support/eventually.ts";
import type { RealServer } from "../../../support/real-server.ts";
import type { Ground } from "../ground.ts";
import { Operator } from "../operator.ts";
import type { FaultContext, FaultKind } from "./fault.ts";
import { requireEnd } from "./require-end.ts";

const EXIT_REMOVED = 9;
/** A new server that does not vote by then is given up. Other faults may keep it from that for half as long. */
const PATIENCE_MS = 30_000;

/**
 * A new server on a host of its own takes the place of the one that has been there for longest, by the commands of
 * docs/operations/cluster.md alone. Every other time the one that is to go is made the leader before.
 */
export const REPLACED_MEMBER: FaultKind = {
  name: "replaced member",
  target: "free",
  wantsOldest: true,
  async strike(context) {
    // It goes on while other things go wrong; how it ends is for the relief to say.
    const replacement = replaceMember(context, await context.victims.newGround(), PATIENCE_MS);
    replacement.catch(() => {});
    return async () => {
      const successor = await replacement;
      if (successor === undefined) return false;
      // Not before: whom other faults are done to must not depend on how quick it was.
      context.victims.cluster.succeed(context.victim, successor);
      return true;
    };
  },
};

/** Another server leads, whichever is ready soonest. */
export const MOVED_LEADER: FaultKind = {
  name: "moved leader",
  target: "any",
  async strike({ victims }) {
    const move = new Operator(victims.cluster).insist("move-leader");
    move.catch(() => {});
    return async () => {
      await move;
      return true;
    };
  },
};

/**
 * @param ground  for the new server
 * @param patienceMs  how long the new server may take until it votes
 * @returns the new server, when the old one is gone; undefined: it was given up, and all is as before
 */
export async function replaceMember(
  { victims, victim, random, tellClients }: FaultContext,
  ground: Ground,
  patienceMs: number,
): Promise<RealServer | undefined> {
  const { cluster } = victims;
  const operator = new Operator(cluster);
  const isToLead = random() < 0.5;
  const successor = await operator.add(ground);
  if (!(await operator.seesVoting(successor, patienceMs))) {
    await operator.insist("member", "remove", `${successor.id}`);
    await successor.kill("SIGKILL");
    rmSync(successor.dataDir, { recursive: true, force: true });
    return undefined;
  }
  tellClients([...cluster.addresses, successor.address]);
  if (isToLead) await operator.command("move-leader", `${victim.id}`).catch(unlessHopeless);
  await operator.insist("member", "remove", `${victim.id}`);
  await requireEnd(victim, EXIT_REMOVED, /this server was removed from its cluster/);
  rmSync(victim.dataDir, { recursive: true });
  return successor;
}

function unlessHopeless(error: unknown): void {
  if (error instanceof HopelessError) throw error;
}
