/** Who belongs to the cluster, and who may speak for whom (checklist 22, 23). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  type RaftCommittedConfiguration,
  type RaftConfiguration,
  type RaftHeader,
  RaftStanding,
  RaftStatus,
} from "../../../../src/kv/gen/raft.ts";
import {
  encodeConfiguration,
  foundingCluster,
  withNewMember,
  withoutMember,
} from "../../../../src/kv/native/members/cluster.ts";
import {
  type DirectoryIdentity,
  loadIdentity,
  saveIdentity,
} from "../../../../src/kv/native/members/identity.ts";
import { Membership } from "../../../../src/kv/native/members/membership.ts";
import { seededRandom } from "../../../support/seeded-random.ts";
import { SimulatedClock } from "../../../support/simulated/clock.ts";
import { SimulatedDisk } from "../../../support/simulated/disk.ts";
import { randomPort } from "../../../support/simulated/server.ts";

const CLUSTER = foundingCluster(555, [
  { server: 1, incarnation: 101, address: "a:9001" },
  { server: 2, incarnation: 102, address: "b:9002" },
  { server: 3, incarnation: 103, address: "c:9003" },
]);

const SELF: DirectoryIdentity = { server: 1, incarnation: 101, address: "a:9001", cluster: CLUSTER };

/** Members 2 and 3 are known by id and address alone. */
const NAMED = foundingCluster(
  556,
  CLUSTER.members.map((member) => (member.server === 1 ? member : { ...member, incarnation: 0 })),
);

function formed(): Membership {
  return new Membership(SELF, CLUSTER, () => Promise.reject(new Error("nothing is to be saved")));
}

function header(changes: Partial<RaftHeader> = {}): RaftHeader {
  return { cluster: 555, from: 2, incarnation: 102, to: 1, ...changes };
}

test("a member's call for this server is taken", () => {
  assert.is(formed().check(header()), null);
});

test("a call of another cluster is refused", () => {
  assert.equal(formed().check(header({ cluster: 7 })), {
    status: RaftStatus.RAFT_WRONG_CLUSTER,
    message: "server 1 at a:9001 belongs to another cluster",
  });
});

test("a call for another server is refused: two answer to one address, or an address has changed", () => {
  assert.equal(formed().check(header({ to: 3 })), {
    status: RaftStatus.RAFT_WRONG_SERVER,
    message: "a:9001 is server 1, not 3",
  });
});

test("a call of a server that is no member is refused", () => {
  assert.equal(formed().check(header({ from: 4 })), {
    status: RaftStatus.RAFT_NOT_MEMBER,
    message: "server 4 is not a member of the cluster of 1, 2, 3",
  });
});

test("a call of a member's id with another data directory is refused, with what to do (checklist 22)", () => {
  assert.equal(formed().check(header({ incarnation: 999 })), {
    status: RaftStatus.RAFT_WRONG_INCARNATION,
    message:
      "server 2 has another data directory than before; a server that lost its data must not come back under the same id: kv_client member remove 2, member add, and start it with the new id",
  });
});

test("what a call says of itself comes back in the headers of the answering server's own calls", () => {
  assert.equal(formed().headerFor(3), { cluster: 555, from: 1, incarnation: 101, to: 3 });
});

test("a hello is answered with the members, and with the address that this server has of the asker", () => {
  const membership = formed();
  const answer = membership.hello({ server: 2, incarnation: 102, address: "elsewhere:1" });
  assert.equal(answer, {
    self: { server: 1, incarnation: 101, address: "a:9001" },
    cluster: CLUSTER,
    called: "b:9002",
    beganWith: Buffer.alloc(0),
  });
  assert.is(membership.hello({ server: 9, incarnation: 1, address: "z:1" }).called, "");
  assert.equal(
    membership.peers.map(({ server }) => server),
    [2, 3],
  );
});

/** A server whose members were named, on a disk. */
class NamedBench {
  readonly clock = new SimulatedClock();
  readonly disk = new SimulatedDisk({
    random: seededRandom(4),
    later: (callback) => this.clock.after(1, callback),
  });
  readonly saved: RaftCommittedConfiguration[] = [];
  readonly membership: Membership;

  constructor() {
    const mount = this.disk.mount();
    this.membership = new Membership(SELF, NAMED, async (cluster) => {
      await saveIdentity(mount, { ...SELF, cluster });
      this.saved.push(cluster);
    });
  }

  check(from: number, incarnation: number): RaftStatus {
    return this.membership.check(header({ cluster: 556, from, incarnation }))?.status ?? RaftStatus.RAFT_OK;
  }

  /** The incarnations of members 1 to 3, as a restart would find them. */
  async onDisk(): Promise<number[]> {
    const disk = this.disk.mount();
    const load = loadIdentity(disk, randomPort(seededRandom(9)), 1, "a:9001");
    const { cluster } = await this.clock.complete(load, 1_000, "the identity is loaded");
    return cluster!.members.map(({ incarnation }) => incarnation);
  }
}

test("named members: the first data directory that speaks for an id is taken for it, once that is on disk", async () => {
  const bench = new NamedBench();
  assert.equal(bench.membership.check(header({ cluster: 556 })), {
    status: RaftStatus.RAFT_NOT_FORMED,
    message: "still recording the identity of server 2, which has connected for the first time",
  });
  assert.is(bench.check(2, 102), RaftStatus.RAFT_NOT_FORMED, "not before it is on disk");
  await bench.clock.advance(100);
  assert.is(bench.check(2, 102), RaftStatus.RAFT_OK);
  assert.is(bench.check(2, 999), RaftStatus.RAFT_WRONG_INCARNATION);
  assert.equal(await bench.onDisk(), [101, 102, 0]);
});

test("many calls of a member that is met for the first time cause one write", async () => {
  const bench = new NamedBench();
  for (let i = 0; i < 5; i++) bench.check(2, 102);
  await bench.clock.advance(100);
  assert.is(bench.saved.length, 1);
});

test("two members that are met at once are both remembered, also on disk", async () => {
  const bench = new NamedBench();
  bench.check(2, 102);
  bench.check(3, 103);
  await bench.clock.advance(100);
  assert.is(bench.check(2, 102), RaftStatus.RAFT_OK);
  assert.is(bench.check(3, 103), RaftStatus.RAFT_OK);
  assert.equal(await bench.onDisk(), [101, 102, 103]);
});

test("two data directories that claim an id at once: the first has it, in memory and on disk", async () => {
  const bench = new NamedBench();
  bench.check(2, 102);
  bench.check(2, 999);
  await bench.clock.advance(100);
  assert.is(bench.check(2, 102), RaftStatus.RAFT_OK);
  assert.is(bench.check(2, 999), RaftStatus.RAFT_WRONG_INCARNATION);
  assert.equal(await bench.onDisk(), [101, 102, 0]);
});

test("a member that could not be saved is met again with its next call", async () => {
  const bench = new NamedBench();
  bench.disk.failNext("ENOSPC", "create");
  bench.check(2, 102);
  await bench.clock.advance(100);
  assert.is(bench.check(2, 102), RaftStatus.RAFT_NOT_FORMED);
  await bench.clock.advance(100);
  assert.is(bench.check(2, 102), RaftStatus.RAFT_OK);
  assert.equal(await bench.onDisk(), [101, 102, 0]);
});

/** A configuration as an entry of the log holds it. */
function entry(index: number, configuration: RaftConfiguration): { index: number; data: Uint8Array } {
  return { index, data: encodeConfiguration(configuration) };
}

const BASE = entry(0, CLUSTER);
const WITH_FOUR = withNewMember(CLUSTER, "d:9004", RaftStanding.RAFT_JOINING);

/** Server 1, which can write down what it hears, and what it has written. */
function listening(): {
  readonly membership: Membership;
  readonly saved: RaftCommittedConfiguration[];
  changes: number;
} {
  const saved: RaftCommittedConfiguration[] = [];
  const membership = new Membership(SELF, CLUSTER, async (cluster) => {
    saved.push(cluster);
  });
  const bench = { membership, saved, changes: 0 };
  membership.onChange = () => {
    bench.changes += 1;
  };
  membership.follow(BASE, BASE);
  return bench;
}

test("who is new takes part as soon as that is in the log, and is remembered when it is committed", async () => {
  const bench = listening();
  const { membership, saved } = bench;
  const added = entry(8, WITH_FOUR);
  const changes = bench.changes;
  membership.follow(added, BASE);
  membership.follow(added, BASE);
  assert.is(bench.changes, changes + 1, "the same again is no news");
  assert.is(membership.peers.length, 3);
  const status = (): RaftStatus | undefined =>
    membership.check(header({ from: 4, incarnation: 104 }))?.status;
  assert.is(status(), RaftStatus.RAFT_NOT_FORMED, "nothing it says counts yet");
  assert.is(await membership.secure(), true);
  assert.equal(saved, []);
  membership.follow(added, added);
  assert.is(membership.retainedIndex, 0, "the log is not cut behind the entry");
  assert.is(await membership.secure(), true);
  assert.is(membership.retainedIndex, Number.POSITIVE_INFINITY);
  assert.is(status(), RaftStatus.RAFT_NOT_FORMED);
  await membership.secure();
  assert.is(status(), undefined);
  assert.equal([saved.at(-1)!.index, saved.at(-1)!.members[3]!.incarnation], [8, 104]);
});

test("a change that is cut off the log is forgotten", () => {
  const { membership } = listening();
  membership.follow(entry(8, WITH_FOUR), BASE);
  membership.follow(BASE, BASE);
  assert.is(membership.peers.length, 2);
  assert.is(membership.check(header({ from: 4 }))!.status, RaftStatus.RAFT_NOT_MEMBER);
});

test("who leaves may speak until that is committed, and is told then", () => {
  const { membership } = listening();
  const without = entry(8, withoutMember(CLUSTER, 2));
  membership.follow(without, BASE);
  assert.is(membership.check(header()), null, "it may lead still");
  membership.follow(without, without);
  assert.equal(membership.check(header()), {
    status: RaftStatus.RAFT_REMOVED,
    message: "server 2 was removed from the cluster",
  });
});

test("a server that was away hears from another one who the members are, and stays with the latest word", async () => {
  const { membership, saved } = listening();
  const later: RaftCommittedConfiguration = { id: 555, index: 90, ...withoutMember(WITH_FOUR, 3) };
  assert.is(membership.check(header({ from: 4, incarnation: 0 }))!.status, RaftStatus.RAFT_NOT_MEMBER);
  membership.hear({ ...later, id: 7 });
  membership.hear(later);
  membership.hear({ ...later, index: 40, members: [] });
  // What its own log says of earlier times is of no interest.
  membership.follow(entry(8, CLUSTER), entry(8, CLUSTER));
  assert.equal(
    membership.members.map(({ server }) => server),
    [1, 2, 4],
  );
  await membership.secure();
  assert.is(saved.at(-1)!.index, 90);
  assert.is(membership.isRemoved, false);
  membership.hear({ ...later, ...withoutMember(later, 1), index: 91 });
  assert.is(membership.isRemoved, true);
});

test("what could not be written is written later; until then the log must be kept", async () => {
  let isFull = true;
  const membership = new Membership(SELF, CLUSTER, async () => {
    if (isFull) throw new Error("ENOSPC");
  });
  membership.hear({ id: 555, index: 90, ...WITH_FOUR });
  assert.is(await membership.secure(), false);
  assert.is(membership.retainedIndex, 0);
  isFull = false;
  assert.is(await membership.secure(), true);
  assert.is(membership.retainedIndex, Number.POSITIVE_INFINITY);
});

test.run();
