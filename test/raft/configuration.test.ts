/** Servers come and go, one vote at a time (dissertation §4, checklist 21 to 25). */

import { test } from "uvu";
import * as assert from "uvu/assert";
import type { ConfigurationResult } from "../../src/raft/index.ts";
import { EntryRun } from "../../src/raft/index.ts";
import { Cluster } from "./support/cluster.ts";
import { configurationData, configurationText } from "./support/sim-configuration.ts";
import { appendsTo, Solo } from "./support/solo.ts";

function change(solo: Solo, voters: number[], learners: number[] = []): ConfigurationResult {
  return solo.raft.changeConfiguration(configurationData(voters, learners));
}

/** Server 1, with the first entry of its term committed by server 2. */
function leader(members: readonly number[] = [1, 2, 3]): Solo {
  const solo = new Solo({ members });
  solo.becomeLeader();
  solo.work();
  for (const peer of solo.peers) solo.receive(solo.accept(peer, 1));
  solo.work();
  return solo;
}

/** Three of four servers take part, and 1 leads. */
function cluster(servers: number, voters: number): Cluster {
  const all = new Cluster({ servers, voters });
  all.elect(1);
  all.run(3);
  return all;
}

test("a change is in force as soon as it is in the log, and a new learner receives it once it is committed", () => {
  const solo = leader();
  assert.is(change(solo, [1, 2, 3], [4]).outcome, "accepted");
  assert.is(configurationText(solo.raft.configuration), "1 2 3 + 4");
  assert.is(configurationText(solo.raft.committedConfiguration), "1 2 3");
  assert.equal(appendsTo(4, solo.work()), []);
  solo.receive(solo.accept(2, 2));
  const [first] = appendsTo(4, solo.work());
  assert.equal([first?.prevIndex, first?.lastIndex], [1, 2]);
});

test("§4.1: voters change by one at a time", () => {
  const solo = leader();
  for (const voters of [[1], [1, 2, 3, 4, 5], [1, 2, 4], [4, 5, 6]]) {
    assert.equal(change(solo, voters), { outcome: "refused", reason: "notOneVoter" }, voters.join());
  }
  assert.equal(change(solo, []), { outcome: "refused", reason: "noVoter" });
  assert.is(change(solo, [1, 2], [3, 4, 5]).outcome, "accepted", "learners come and go as one likes");
});

test("checklist 21: a change waits for the one before it, and for an entry of the leader's own term", () => {
  const early = new Solo();
  early.becomeLeader();
  assert.equal(change(early, [1, 2]), { outcome: "refused", reason: "tooEarly" });
  const solo = leader();
  change(solo, [1, 2, 3, 4]);
  assert.equal(change(solo, [1, 2, 3]), { outcome: "refused", reason: "pending" });
  solo.work();
  for (const peer of [2, 3]) solo.receive(solo.accept(peer, 2));
  assert.is(change(solo, [1, 2, 3]).outcome, "accepted");
});

test("only a leader that stays takes changes", () => {
  const follower = new Solo();
  assert.is(change(follower, [1, 2]).outcome, "notLeader");
  const solo = leader();
  solo.raft.transferLeadership(2);
  assert.is(change(solo, [1, 2]).outcome, "transferring");
});

test("checklist 24: a learner that never answers costs no majority", () => {
  const solo = leader([1]);
  change(solo, [1], [2]);
  solo.work();
  assert.is(solo.raft.commitIndex, 2);
  assert.is(solo.raft.transferLeadership(2), 0, "nor can it lead");
});

test("a new server gets the whole log and then a vote; three of four are a majority", () => {
  const all = cluster(4, 3);
  const one = all.server(1);
  one.changeConfiguration([1, 2, 3], [4]);
  all.run(3);
  assert.is(all.server(4).commitIndex, one.commitIndex);
  one.changeConfiguration([1, 2, 3, 4], []);
  all.run(3);
  assert.equal(all.server(4).raft.status().voters, [1, 2, 3, 4]);
  for (const id of [2, 3]) all.server(id).crash();
  const { commitIndex } = one;
  one.propose([Buffer.from("two of four have it")]);
  all.run(2);
  assert.is(one.commitIndex, commitIndex);
});

test("a change that another leader's log does not have is void, and out of force", () => {
  const all = cluster(3, 3);
  const one = all.server(1);
  all.isolate(1);
  one.changeConfiguration([1, 2], []);
  assert.equal(one.raft.status().voters, [1, 2]);
  all.run(50);
  assert.is.not(all.leader?.id, 1);
  all.network.heal();
  all.run(10);
  assert.equal(one.raft.status().voters, [1, 2, 3]);
});

test("checklist 25: a leader that takes itself out leads until that is committed, without a vote, and not after", () => {
  const solo = leader();
  change(solo, [2, 3]);
  solo.work();
  assert.equal(solo.raft.propose([Buffer.from("a write")]), { outcome: "transferring" });
  solo.receive(solo.accept(2, 2));
  solo.work();
  assert.equal(
    [solo.raft.role, solo.raft.commitIndex],
    ["leader", 1],
    "its own disk and one other are no majority",
  );
  solo.receive(solo.accept(3, 2));
  const told = solo.work().filter((message) => message.kind === "appendRequest" && message.commitIndex === 2);
  assert.equal(
    told.map(({ to }) => to),
    [2, 3],
    "both hear that it is committed",
  );
  assert.is(solo.raft.role, "follower");
});

test("checklist 14: who was taken out does not stand for election", () => {
  const all = cluster(3, 3);
  all.server(1).changeConfiguration([1, 2], [3]);
  all.run(3);
  const gone = all.server(3);
  all.isolate(3);
  all.run(50);
  assert.is(gone.raft.role, "follower");
  assert.is(all.leader?.id, 1);
});

test("a learner that hears no leader knows none any more: nobody is sent to one that is gone", () => {
  const learner = new Solo({ id: 4, base: { index: 0, data: configurationData([1, 2, 3], [4]) } });
  learner.receive(learner.appendRequest(1, { term: 1 }));
  learner.work();
  assert.is(learner.raft.leader, 1);
  learner.tick(9);
  assert.is(learner.raft.leader, 1);
  learner.tick(11);
  assert.equal([learner.raft.role, learner.raft.leader], ["follower", 0]);
});

test("§4.2.2: who is to leave stands for election when only its log is long enough, and wins with the votes of others", () => {
  const all = cluster(2, 2);
  const one = all.server(1);
  all.network.cut(1, 2);
  one.changeConfiguration([2], []);
  all.settle();
  one.crash();
  all.network.heal();
  one.start();
  all.run(100);
  assert.is(all.leader?.id, 2, "the other one leads in the end");
  assert.equal(all.server(2).raft.status().voters, [2]);
  assert.is(all.server(2).raft.committedConfiguration.index, 2);
});

test("a vote counts only for who has one by the candidate's own log", () => {
  const data = configurationData([1, 2, 3], [4, 5]);
  const candidate = new Solo({ terms: [1], configurations: [{ index: 1, data }] });
  candidate.tickUntilCandidate();
  candidate.work();
  for (const from of [4, 5]) candidate.receive(candidate.vote(from, { preVote: true, term: 2 }));
  assert.is(candidate.raft.term, 1, "learners do not make it enter a term");
  candidate.receive(candidate.vote(2, { preVote: true, term: 2 }));
  assert.is(candidate.raft.term, 2);
});

test("a read that waits for a server which is taken out is answered without it", () => {
  const solo = leader([1, 2]);
  solo.raft.readIndex(7);
  assert.equal(solo.work().length > 0 && solo.take().confirmedReads, []);
  change(solo, [1]);
  assert.equal(solo.take().confirmedReads, [{ id: 7, index: 1 }]);
});

test("what the log says of times before a committed configuration that is known is of no interest", () => {
  const base = { index: 9, data: configurationData([2, 3], [1]) };
  const newcomer = new Solo({ base });
  const old = {
    index: 1,
    term: 1,
    kind: 2,
    data: configurationData([7, 8]),
  } as const;
  newcomer.receive(newcomer.appendRequest(2, { term: 1, entries: EntryRun.of([old]), commitIndex: 1 }));
  newcomer.work();
  assert.equal(newcomer.raft.status().voters, [2, 3]);
  assert.is(newcomer.raft.committedConfiguration.index, 9);
});

test("a leader is elected although a promotion was interrupted and the next leader reached only the learner", () => {
  const all = cluster(4, 3);
  const first = all.server(1);
  const second = all.server(2);
  first.changeConfiguration([1, 2, 3], [4]);
  all.run(3);
  all.isolate(1);
  assert.is(first.changeConfiguration([1, 2, 3, 4], []).outcome, "accepted");
  all.settle();

  all.server(3).suspectLeader(1);
  while (second.raft.role === "follower") second.tick();
  while (second.raft.role !== "leader") {
    const hasWritten = all.running.some((server) => server.completeWrite());
    assert.ok(hasWritten || all.deliver(), "the election of server 2 is stuck");
  }
  all.network.cut(2, 3);
  all.settle();
  const { term } = second.raft;
  second.crash(0);

  all.network.heal();
  all.run(200);
  assert.ok(all.leader !== undefined && all.leader.raft.term > term, "no leader was elected");
  assert.is(all.leader.commitIndex, all.leader.log.lastIndex);
});

test("two configurations at the same index are rejected at the start", () => {
  const entry = { index: 1, data: configurationData([1, 2]) };
  assert.throws(
    () => new Solo({ terms: [1], configurations: [entry, entry] }),
    /not in the order of the log/,
  );
});

test("the leader sends nothing to a server that it has removed", () => {
  const solo = leader();
  change(solo, [1, 2]);
  solo.tick(2);
  assert.equal(new Set(solo.work().map(({ to }) => to)), new Set([2]));
});

test("a snapshot that replaces the log also replaces the configuration", () => {
  const solo = new Solo({ terms: [1] });
  solo.raft.restore({ index: 9, term: 2 }, { index: 7, data: configurationData([1, 2, 4], [5]) }, 2);
  assert.is(configurationText(solo.raft.configuration), "1 2 4 + 5");
});

test.run();
