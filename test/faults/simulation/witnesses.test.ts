/** The simulator's checks must accept rare but legal behaviour, and still report the faults that resemble it. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { entriesOf, Solo } from "../../raft/support/solo.ts";
import { LeadershipWatch } from "../../support/leadership-watch.ts";
import { SimulatedCluster, TIMES } from "../../support/simulated/cluster.ts";
import { ConsensusWitness } from "./consensus-witness.ts";
import type { OperatorParts } from "./operator.ts";
import { RuleWitness } from "./rule-witness.ts";
import { Sightings } from "./sightings.ts";
import { Trace } from "./trace.ts";
import { Violations } from "./violations.ts";
import { WireWitness } from "./wire-witness.ts";
import { STORM_BUDGET, WorkBudget } from "./work-budget.ts";

/** Starts three servers whose consensus is checked, and waits until they are idle. */
async function startWitnessed(): Promise<Omit<OperatorParts, "dice">> {
  const violations = new Violations();
  const sightings = new Sightings();
  const cluster: SimulatedCluster = new SimulatedCluster({
    onJoin: (server, _node, state) => {
      consensus.watch(server, server.raft, state);
      new RuleWitness(server.id, server.raft, consensus, violations);
    },
  });
  const consensus = new ConsensusWitness(cluster.servers, violations, sightings);
  const budget = new WorkBudget(STORM_BUDGET);
  cluster.network.observer = new WireWitness(cluster.servers, consensus, sightings, new Trace(), budget);
  for (const server of cluster.servers) await cluster.startServer(server);
  await cluster.complete(cluster.client().put("key", "value"), "a write is committed");
  await cluster.converge();
  return { cluster, consensus, violations, sightings };
}

test("a partition explains a change of leader, even if it heals between two checks", async () => {
  for (const isPartitioned of [true, false]) {
    const cluster = await SimulatedCluster.start();
    const leader = await cluster.elect();
    new LeadershipWatch(cluster, TIMES.electionTimeoutMs);
    await cluster.advance(4 * TIMES.electionTimeoutMs);
    if (isPartitioned) cluster.isolate(leader);
    cluster.network.heal();
    // The watch is not informed of this transfer, so it sees a deposed leader.
    leader.raft.transferLeadership(cluster.followers()[0]!.id);
    await cluster.advance(TIMES.electionTimeoutMs);
    assert.not.ok(leader.isLeader);
    if (isPartitioned) assert.equal(cluster.witness.violations, []);
    else assert.match(cluster.witness.violations.join(), "was deposed");
  }
});

test("a former leader may get a replaced entry of its own term back (Raft, figure 8)", async () => {
  const { cluster, violations } = await startWitnessed();
  const { id, raft } = cluster.leader!;
  const { term, lastIndex } = raft;
  const ownEntry = entriesOf([term], lastIndex + 1);
  raft.propose([ownEntry.dataAt(lastIndex + 1)]);
  raft.takeReady();
  const replacements = [entriesOf([term + 1], lastIndex + 1), ownEntry];
  for (const [at, entries] of replacements.entries()) {
    const fields = { term: term + 1 + at, prevIndex: lastIndex, prevTerm: term, entries };
    raft.receive(
      new Solo({ id }).appendRequest(cluster.servers.filter((one) => one.id !== id)[at]!.id, fields),
    );
    assert.is(raft.takeReady().persist?.entries.termAt(lastIndex + 1), entries.termAt(lastIndex + 1));
  }
  violations.requireNone();
});

test("a claim that an entry is on all disks is checked at once, even if the entry is not committed", async () => {
  for (const isTrue of [true, false]) {
    const { cluster, consensus, violations } = await startWitnessed();
    const leader = cluster.leader!;
    const index = leader.raft.lastIndex + 1;
    const holders = isTrue ? cluster.servers : [leader];
    if (!isTrue) cluster.isolate(leader);
    for (const { address } of cluster.followers()) cluster.network.cut(address, leader.address);
    void cluster.client().put("key", "new", { at: leader.id });
    await cluster.until(() => holders.every(({ log }) => log.durableIndex >= index), "the entry is written");
    assert.ok(consensus.commitIndex < index);
    leader.raft["state"].discardIndex = index;
    leader.raft.takeReady();
    if (isTrue) violations.requireNone();
    else assert.throws(() => violations.requireNone(), /to be on all disks/);
  }
});

test.run();
