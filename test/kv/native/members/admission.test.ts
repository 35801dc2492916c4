/** A server that joins a cluster, or comes back from elsewhere: may it, and if not, what is to be done (checklist 22, 23). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  type RaftCommittedConfiguration,
  type RaftHelloRes,
  type RaftServer,
  RaftStanding,
} from "../../../../src/kv/gen/raft.ts";
import { admitToCluster } from "../../../../src/kv/native/members/admission.ts";
import type { Agreement } from "../../../../src/kv/native/members/agreement.ts";
import { foundingCluster, withNewMember, withoutMember } from "../../../../src/kv/native/members/cluster.ts";
import { KvServerError } from "../../../../src/kv/platform/server-error.ts";

const MEMBERS = [1, 2].map((server) => ({ server, incarnation: 100 + server, address: `s${server}:9` }));
const BEFORE: RaftCommittedConfiguration = foundingCluster(55, MEMBERS);
/** Server 3 was added at s3:9. */
const CLUSTER: RaftCommittedConfiguration = {
  id: 55,
  index: 8,
  ...withNewMember(BEFORE, "s3:9", RaftStanding.RAFT_JOINING),
};
const SELF: RaftServer = { server: 3, incarnation: 103, address: "s3:9" };

function answer(from: number, cluster: RaftCommittedConfiguration = CLUSTER): [string, RaftHelloRes] {
  return [`s${from}:9`, { self: MEMBERS[from - 1]!, cluster, called: "", beganWith: new Uint8Array(0) }];
}

function admit(
  self: RaftServer,
  answers: readonly [string, RaftHelloRes][] = [answer(1)],
  clusterId: number = 0,
): Agreement {
  return admitToCluster(
    { self, dataDir: "/data", peerAddresses: ["s1:9", "s2:9"] },
    new Map(answers),
    clusterId,
  );
}

function problem(self: RaftServer, cluster: RaftCommittedConfiguration = CLUSTER): string {
  const agreement = admit(self, [answer(1, cluster)]);
  if (agreement.kind !== "disagreement") throw new Error(`it is ${agreement.kind}`);
  return agreement.message;
}

test("a server that was added joins as soon as one member answers, by the latest answer", () => {
  assert.equal(admit(SELF, []), { kind: "waiting", forAddresses: ["s1:9", "s2:9"] });
  assert.is(
    admit(SELF, [answer(1, foundingCluster(0, []))]).kind,
    "waiting",
    "that one has no cluster itself",
  );
  assert.equal(admit(SELF, [answer(1, BEFORE), answer(2)]), { kind: "agreed", cluster: CLUSTER });
});

test("a server that was not added is told how to do that", () => {
  assert.is(
    problem({ ...SELF, address: "s4:9", server: 4 }),
    `server 4 is not a member of the cluster yet; "kv_client --server=s1:9 member add s4:9" adds this server and prints the command to start it`,
  );
});

test("a server that was added under another id is told which", () => {
  assert.is(
    problem({ ...SELF, server: 7 }),
    "the cluster knows the server at s3:9 as server 3, not 7; start it with --id=3",
  );
});

test("a server that was removed while it was down, and moved or knows nobody any more, is told so", () => {
  const without = { ...CLUSTER, index: 9, ...withoutMember(CLUSTER, 3) };
  assert.throws(
    () => admit(SELF, [answer(1, without)], 55),
    (error: Error) => error instanceof KvServerError && error.code === "REMOVED",
  );
});

test("a server that was removed does not come back under its id", () => {
  const without = { ...CLUSTER, ...withoutMember(CLUSTER, 3) };
  assert.match(
    problem(SELF, without),
    /^server 3 was removed from the cluster, and ids are never reused; "kv_client/,
  );
});

test("a server at another address than it was added with is told both ways out", () => {
  assert.is(
    problem({ ...SELF, address: "s4:9" }),
    `the cluster knows server 3 as s3:9, not s4:9; start it with that --host and --port, or with --advertise=s3:9. If it has moved, first run "kv_client --server=s1:9 member update 3 s4:9"`,
  );
});

test("a server that lost its data directory is told how to replace it (checklist 22)", () => {
  assert.is(
    problem({ server: 2, incarnation: 999, address: "s2:9" }),
    `the cluster knows server 2 with another data directory than /data. If that directory still exists, give it with --data-dir. If it is lost, this server needs a new id: run "kv_client --server=s1:9 member remove 2" and then "member add s2:9", which prints the command to start it`,
  );
});

test("members of two clusters, or of another one than the data directory's, are refused", () => {
  const other = answer(2, { ...CLUSTER, id: 66 });
  const mixed = admit(SELF, [answer(1), other]);
  assert.is(mixed.kind, "disagreement");
  assert.match(JSON.stringify(mixed), /belong to different clusters/);
  const strange = admit(SELF, [other], 55);
  assert.match(
    JSON.stringify(strange),
    /the server at s2:9 belongs to another cluster than this data directory/,
  );
  assert.is(admit(SELF, [answer(1)], 55).kind, "agreed");
});

test.run();
