/** What the leader does next when it is asked to change who takes part (idl/kv.x, KV_CHANGE_MEMBERS). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type KvChange, KvChangeKind, KvStatus } from "../../../../src/kv/gen/kv.ts";
import { RAFT_MEMBERS_MAX, type RaftConfiguration, RaftStanding } from "../../../../src/kv/gen/raft.ts";
import {
  foundingCluster,
  withChangedMember,
  withNewMember,
  withoutMember,
} from "../../../../src/kv/native/members/cluster.ts";
import { type Plan, planChange } from "../../../../src/kv/native/members/plan-change.ts";

const THREE: RaftConfiguration = foundingCluster(
  5,
  [1, 2, 3].map((server) => ({ server, incarnation: 100 + server, address: `s${server}:9` })),
);

function plan(
  change: KvChange,
  configuration: RaftConfiguration = THREE,
  down: readonly number[] = [],
): Plan {
  return planChange(change, { configuration, leader: 1, isReachable: (server) => !down.includes(server) });
}

function add(address: string, learner: boolean = false): KvChange {
  return { kind: KvChangeKind.KV_ADD_MEMBER, add: { address, learner } };
}

function remove(server: number): KvChange {
  return { kind: KvChangeKind.KV_REMOVE_MEMBER, remove: server };
}

function promote(server: number): KvChange {
  return { kind: KvChangeKind.KV_PROMOTE_MEMBER, promote: server };
}

function update(server: number, address: string): KvChange {
  return { kind: KvChangeKind.KV_UPDATE_MEMBER, update: { server, address } };
}

/** The configuration that is proposed. */
function proposal(step: Plan): RaftConfiguration {
  if (step.kind !== "propose") throw new Error(`nothing is proposed: ${JSON.stringify(step)}`);
  return step.configuration;
}

function refusal(step: Plan): [status: KvStatus, message: string] {
  if (step.kind !== "refuse") throw new Error(`it is not refused: ${JSON.stringify(step)}`);
  return [step.status, step.message];
}

test("a new server gets the next id and joins as a learner; asked for again, it is the same one", () => {
  const changed = proposal(plan(add("s4:9")));
  assert.equal(changed.members[3], {
    server: 4,
    incarnation: 0,
    address: "s4:9",
    standing: RaftStanding.RAFT_JOINING,
  });
  assert.equal(plan(add("s4:9"), changed), { kind: "done", server: 4 });
  assert.is(proposal(plan(add("s4:9", true))).members[3]!.standing, RaftStanding.RAFT_LEARNER);
});

test("adding a server again in the other role is refused", () => {
  for (const learner of [false, true]) {
    const added = proposal(plan(add("s4:9", learner)));
    assert.equal(plan(add("s4:9", learner), added), { kind: "done", server: 4 });
    const [status, message] = refusal(plan(add("s4:9", !learner), added));
    assert.is(status, KvStatus.KV_INVALID);
    assert.match(message, learner ? "member promote 4" : "member remove 4");
  }
});

test("a server at the address of one that votes is no new one: that has to be removed first", () => {
  assert.equal(refusal(plan(add("s3:9"))), [
    KvStatus.KV_INVALID,
    "s3:9 is the address of server 3, which is already a member; if that server is permanently lost, remove it first: kv_client member remove 3",
  ]);
});

test("no id is given twice, also when its server is gone (checklist 22)", () => {
  const gone = withoutMember(withNewMember(THREE, "s4:9", RaftStanding.RAFT_JOINING), 4);
  assert.is(proposal(plan(add("s4:9"), gone)).members[3]!.server, 5);
});

test("addresses at which nobody can be are refused, and so is one member too many", () => {
  assert.equal(refusal(plan(add("s4"))), [
    KvStatus.KV_INVALID,
    `address "s4": the port is missing, as in localhost:9001`,
  ]);
  assert.equal(refusal(plan(add("s4:0"))), [KvStatus.KV_INVALID, `address "s4:0": port 0 cannot be reached`]);
  let full = THREE;
  while (full.members.length < RAFT_MEMBERS_MAX)
    full = withNewMember(full, `t${full.lastServer}:9`, RaftStanding.RAFT_LEARNER);
  assert.equal(refusal(plan(add("s4:9"), full)), [
    KvStatus.KV_INVALID,
    "a cluster can have at most 64 members",
  ]);
});

test("a learner that is promoted joins first, and votes by itself", () => {
  const learner = proposal(plan(add("s4:9", true)));
  const joining = proposal(plan(promote(4), learner));
  assert.is(joining.members[3]!.standing, RaftStanding.RAFT_JOINING);
  assert.equal(plan(promote(4), joining), { kind: "wait", server: 4 });
  const voter = withChangedMember(joining, 4, { standing: RaftStanding.RAFT_VOTER });
  assert.equal(plan(promote(4), voter), { kind: "done", server: 4 });
});

test("a server is removed once; one that never was is not found", () => {
  const left = proposal(plan(remove(3)));
  assert.equal(
    left.members.map(({ server }) => server),
    [1, 2],
  );
  assert.equal(plan(remove(3), left), { kind: "done", server: 3 });
  const message = "server 9 does not exist; the members are 1, 2, 3";
  for (const change of [remove(9), promote(9), update(9, "s9:9")])
    assert.equal(refusal(plan(change)), [KvStatus.KV_NOT_FOUND, message]);
  assert.is(refusal(plan(promote(3), left))[1], "server 3 was removed; the members are 1, 2");
});

test("a leader that is to go hands over first (checklist 25)", () => {
  assert.equal(plan(remove(1)), { kind: "handOver", server: 1 });
});

test("a removal must leave a majority that can be reached", () => {
  assert.is(plan(remove(3), THREE, [3]).kind, "propose", "the dead one may go");
  assert.equal(refusal(plan(remove(2), THREE, [3])), [
    KvStatus.KV_UNSAFE,
    "without server 2 there would be no quorum, because 3 cannot be reached or has not stored the latest entries; repair or remove the failed servers first",
  ]);
  const learner = withNewMember(THREE, "s4:9", RaftStanding.RAFT_LEARNER);
  assert.is(plan(remove(4), learner, [2, 3]).kind, "propose", "a learner counts for nothing");
});

test("the last voter stays", () => {
  const alone = withoutMember(withoutMember(THREE, 2), 3);
  const [status, message] = refusal(plan(remove(1), alone));
  assert.is(status, KvStatus.KV_UNSAFE);
  assert.is(message, "server 1 is the last voting member, and a cluster needs at least one voter");
});

test("a server that moves keeps its id and all else; two cannot be at one address (checklist 23)", () => {
  const moved = proposal(plan(update(2, "elsewhere:9")));
  assert.equal(moved.members[1], { ...THREE.members[1], address: "elsewhere:9" });
  assert.equal(plan(update(2, "elsewhere:9"), moved), { kind: "done", server: 2 });
  assert.equal(refusal(plan(update(2, "s3:9"))), [KvStatus.KV_INVALID, "s3:9 is the address of server 3"]);
});

test("another spelling of a member's IPv6 address is refused", () => {
  const members = proposal(plan(update(3, "[fd00::9]:9")));
  assert.is(refusal(plan(add("[fd00:0::9]:9"), members))[0], KvStatus.KV_INVALID);
});

test("another spelling of a running member's address is refused, except for that member", () => {
  const local = proposal(plan(update(3, "localhost:9")));
  for (const alias of ["127.0.0.1:9", "LocalHost:9"]) {
    for (const change of [add(alias), update(2, alias)])
      assert.is(refusal(plan(change, local))[0], KvStatus.KV_INVALID);
    assert.is(plan(update(3, alias), local).kind, "propose");
    assert.is(plan(add(alias), local, [3]).kind, "propose");
  }
});

test("a leader that is to move hands over first: the others would look for it where it is not yet", () => {
  assert.equal(plan(update(1, "elsewhere:9")), { kind: "handOver", server: 1 });
  assert.is(plan(update(1, "elsewhere:9"), withoutMember(withoutMember(THREE, 2), 3)).kind, "propose");
});

test("of two servers the one that moves has to lead: the other one could agree with nobody", () => {
  const two = withoutMember(THREE, 3);
  assert.is(plan(update(1, "elsewhere:9"), two).kind, "propose");
  assert.equal(plan(update(2, "elsewhere:9"), two), { kind: "handOver", server: 2 });
});

test("a server moves only where the others are a majority without it; to say it right the second time is always possible", () => {
  assert.is(plan(update(2, "elsewhere:9"), THREE, [2]).kind, "propose");
  assert.equal(refusal(plan(update(2, "elsewhere:9"), THREE, [3])), [
    KvStatus.KV_UNSAFE,
    "moving server 2 would leave no quorum, because 3 cannot be reached or has not stored the latest entries; repair the failed servers first",
  ]);
  assert.is(
    refusal(plan(update(3, "elsewhere:9"), THREE, [1]))[0],
    KvStatus.KV_UNSAFE,
    "the leader itself is on the move",
  );
});

test.run();
