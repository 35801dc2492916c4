import { majorityOf } from "../../../src/raft/quorum.ts";
import type { RandomRun } from "./random-run.ts";
import type { SimServer } from "./sim-server.ts";

/** Election time-outs within which a healed cluster must have done what is asked of it. */
const PATIENCE_IN_ELECTIONS = 12;

/** A healed cluster did not do what it must. */
export class LivenessViolation extends Error {
  override readonly name: string = "LivenessViolation";
}

/**
 * The weather clears up: all servers run, nothing is lost, disks are quick. Then all servers must come to have
 * the same log without further ado, a proposal must be committed, every read must be answered, and leadership can be
 * handed over.
 */
export function recover(run: RandomRun): void {
  const { cluster } = run;
  cluster.network.heal();
  for (const server of cluster.servers) {
    if (!server.isUp) server.start();
    server.reportWrites();
    server.reportInstalled();
  }
  if (run.dice.oneIn(2)) electWithBareMajority(run);
  within(run, "all members have the same log, all of it committed", () => hasConverged(run));
  commitSomething(run);
  const open = [...run.invariants.openReads.keys()];
  if (open.length > 0) throw new LivenessViolation(`reads ${open.join(", ")} were never answered`);
  handOver(run);
}

/**
 * Stops as many servers as every configuration in any log can spare, starting with the leader. The remaining
 * servers must elect a leader and commit an entry. Afterwards all servers run again.
 */
function electWithBareMajority(run: RandomRun): void {
  const { cluster } = run;
  cluster.network.onTheWay.splice(0);
  const configurations = cluster.servers.flatMap(({ raft }) => [
    raft.configuration,
    raft.committedConfiguration,
  ]);
  const canSpare = (server: SimServer): boolean =>
    configurations.every(({ voters }) => {
      const remaining = voters.filter((id) => id !== server.id && cluster.server(id).isUp);
      return remaining.length >= majorityOf(voters.length);
    });
  for (const server of [cluster.leader ?? run.dice.pick(cluster.servers), ...cluster.servers])
    if (server.isUp && canSpare(server)) server.crash(0);
  commitSomething(run);
  for (const server of cluster.servers) if (!server.isUp) server.start();
}

/** Proposes to whoever leads, and again when another takes over before the proposal is committed. */
function commitSomething(run: RandomRun): void {
  let proposed = { index: 0, term: 0 };
  within(run, "a proposal is committed", () => {
    const leader = run.cluster.leader;
    if (leader === undefined) return false;
    if (leader.raft.term === proposed.term) return leader.commitIndex >= proposed.index;
    const result = run.propose(leader, 1);
    if (result.outcome === "accepted") proposed = { index: result.firstIndex, term: result.term };
    return false;
  });
}

function hasConverged(run: RandomRun): boolean {
  const { leader, members } = run.cluster;
  if (leader === undefined) return false;
  const last = leader.log.lastIndex;
  return members.every(
    (server) =>
      server.commitIndex === last &&
      server.log.lastIndex === last &&
      server.disk.log.lastIndex === last &&
      server.heldCount === 0,
  );
}

function handOver(run: RandomRun): void {
  const { voters } = run.cluster.leader!.raft.configuration;
  const target = run.cluster.server(run.dice.pick(voters));
  within(run, `leadership goes to server ${target.id}`, () => {
    const leader = run.cluster.leader;
    if (leader === target) return true;
    if (leader !== undefined && !leader.raft.isTransferring) leader.transferLeadership(target.id);
    return false;
  });
}

function within(run: RandomRun, what: string, isSo: () => boolean): void {
  const { cluster } = run;
  const limitTicks = PATIENCE_IN_ELECTIONS * run.weather.config.electionTicks!;
  cluster.settle();
  for (let ticks = 0; !isSo(); ticks++) {
    if (ticks > limitTicks) {
      const servers = cluster.running.map(describe).join("; ");
      throw new LivenessViolation(`not within ${limitTicks} ticks after healing: ${what} (${servers})`);
    }
    cluster.run(1);
    cluster.fetchSnapshots();
  }
}

function describe(server: SimServer): string {
  const { raft, log } = server;
  return `${server.id}: ${raft.role} of term ${raft.term}, log to ${log.lastIndex}, committed ${server.commitIndex}`;
}
