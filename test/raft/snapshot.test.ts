import { test } from "uvu";
import * as assert from "uvu/assert";
import type { AppendRequest, AppendResponse, Ready } from "../../src/raft/index.ts";
import { RaftInvariantError } from "../../src/raft/index.ts";
import { firstConfiguration } from "./support/sim-configuration.ts";
import { appendsTo, entriesOf, Solo } from "./support/solo.ts";

const AT = (index: number, term: number) => ({ index, term });
const FIRST = firstConfiguration([1, 2, 3]);

/** What a follower does about a request of server 2, which leads. */
function receive(follower: Solo, fields: Partial<AppendRequest>): { ready: Ready; answer: AppendResponse } {
  follower.receive(follower.appendRequest(2, fields));
  const ready = follower.take();
  return { ready, answer: ready.messages[0]?.message as AppendResponse };
}

/** Server 1, which leads with entries 1 to 6 committed, the last one of its own term; it has discarded some of them. */
function leaderWithout(discarded: number): Solo {
  const leader = new Solo({ terms: [1, 1, 1, 1, 1] });
  leader.becomeLeader();
  leader.work();
  leader.receive(leader.accept(2, 6));
  leader.raft.discardThrough(discarded);
  leader.work();
  return leader;
}

test("§7: a follower that needs what the leader has discarded hears so with each heartbeat, and of nothing else", () => {
  const leader = leaderWithout(4);
  leader.receive(leader.refuse(3, 5, 2, 1));
  assert.equal(appendsTo(3, leader.work()), [], "no entries");
  leader.tick(2);
  const [heartbeat, ...others] = appendsTo(3, leader.work());
  assert.equal(others, []);
  assert.equal(
    [heartbeat?.prevIndex, heartbeat?.lastIndex, heartbeat?.needsSnapshot],
    [4, 4, true],
    "it compares where the log begins",
  );
  leader.tick(2);
  assert.is(appendsTo(2, leader.work())[0]?.needsSnapshot, false);
});

test("§7: a stranded follower that has a snapshot gets the entries behind it", () => {
  const leader = leaderWithout(4);
  leader.receive(leader.refuse(3, 5, 2, 1));
  leader.work();
  leader.receive(leader.accept(3, 5, { prevIndex: 4 }));
  const [append] = appendsTo(3, leader.work());
  assert.equal([append?.prevIndex, append?.lastIndex], [5, 6]);
});

test("a heartbeat for a follower of which the leader knows only discarded entries compares nowhere", () => {
  const leader = new Solo({ terms: [1, 1, 1, 1] });
  leader.becomeLeader();
  leader.work();
  leader.receive(leader.accept(3, 2, { prevIndex: 4 }));
  leader.receive(leader.accept(2, 5));
  leader.work();
  leader.raft.discardThrough(4);
  leader.tick(2);
  const heartbeat = appendsTo(3, leader.work()).find(({ prevIndex, lastIndex }) => prevIndex === lastIndex);
  assert.equal([heartbeat?.prevIndex, heartbeat?.prevTerm, heartbeat?.needsSnapshot], [0, 0, false]);
});

test("where a log begins does not say that all members have what came before", () => {
  const leader = leaderWithout(4);
  assert.is(leader.take().discardIndex, 0);
  const restarted = new Solo({ behind: AT(4, 1), terms: [1, 1] });
  assert.is(restarted.take().discardIndex, 0);
});

test("§7: a follower that is told so, and cannot go on otherwise, is to fetch a snapshot from the leader", () => {
  const follower = new Solo({ terms: [1, 1] });
  const stranded = { term: 2, prevIndex: 4, prevTerm: 1, commitIndex: 6, needsSnapshot: true };
  assert.is(receive(follower, stranded).ready.snapshotFrom, 2);
  assert.is(follower.take().snapshotFrom, 2, "it stays so");
  assert.is(receive(follower, { prevIndex: 2, prevTerm: 1 }).ready.snapshotFrom, 0);
  receive(follower, stranded);
  follower.receive(follower.voteRequest(3, { term: 3, transfer: true, lastIndex: 9, lastTerm: 2 }));
  assert.is(follower.take().snapshotFrom, 0, "a later term has another leader");
});

test("a follower that fits after all says so, with all that is committed in it, and fetches nothing", () => {
  const follower = new Solo({ terms: [1, 1, 1, 1, 1, 1], hardState: { commitIndex: 5 } });
  const { ready, answer } = receive(follower, {
    prevIndex: 4,
    prevTerm: 1,
    commitIndex: 6,
    needsSnapshot: true,
  });
  assert.is(ready.snapshotFrom, 0);
  assert.equal([answer.success, answer.matchIndex], [true, 5]);
});

test("§7: a log that ends before the snapshot begins anew behind it", () => {
  const follower = new Solo({ terms: [1, 1] });
  follower.raft.restore(AT(5, 2), FIRST, 2);
  assert.equal([follower.raft.commitIndex, follower.raft.lastIndex, follower.raft.term], [5, 5, 2]);
  const { persist } = follower.take();
  assert.equal([persist?.restart, persist?.entries.length], [AT(5, 2), 0]);
});

test("§7: a log with another entry there begins anew, and what it had behind that is gone", () => {
  const follower = new Solo({ terms: [1, 1, 3, 3, 3] });
  follower.raft.restore(AT(4, 2), FIRST, 4);
  assert.is(follower.raft.lastIndex, 4);
  assert.equal(follower.take().persist?.restart, AT(4, 2));
});

test("§7: a log with the very entry stays, also behind it", () => {
  const follower = new Solo({ terms: [1, 1, 2, 2, 2] });
  follower.raft.restore(AT(4, 2), FIRST, 2);
  assert.equal([follower.raft.commitIndex, follower.raft.lastIndex], [4, 5]);
  assert.is(follower.take().persist, null);
});

test("a snapshot at or before the commit index changes nothing", () => {
  const follower = new Solo({ terms: [1, 1, 1], hardState: { commitIndex: 3 } });
  for (const index of [2, 3]) follower.raft.restore(AT(index, 1), FIRST, 9);
  assert.equal([follower.raft.commitIndex, follower.raft.lastIndex, follower.raft.term], [3, 3, 1]);
  assert.is(follower.take().persist, null);
});

test("an entry cannot have been applied before its term", () => {
  const follower = new Solo();
  assert.throws(
    () => follower.raft.restore(AT(4, 3), FIRST, 2),
    (error: unknown) => error instanceof RaftInvariantError,
  );
});

test("checklist 4: the giver's term comes with its snapshot, so that no earlier leader is heard any more", () => {
  const follower = new Solo({ terms: [1, 1], hardState: { currentTerm: 3 } });
  receive(follower, { term: 3, prevIndex: 2, prevTerm: 1 });
  follower.raft.restore(AT(5, 2), FIRST, 5);
  const ready = follower.take();
  assert.equal(ready.persist?.hardState, { currentTerm: 5, votedFor: 0, commitIndex: 5 });
  assert.is(follower.raft.leader, 0);
  const late = receive(follower, { term: 3, prevIndex: 4, prevTerm: 3, entries: entriesOf([3, 3], 5) });
  assert.is(late.answer.success, false);
  assert.is(late.ready.persist, null);
});

test("checklist 1: behind a snapshot nothing is acknowledged before the new log is on disk", () => {
  const follower = new Solo({ terms: [1, 1, 2, 2, 2, 2], hardState: { currentTerm: 3 } });
  receive(follower, { term: 3, prevIndex: 2, prevTerm: 1, entries: entriesOf([2], 3) });
  follower.raft.restore(AT(5, 3), FIRST, 3);
  const { persist } = follower.take();
  const stranded = { prevIndex: 4, prevTerm: 3, needsSnapshot: true };
  const before = receive(follower, stranded);
  assert.equal([before.answer.matchIndex, before.ready.messages[0]?.after], [0, 0]);
  const known = receive(follower, { prevIndex: 3, prevTerm: 2, entries: entriesOf([3], 4) });
  assert.equal([known.answer.matchIndex, known.ready.messages[0]?.after], [4, persist?.id]);
  const next = receive(follower, { prevIndex: 5, prevTerm: 3, entries: entriesOf([3], 6) });
  assert.equal([next.answer.matchIndex, next.ready.messages[0]?.after], [6, next.ready.persist?.id]);
  follower.raft.persisted(persist!.id);
  assert.is(receive(follower, stranded).answer.matchIndex, 5);
});

test("what was on its way to the disk before a snapshot does not count when it gets there", () => {
  const follower = new Solo();
  const old = receive(follower, { term: 1, entries: entriesOf([1, 1, 1]) }).ready.persist;
  follower.raft.restore(AT(2, 2), FIRST, 2);
  follower.take();
  follower.raft.persisted(old!.id);
  const answer = receive(follower, { term: 2, prevIndex: 1, prevTerm: 1, needsSnapshot: true }).answer;
  assert.equal([answer.success, answer.matchIndex], [true, 0]);
});

test("votes for the log that a candidate had before are no good for the one it has now", () => {
  const candidate = new Solo({ terms: [1, 3] });
  candidate.tickUntilCandidate();
  candidate.work();
  for (const from of candidate.peers) candidate.receive(candidate.vote(from, { preVote: true, term: 4 }));
  candidate.work();
  candidate.raft.restore(AT(2, 2), FIRST, 4);
  candidate.receive(candidate.vote(2, {}));
  assert.is(candidate.raft.role, "follower");
});

test("a leader whose log holds the entry goes on, with the entry committed", () => {
  const leader = new Solo({ terms: [1, 1, 1] });
  leader.becomeLeader();
  leader.raft.restore(AT(2, 1), FIRST, leader.raft.term);
  assert.equal([leader.raft.role, leader.raft.commitIndex], ["leader", 2]);
});

test("a leader whose log does not hold what is committed was deposed, and hears of it now", () => {
  const leader = new Solo({ terms: [1, 2] });
  leader.becomeLeader();
  leader.raft.readIndex(7);
  leader.raft.restore(AT(3, 1), FIRST, leader.raft.term);
  assert.equal([leader.raft.role, leader.raft.lastIndex], ["follower", 3]);
  assert.equal(leader.take().refusedReads, [7]);
});

test("§5.4.1: whoever wants a vote of a restored server must have what was in the snapshot", () => {
  const voter = new Solo({ terms: [1] });
  voter.raft.restore(AT(5, 2), FIRST, 2);
  voter.work();
  const granted = (lastIndex: number, lastTerm: number, term: number): boolean => {
    voter.receive(voter.voteRequest(3, { term, transfer: true, lastIndex, lastTerm }));
    const [answer] = voter.work();
    return answer?.kind === "voteResponse" && answer.granted;
  };
  assert.is(granted(4, 2, 3), false);
  assert.is(granted(9, 1, 4), false);
  assert.is(granted(5, 2, 5), true);
});

test.run();
