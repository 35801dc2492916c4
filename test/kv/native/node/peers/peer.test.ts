/** Another server of the cluster, and the calls that are made to it. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import type { ServerEvent } from "../../../../../src/kv/events/events.ts";
import {
  type RaftAppendRes,
  type RaftCommittedConfiguration,
  type RaftForwardRes,
  type RaftHelloRes,
  type RaftReadIndexRes,
  type RaftServer,
  type RaftSnapshotOpenOk,
  RaftStanding,
  RaftStatus,
  type RaftV1Handlers,
  raftV1Service,
} from "../../../../../src/kv/gen/raft.ts";
import { unformedRaftHandlers } from "../../../../../src/kv/native/handlers/unformed.ts";
import { foundingCluster, withNewMember } from "../../../../../src/kv/native/members/cluster.ts";
import { Membership } from "../../../../../src/kv/native/members/membership.ts";
import { Peer } from "../../../../../src/kv/native/node/peers/peer.ts";
import type { AppendRequest, Message } from "../../../../../src/raft/index.ts";
import { EntryKind, EntryRun } from "../../../../../src/raft/index.ts";
import { seededRandom } from "../../../../support/seeded-random.ts";
import { SimulatedClock } from "../../../../support/simulated/clock.ts";
import { type SimulatedHost, SimulatedNetwork } from "../../../../support/simulated/network.ts";

const MEMBERS = [1, 2].map((server) => ({ server, incarnation: 100 + server, address: `s${server}:9` }));
const CLUSTER = foundingCluster(5, MEMBERS);
const OK = { term: 1, success: true, matchIndex: 0, hintIndex: 0, hintTerm: 0, round: 3 };

const HEARTBEAT: AppendRequest = {
  kind: "appendRequest",
  from: 1,
  to: 2,
  term: 1,
  replyTo: 0,
  prevIndex: 0,
  prevTerm: 0,
  commitIndex: 0,
  discardIndex: 0,
  round: 3,
  needsSnapshot: false,
  entries: EntryRun.NONE,
};

const MISSING_HISTORY = { compacted: 6, gapsUntil: 5, purgedUntil: 4, hashLow: 1, hashHigh: 2 };
const NO_SNAPSHOT = { status: RaftStatus.RAFT_NO_SNAPSHOT, refusal: { message: "" } } as const;

/** Server 1's view of server 2, which answers what the test says. */
class Bench {
  readonly clock = new SimulatedClock();
  readonly network = new SimulatedNetwork(this.clock, seededRandom(2));
  readonly events: string[] = [];
  readonly responses: Message[] = [];
  readonly saved: RaftCommittedConfiguration[] = [];
  hello: RaftHelloRes = { self: MEMBERS[1]!, cluster: CLUSTER, called: "s1:9", beganWith: new Uint8Array(0) };
  /** How many have reached server 2. */
  appends = 0;
  /** The data of the entries that have reached server 2. */
  readonly entryData: number[][] = [];
  append: RaftAppendRes = { status: RaftStatus.RAFT_OK, ok: OK };
  readIndex: RaftReadIndexRes = { status: RaftStatus.RAFT_OK, ok: { confirmed: true, term: 4, index: 9 } };
  forward: RaftForwardRes | Promise<RaftForwardRes> = {
    status: RaftStatus.RAFT_OK,
    ok: { leads: true, result: Uint8Array.of(1, 2, 3, 4) },
  };
  snapshot: RaftSnapshotOpenOk | null = null;
  readonly peer: Peer;
  private host: SimulatedHost;

  constructor(cluster: RaftCommittedConfiguration = CLUSTER) {
    const save = (changed: RaftCommittedConfiguration): Promise<void> => {
      this.saved.push(changed);
      return Promise.resolve();
    };
    const membership = new Membership({ ...MEMBERS[0]!, cluster }, cluster, save);
    const events = {
      onResponse: (message: Message) => this.responses.push(message),
      onLost: (server: number) => this.events.push(`lost ${server}`),
      onGone: (server: number) => this.events.push(`gone ${server}`),
      onVersion: () => {},
      onEvent: (event: ServerEvent) =>
        event.kind === "refused" && this.events.push(`refused ${event.by}: ${event.message}`),
    };
    this.peer = new Peer(MEMBERS[1]!, membership, this.network.host("s1:9").peers, events);
    this.host = this.start();
  }

  /** A process of server 2. */
  start(): SimulatedHost {
    const handlers: RaftV1Handlers = {
      ...unformedRaftHandlers(() => this.hello),
      append: ({ entries }) => {
        this.entryData.push(...entries.map(({ data }) => [...data]));
        this.appends += 1;
        return this.append;
      },
      readIndexInTerm: () => this.readIndex,
      forwardAuthored: () => this.forward,
      snapshotOpen: () =>
        this.snapshot === null ? NO_SNAPSHOT : { status: RaftStatus.RAFT_OK, ok: this.snapshot },
      snapshotHistory: () => ({ status: RaftStatus.RAFT_OK, ok: MISSING_HISTORY }),
      snapshotRead: ({ id, fromRevision, fromStateItem }) =>
        id === this.snapshot?.id
          ? {
              status: RaftStatus.RAFT_OK,
              ok: { records: [Uint8Array.of(id, fromRevision, fromStateItem)], stateItems: [] },
            }
          : NO_SNAPSHOT,
    };
    this.host = this.network.host("s2:9");
    this.host.serve([raftV1Service(handlers)]);
    return this.host;
  }

  stop(): void {
    this.host.end();
  }

  async heartbeat(): Promise<void> {
    this.peer.appendEntries(HEARTBEAT);
    await this.clock.advance(10);
  }

  refuse(status: Exclude<RaftStatus, typeof RaftStatus.RAFT_OK>, message: string): void {
    this.append = { status, refusal: { message } };
  }

  complete<T>(promise: Promise<T>): Promise<T> {
    return this.clock.complete(promise, 10_000, "it is answered");
  }
}

test("an answer is reported with what only the request knew", async () => {
  const bench = new Bench();
  await bench.heartbeat();
  assert.equal(bench.responses, [
    { kind: "appendResponse", from: 2, to: 1, replyTo: 0, prevIndex: 0, ...OK },
  ]);
  assert.equal(bench.events, []);
});

test("a request without an answer is reported as lost, whatever the reason", async () => {
  const bench = new Bench();
  bench.network.cut("s1:9", "s2:9");
  await bench.heartbeat();
  await bench.clock.advance(6_000);
  assert.equal(bench.events, ["lost 2"]);
  assert.is(bench.peer.reachable, false);
});

test("nothing is asked of a server with another data directory than the member's (checklist 22)", async () => {
  const bench = new Bench();
  bench.hello = { ...bench.hello, self: { ...MEMBERS[1]!, incarnation: 999 } };
  await bench.heartbeat();
  await bench.heartbeat();
  assert.is(bench.appends, 0);
  assert.equal(bench.events, ["lost 2", "lost 2"], "its own operator is told");
});

test("nothing is asked of a server that has another id, or has not joined the cluster yet", async () => {
  for (const answer of [{ self: { ...MEMBERS[1]!, server: 7 } }, { cluster: foundingCluster(0, []) }]) {
    const bench = new Bench();
    bench.hello = { ...bench.hello, ...answer };
    await bench.heartbeat();
    assert.is(bench.appends, 0);
    assert.equal(bench.events, ["lost 2"]);
  }
});

test("a server that belongs to another cluster: the operator is told", async () => {
  const bench = new Bench();
  bench.hello = { ...bench.hello, cluster: foundingCluster(6, MEMBERS) };
  await bench.heartbeat();
  assert.is(bench.appends, 0);
  assert.equal(bench.events, [
    "refused 2: the server at s2:9 belongs to another cluster than this server's data directory; check whether that directory was recreated or swapped",
    "lost 2",
  ]);
});

test("a server that knows this one with another data directory: this one has lost its own, and is told", async () => {
  const bench = new Bench();
  const [self, other] = MEMBERS as [RaftServer, RaftServer];
  bench.hello = { ...bench.hello, cluster: foundingCluster(5, [{ ...self, incarnation: 999 }, other]) };
  await bench.heartbeat();
  assert.is(bench.appends, 0);
  assert.match(
    bench.events[0]!,
    /^refused 2: server 1 has another data directory than before; a server that lost/,
  );
});

test("a member that is known by its id alone is taken for the first data directory that answers, once that is saved", async () => {
  const [self, other] = MEMBERS as [RaftServer, RaftServer];
  const bench = new Bench(foundingCluster(5, [self, { ...other, incarnation: 0 }]));
  await bench.heartbeat();
  assert.is(bench.responses.length, 1);
  assert.equal(bench.saved, [CLUSTER]);
  bench.stop();
  bench.hello = { ...bench.hello, self: { ...other, incarnation: 999 } };
  bench.start();
  await bench.heartbeat();
  assert.is(bench.appends, 1, "another one is not");
});

test("a member is gone when a new connection is refused, not when there is no answer", async () => {
  const bench = new Bench();
  await bench.heartbeat();
  bench.stop();
  await bench.clock.advance(3_000);
  assert.equal(bench.events, ["gone 2"]);
  bench.start();
  await bench.heartbeat();
  bench.stop();
  bench.network.cut("s1:9", MEMBERS[1]!.address);
  await bench.clock.advance(3_000);
  assert.equal(bench.events, ["gone 2"]);
});

test("on a new connection it is asked anew who is there: it may be another process, on another disk", async () => {
  const bench = new Bench();
  await bench.heartbeat();
  assert.is(bench.appends, 1);
  bench.stop();
  bench.hello = { ...bench.hello, self: { ...MEMBERS[1]!, incarnation: 999 } };
  bench.start();
  await bench.clock.advance(100);
  await bench.heartbeat();
  assert.is(bench.appends, 1);
  assert.equal(bench.events, ["gone 2", "lost 2"], "the member is gone");
});

test("a server that turns out to be the member later is used then", async () => {
  const bench = new Bench();
  const member = bench.hello;
  bench.hello = { ...member, cluster: foundingCluster(0, []) };
  await bench.heartbeat();
  bench.hello = member;
  await bench.heartbeat();
  assert.is(bench.responses.length, 1);
});

test("a refusal is lost for the core, and told to the operator once", async () => {
  const bench = new Bench();
  bench.refuse(RaftStatus.RAFT_WRONG_INCARNATION, "another data directory");
  await bench.heartbeat();
  await bench.heartbeat();
  assert.equal(bench.events, ["lost 2", "refused 2: another data directory", "lost 2"]);
});

test("a server that takes this one for a stranger is met anew: one of them has not heard who the members are now", async () => {
  const bench = new Bench();
  await bench.heartbeat();
  bench.refuse(RaftStatus.RAFT_NOT_MEMBER, "server 1 is not a member");
  await bench.heartbeat();
  assert.equal(bench.events, ["lost 2"], "the operator need not hear of it");
  const later = { ...CLUSTER, index: 7, ...withNewMember(CLUSTER, "s3:9", RaftStanding.RAFT_JOINING) };
  bench.hello = { ...bench.hello, cluster: later };
  bench.append = { status: RaftStatus.RAFT_OK, ok: OK };
  await bench.heartbeat();
  assert.is(bench.responses.length, 2);
  assert.equal(bench.saved.at(-1), later);
});

test("a server can be asked who the members are at any time", async () => {
  const bench = new Bench();
  await bench.heartbeat();
  bench.hello = { ...bench.hello, cluster: { ...CLUSTER, index: 9 } };
  bench.peer.askForMembers();
  await bench.clock.advance(10);
  assert.is(bench.saved.at(-1)?.index, 9);
});

test("whether a server's disk has room is seen by what it says to entries, not by heartbeats", async () => {
  const bench = new Bench();
  const entries = EntryRun.of([{ index: 1, term: 1, kind: 1, data: new Uint8Array(4) }]);
  bench.refuse(RaftStatus.RAFT_NO_SPACE, "the disk of server 2 is full");
  bench.peer.appendEntries({ ...HEARTBEAT, entries });
  await bench.clock.advance(10);
  bench.append = { status: RaftStatus.RAFT_OK, ok: OK };
  await bench.heartbeat();
  assert.is(bench.peer.spaceRefusal, "the disk of server 2 is full");
  bench.peer.appendEntries({ ...HEARTBEAT, entries });
  await bench.clock.advance(10);
  assert.is(bench.peer.spaceRefusal, undefined);
});

test("a server that has not joined the cluster yet refuses nothing: it is just not ready", async () => {
  const bench = new Bench();
  bench.refuse(RaftStatus.RAFT_NOT_FORMED, "the receiver has not joined its cluster yet");
  await bench.heartbeat();
  assert.equal(bench.events, ["lost 2"]);
});

test("a process that ends, and does not come back, is gone", async () => {
  const bench = new Bench();
  await bench.heartbeat();
  bench.stop();
  await bench.clock.advance(100);
  assert.equal(bench.events, ["gone 2"]);
});

test("a connection that breaks, and can be made again at once, is no sign that the server is gone", async () => {
  const bench = new Bench();
  await bench.heartbeat();
  bench.stop();
  bench.start();
  await bench.clock.advance(100);
  assert.equal(bench.events, []);
  assert.is(bench.peer.reachable, true);
});

test("a closed peer is quiet: what was on its way is lost, and its server is not said to be gone", async () => {
  const bench = new Bench();
  await bench.heartbeat();
  bench.peer.appendEntries(HEARTBEAT);
  bench.peer.close();
  bench.stop();
  await bench.clock.advance(100);
  assert.equal(bench.events, ["lost 2"]);
});

test("a peer is kept connected, so that its end is noticed", async () => {
  const bench = new Bench();
  assert.is(bench.peer.reachable, false);
  bench.peer.keepConnected();
  await bench.clock.advance(10);
  assert.is(bench.peer.reachable, true);
});

test("a restarted peer gets all the connections that writes need at once, before an election needs them", async () => {
  const bench = new Bench();
  await bench.heartbeat();
  bench.stop();
  await bench.clock.advance(100);
  const host = bench.start();
  const accept = host.accept.bind(host);
  let connections = 0;
  host.accept = (link) => {
    connections += 1;
    accept(link);
  };
  bench.peer.keepConnected();
  await bench.clock.advance(10);
  assert.is(connections, 3, "for votes, for entries and for forwarded calls");

  await bench.complete(bench.peer.forwarder.forward(1, new Uint8Array(8), 100));
  assert.is(connections, 3);
});

test("the read index comes with its term; null when the peer cannot confirm or refuses", async () => {
  const bench = new Bench();
  assert.equal(await bench.complete(bench.peer.readIndex(100, 4)), { term: 4, index: 9 });
  bench.readIndex = { status: RaftStatus.RAFT_OK, ok: { confirmed: false, term: 4, index: 0 } };
  assert.is(await bench.complete(bench.peer.readIndex(100, 4)), null);
  bench.readIndex = { status: RaftStatus.RAFT_NOT_FORMED, refusal: { message: "" } };
  assert.is(await bench.complete(bench.peer.readIndex(100, 4)), null);
});

test("a snapshot's sender is asked which history is missing", async () => {
  const bench = new Bench();
  await bench.heartbeat();
  assert.equal(await bench.complete(bench.peer.snapshots.snapshotHistory(7)), MISSING_HISTORY);
});

test("a snapshot is opened and read; null when the peer has it not, or refuses", async () => {
  const bench = new Bench();
  const { peer } = bench;
  assert.is(await bench.complete(peer.snapshots.openSnapshot()), null);
  assert.is(await bench.complete(peer.snapshots.readSnapshot(1, 1, 0)), null);
  const offer = { id: 7, term: 2, appliedIndex: 9, appliedTerm: 2, logTimeMs: 3, revision: 8, storeHash: 5 };
  bench.snapshot = { ...offer, stateItems: 1, stateItemsSum: 4, cluster: CLUSTER };
  assert.equal(await bench.complete(peer.snapshots.openSnapshot()), bench.snapshot);
  const piece = await bench.complete(peer.snapshots.readSnapshot(7, 3, 1));
  assert.equal(piece, { records: [Uint8Array.of(7, 3, 1)], stateItems: [] });
  bench.stop();
  await bench.complete(
    peer.snapshots.openSnapshot().then(
      () => assert.unreachable("nobody is there"),
      () => {},
    ),
  );
});

test("a forwarded call comes back with its result; null when the peer does not lead or refuses", async () => {
  const bench = new Bench();
  const args = new Uint8Array(8);
  assert.equal(await bench.complete(bench.peer.forwarder.forward(1, args, 100)), Uint8Array.of(1, 2, 3, 4));
  bench.forward = { status: RaftStatus.RAFT_OK, ok: { leads: false, result: new Uint8Array(0) } };
  assert.is(await bench.complete(bench.peer.forwarder.forward(1, args, 100)), null);
  bench.forward = { status: RaftStatus.RAFT_WRONG_CLUSTER, refusal: { message: "" } };
  assert.is(await bench.complete(bench.peer.forwarder.forward(1, args, 100)), null);
});

test("clients' calls that the leader takes long to answer do not hold up elections and replication", async () => {
  const bench = new Bench();
  bench.network.callsInFlightLimit = 1;
  bench.forward = new Promise(() => {});
  for (let i = 0; i < 3; i++) bench.peer.forwarder.forward(1, new Uint8Array(8), 5_000).catch(() => {});
  await bench.clock.advance(10);
  await bench.heartbeat();
  assert.is(bench.responses.length, 1);
});

test("the memory of entries may be reused at once, before and after the handshake", async () => {
  const bench = new Bench();
  for (const byte of [1, 2]) {
    const entries = EntryRun.of([{ index: 1, term: 1, kind: EntryKind.COMMAND, data: Uint8Array.of(byte) }]);
    void bench.peer.appendEntries({ ...HEARTBEAT, entries });
    entries.dataAt(1).fill(0);
    await bench.clock.advance(100);
  }
  assert.equal(bench.entryData, [[1], [2]]);
});

test.run();
