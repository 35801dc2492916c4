/** How servers that know each other's addresses come to agree on who the members are (checklist 22, 23). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { RaftHelloRes, RaftServer } from "../../../../src/kv/gen/raft.ts";
import {
  type Agreement,
  agreeOnMembers,
  introduce,
  introduceAbsentee,
} from "../../../../src/kv/native/members/agreement.ts";
import { foundingCluster } from "../../../../src/kv/native/members/cluster.ts";

const ONE: RaftServer = { server: 1, incarnation: 101, address: "a:1" };
const TWO: RaftServer = { server: 2, incarnation: 102, address: "b:2" };
const THREE: RaftServer = { server: 3, incarnation: 103, address: "c:3" };
const ALL = [ONE, TWO, THREE];
const NOTHING = Buffer.alloc(0);

function unknown(address: string): RaftServer {
  return { server: 0, incarnation: 0, address };
}

/** What a server says that was told of the others' addresses. */
function unformed(self: RaftServer, ...peers: readonly string[]): RaftHelloRes {
  return { self, cluster: foundingCluster(0, peers.map(unknown)), called: "", beganWith: NOTHING };
}

function formed(self: RaftServer, members: readonly RaftServer[], cluster: number = 55): RaftHelloRes {
  return { self, cluster: foundingCluster(cluster, members), called: "a:1", beganWith: NOTHING };
}

/** What server 1, told of b:2 and c:3, makes of answers; those that were not given are as they should be. */
function agree(answers: Record<string, RaftHelloRes | null>, self: RaftServer = ONE): Agreement {
  const good = { "b:2": unformed(TWO, "a:1", "c:3"), "c:3": unformed(THREE, "a:1", "b:2") };
  const given = Object.entries({ ...good, ...answers });
  const heard = given.filter((one): one is [string, RaftHelloRes] => one[1] !== null);
  return agreeOnMembers({ self, dataDir: "/data", peerAddresses: ["b:2", "c:3"] }, new Map(heard));
}

function disagreement(answers: Record<string, RaftHelloRes | null>, self: RaftServer = ONE): string {
  const agreement = agree(answers, self);
  assert.is(agreement.kind, "disagreement", JSON.stringify(agreement));
  return (agreement as Extract<Agreement, { kind: "disagreement" }>).message;
}

/** Of founders, who all vote: with no more than what they said of themselves. */
function clusterOf(agreement: Agreement): { readonly id: number; readonly members: readonly RaftServer[] } {
  assert.is(agreement.kind, "agreed", JSON.stringify(agreement));
  const { cluster } = agreement as Extract<Agreement, { kind: "agreed" }>;
  assert.equal(cluster, foundingCluster(cluster.id, cluster.members));
  return { id: cluster.id, members: cluster.members.map(aboutItself) };
}

function aboutItself({ server, incarnation, address }: RaftServer): RaftServer {
  return { server, incarnation, address };
}

test("all have answered and agree: the members are who they said they are, in the order of their ids", () => {
  assert.equal(clusterOf(agree({})).members, ALL);
});

test("each server comes to the same cluster from its own questions", () => {
  const tell = (self: RaftServer): RaftHelloRes =>
    unformed(self, ...ALL.filter((other) => other !== self).map(({ address }) => address));
  const clusters = ALL.map((self) => {
    const others = ALL.filter((other) => other !== self).reverse();
    const peerAddresses = others.map(({ address }) => address);
    const answers = new Map(others.map((other) => [other.address, tell(other)]));
    return clusterOf(agreeOnMembers({ self, dataDir: "/data", peerAddresses }, answers));
  });
  assert.equal(clusters[1], clusters[0]);
  assert.equal(clusters[2], clusters[0]);
});

test("other data directories make another cluster", () => {
  const other = { ...TWO, incarnation: 999 };
  const first = clusterOf(agree({}));
  const second = clusterOf(agree({ "b:2": unformed(other, "a:1", "c:3") }));
  assert.is.not(first.id, second.id);
  assert.ok(Number.isSafeInteger(first.id) && first.id > 0);
});

test("a server without peers is a cluster of one", () => {
  const agreement = agreeOnMembers({ self: ONE, dataDir: "/data", peerAddresses: [] }, new Map());
  assert.equal(clusterOf(agreement).members, [ONE]);
});

test("as long as one has not answered all wait for it", () => {
  assert.equal(agree({ "c:3": null }), { kind: "waiting", forAddresses: ["c:3"] });
  assert.equal(agree({ "b:2": null, "c:3": null }), { kind: "waiting", forAddresses: ["b:2", "c:3"] });
});

test("who began with a snapshot waits for one that did not: that one has to be started again", () => {
  const answers = new Map([["b:2", unformed(TWO, "a:1")]]);
  const ours = agreeOnMembers(
    { self: ONE, dataDir: "/data", peerAddresses: ["b:2"], beganWith: "aa" },
    answers,
  );
  assert.is(ours.kind, "waiting");
  assert.match(JSON.stringify(ours), /server 2 at b:2 was not: all servers .* --restore of the same file/);
  const told = new Map([["a:1", { ...unformed(ONE, "b:2"), beganWith: Uint8Array.of(0xaa) }]]);
  assert.is(
    agreeOnMembers({ self: TWO, dataDir: "/data", peerAddresses: ["a:1"] }, told).kind,
    "disagreement",
  );
});

test("disagreement: a server that names itself", () => {
  assert.is(
    disagreement({ "b:2": unformed({ ...ONE, address: "b:2" }, "b:2", "c:3") }),
    "--peers lists this server as b:2, but it advertises a:1; start it with --advertise=b:2, or list it as a:1 in --peers",
  );
});

test("disagreement: a peer with this server's id", () => {
  assert.is(
    disagreement({ "b:2": unformed({ ...TWO, server: 1 }, "a:1", "c:3") }),
    "the server at b:2 also has --id=1; give each server a unique id",
  );
});

test("disagreement: two peers with one id (checklist 23)", () => {
  assert.is(
    disagreement({ "c:3": unformed({ ...THREE, server: 2 }, "a:1", "b:2") }),
    "the servers at b:2 and c:3 were both started with --id=2; give each server a unique id",
  );
});

test("disagreement: a peer that calls itself by another address", () => {
  assert.is(
    disagreement({ "b:2": unformed({ ...TWO, address: "localhost:2" }, "a:1", "c:3") }),
    "--peers lists b:2, but that server advertises localhost:2; start it with --advertise=b:2, or list it as localhost:2 in --peers",
  );
});

test("disagreement: a peer that was not told of this server, or by another address", () => {
  assert.is(
    disagreement({ "b:2": unformed(TWO, "localhost:1", "c:3") }),
    "server 2 at b:2 was started with --peers=localhost:1,c:3, which does not list this server, a:1; change its --peers, or set this server's --advertise to the listed address",
  );
});

test("disagreement: a peer that was told of more servers, or fewer", () => {
  assert.is(
    disagreement({ "b:2": unformed(TWO, "a:1", "c:3", "d:4") }),
    "this server has the member list a:1, b:2, c:3, but server 2 at b:2 has a:1, b:2, c:3, d:4; give all servers the same list",
  );
  assert.is(
    disagreement({ "b:2": unformed(TWO, "a:1") }),
    "this server has the member list a:1, b:2, c:3, but server 2 at b:2 has a:1, b:2; give all servers the same list",
  );
});

test("a disagreement is told also while others have not answered", () => {
  const agreement = agree({ "b:2": unformed({ ...TWO, server: 1 }, "a:1", "c:3"), "c:3": null });
  assert.is(agreement.kind, "disagreement");
});

test("a cluster that is formed already is joined as it is, without the others' answers", () => {
  assert.equal(clusterOf(agree({ "b:2": formed(TWO, ALL), "c:3": null })), { id: 55, members: ALL });
});

test("a formed cluster that knows this server by its id alone takes it in", () => {
  const members = [{ ...ONE, incarnation: 0 }, TWO, THREE];
  assert.equal(clusterOf(agree({ "b:2": formed(TWO, members) })), { id: 55, members });
});

test("disagreement: a formed cluster without this server's id", () => {
  const members = [{ ...ONE, server: 4 }, TWO, THREE];
  assert.is(
    disagreement({ "b:2": formed(TWO, members) }),
    "the cluster knows the server at a:1 as server 4, not 1; start it with --id=4",
  );
});

test("disagreement: a formed cluster at other addresses", () => {
  assert.is(
    disagreement({ "b:2": formed(TWO, [ONE, TWO, { ...THREE, address: "d:4" }]) }),
    "this server has the member list a:1, b:2, c:3, but server 2 at b:2 has a:1, b:2, d:4; give all servers the same list, or add this server to the cluster with kv_client member add",
  );
});

test("disagreement: the data directory was lost (checklist 22)", () => {
  assert.is(
    disagreement({ "b:2": formed(TWO, ALL) }, { ...ONE, incarnation: 999 }),
    'the cluster knows server 1 with another data directory than /data. If that directory still exists, give it with --data-dir. If it is lost, this server needs a new id: run "kv_client --server=b:2 member remove 1" and then "member add a:1", which prints the command to start it',
  );
});

test("a server that lost its disk hears of that, not that the cluster began with a snapshot once", () => {
  const answer = { ...formed(TWO, ALL), beganWith: Buffer.from("ab", "hex") };
  assert.match(disagreement({ "b:2": answer }, { ...ONE, incarnation: 999 }), /with another data directory/);
});

test("disagreement: two formed clusters", () => {
  assert.is(
    disagreement({ "b:2": formed(TWO, ALL, 55), "c:3": formed(THREE, ALL, 66) }),
    "the servers at b:2 and c:3 belong to different clusters; move one server's data directory away, or correct --peers",
  );
});

test("disagreement: a server with another id than --peers names", () => {
  const newcomer = { self: ONE, dataDir: "/data", peerAddresses: ["b:2"], peerIds: new Map([["b:2", 3]]) };
  const agreement = agreeOnMembers(newcomer, new Map([["b:2", unformed(TWO, "a:1")]]));
  assert.equal(agreement, {
    kind: "disagreement",
    message:
      "--peers lists 3@b:2, but that server has --id=2; list it as 2@b:2 in --peers, or start it with --id=3",
  });
});

test("servers that were told of addresses say so, and are no cluster yet", () => {
  const answer = introduce(TWO, ["a:1", "c:3"]);
  assert.equal(answer, unformed(TWO, "a:1", "c:3"));
});

test("servers that begin with different stores form no cluster, and are told what to do", () => {
  const same = "all servers of a new cluster must be started with --restore of the same file";
  const began = (hex: string): RaftHelloRes => ({
    ...unformed(TWO, "a:1", "c:3"),
    beganWith: Buffer.from(hex, "hex"),
  });
  const verdict = (ours: string | undefined, theirs: string): Agreement =>
    agreeOnMembers(
      { self: ONE, dataDir: "/data", peerAddresses: ["b:2", "c:3"], beganWith: ours },
      new Map([["b:2", began(theirs)]]),
    );
  for (const [ours, theirs, message] of [
    [undefined, "bb", "server 2 at b:2 was restored from a snapshot, but this server was not"],
    ["aa", "bb", "this server restored a snapshot with hash aa, but server 2 at b:2 restored hash bb"],
  ] as const)
    assert.equal(verdict(ours, theirs), { kind: "disagreement", message: `${message}: ${same}` });
  assert.is(verdict("aa", "aa").kind, "waiting");
});

test("an absent member shows its cluster to a server with a new id only if it has a member's address", () => {
  const cluster = foundingCluster(55, ALL);
  const introduction = introduce(ONE, ["b:2", "c:3"]);
  const answerTo = (address: string) =>
    introduceAbsentee(introduction, cluster, { server: 9, incarnation: 999, address });
  assert.equal(answerTo("b:2"), { ...introduction, cluster });
  assert.equal(answerTo("d:4"), introduction);
});

test.run();
