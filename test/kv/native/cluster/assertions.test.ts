/** Each test misuses one component of a running server as a bug would, and expects the assertion that names the rule. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { StoreLeaseKind } from "../../../../src/kv/gen/store.ts";
import { LeaseField } from "../../../../src/kv/native/state/lease.ts";
import { InvariantError } from "../../../../src/kv/platform/invariant.ts";
import { LEAP_MIN } from "../../../../src/kv/record-format/leap.ts";
import { EntryKind, EntryRun } from "../../../../src/raft/index.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";

const KEY = Buffer.from("key");
const NEW_KEY = Buffer.from("new");
const VALUE = Buffer.from("value");

function noop(index: number, term: number): EntryRun {
  return EntryRun.of([{ index, term, kind: EntryKind.NOOP, data: new Uint8Array(0) }]);
}

function newLease({ machine }: SimulatedServer, id: string = "lease 01") {
  return machine.leases.begin(id, StoreLeaseKind.STORE_LEASE, 1_000, 0);
}

function checkpointAt({ machine, log }: SimulatedServer, appliedIndex: number): Promise<void> {
  return machine.store.checkpoint({ logId: log.id, appliedIndex, appliedTerm: 1, logTimeMs: 0 }, []);
}

/** The server has applied a put of `KEY` at revision 1, and has no checkpoint yet. */
const MISUSES: Readonly<Record<string, (server: SimulatedServer) => unknown>> = {
  "entries are applied in order, without gaps": ({ machine }) =>
    machine.apply(noop(machine.appliedIndex + 2, machine.appliedTerm), machine.appliedIndex + 2),
  "the term of applied entries never decreases": ({ machine }) =>
    machine.apply(noop(machine.appliedIndex + 1, machine.appliedTerm - 1), machine.appliedIndex + 1),
  "no entry is applied while a snapshot is being installed": ({ machine }) => {
    machine.isInstalling = true;
    machine.apply(noop(machine.appliedIndex + 1, machine.appliedTerm), machine.appliedIndex + 1);
  },
  "only committed entries are applied": ({ node, raft }) =>
    node["node"]["applier"]["applyEntries"]([noop(raft.commitIndex + 1, raft.term)]),
  "only durable entries are acknowledged": ({ node, raft, log }) =>
    node["node"]["dispatch"]({
      kind: "appendResponse",
      from: 1,
      to: 2,
      term: raft.term,
      replyTo: 1,
      success: true,
      prevIndex: 0,
      matchIndex: log.durableIndex + 1,
      hintIndex: 0,
      hintTerm: 0,
      round: 0,
    }),
  "the ids of durable batches never decrease": ({ node }) => node["node"]["outbox"].persisted(0),
  "the log contains the commit index that it saves": ({ log }) => log.saveCommitIndex(log.lastIndex + 1),
  "a committed entry is never replaced": ({ log, raft }) =>
    log.append({ id: 99, hardState: null, entries: noop(raft.commitIndex, raft.term) }),
  "the log never restarts before its commit index": ({ log }) =>
    log.append({ id: 99, hardState: null, restart: { index: 1, term: 1 }, entries: EntryRun.NONE }),
  "a checkpoint covers every discarded entry": ({ node, log }) => {
    node["checkpointer"]["checkpointIndex"] = log.lastIndex;
    node["room"].isTight = true;
    node["checkpointer"].poll(log.lastIndex);
  },
  "a checkpoint is never older than the previous one": (server) => {
    server.machine.store["checkpoints"]["savedMeta"] = {
      ...server.machine.store["checkpoints"]["savedMeta"],
      appliedIndex: 2,
    };
    return checkpointAt(server, 1);
  },
  "the records of a checkpoint continue the previous one": (server) => {
    server.machine.store["recent"].dropThrough(1, 0);
    return checkpointAt(server, server.machine.appliedIndex);
  },
  "the revision rises by one, except for a leap": ({ machine: { store } }) =>
    store["add"]({ ...store.changes.at(1)!, recordRevision: 3 }, store.locate(KEY).ref),
  "every change is in a checkpoint before a leap": ({ machine }) => machine.store.leap(LEAP_MIN),
  "the keys of a transaction are distinct": ({ machine: { store } }) => {
    const change = { at: store.locate(NEW_KEY), value: VALUE };
    store.changeTogether([change, change]);
  },
  "only an existing key is deleted": ({ machine: { store } }) =>
    store.changeTogether([{ at: store.locate(NEW_KEY), value: null }]),
  "the sequence of a session increases": ({ machine: { sessions } }) => {
    const session = { sequence: 1, lastUsedMs: 0, lastUsedIndex: 9, last: new Uint8Array(0) };
    sessions.record("session1", session);
    sessions.record("session1", session);
  },
  "a new lease has an unused id": (server) => [newLease(server), newLease(server)],
  "a key has at most one lease": (server) => {
    for (const id of ["lease 01", "lease 02"]) server.machine.leases.bind(newLease(server, id), 1);
  },
  "a lease that has ended is never changed": (server) => {
    const lease = newLease(server);
    server.machine.leases.end(lease);
    server.machine.leases.renew(lease, 0);
  },
  "a lease lists every key that is attached to it": (server) => {
    const lease = newLease(server);
    server.machine.leases.bind(lease, 1);
    server.machine.leases["rows"].setWord(lease.row, LeaseField.KEY_COUNT, 0);
    server.machine.store.put(KEY, VALUE);
  },
  "only a complete and verified snapshot is installed": ({ node, machine, membership }) =>
    node["installer"].install({
      from: 2,
      incoming: machine.store.receiveSnapshot(),
      stateItems: [],
      offer: {
        id: 1,
        term: 9,
        appliedIndex: 99,
        appliedTerm: 9,
        logTimeMs: 0,
        revision: 5,
        storeHash: 0,
        stateItems: 0,
        stateItemsSum: 0,
        cluster: membership.cluster,
      },
    }),
};

async function serverWithOneKey(): Promise<{ cluster: SimulatedCluster; server: SimulatedServer }> {
  const cluster = await SimulatedCluster.start({ servers: 1 });
  const server = await cluster.elect();
  await cluster.complete(cluster.client().put("key", "value"), "the put ends");
  // An idle server saves its commit index.
  await cluster.advance(500);
  return { cluster, server };
}

for (const [rule, misuse] of Object.entries(MISUSES)) {
  test(rule, async () => {
    const { server } = await serverWithOneKey();
    const error = await failureOfClass(InvariantError, Promise.resolve(server).then(misuse));
    assert.is(error.rule, rule);
  });
}

test("a change while a write is evaluated stops the server", async () => {
  const { cluster, server } = await serverWithOneKey();
  const { store } = server.machine;
  const ageAt = store.ageAt.bind(store);
  store.ageAt = (at) => {
    store.put(NEW_KEY, VALUE);
    return ageAt(at);
  };
  await cluster.complete(cluster.client().put("key", "other", { at: 1 }), "the put ends");
  assert.is((server.failure as InvariantError).rule, "evaluating a write changes no key");
});

test("a failed assertion is not taken for a fault in evaluating a write, also where nothing ends the process", async () => {
  const { cluster, server } = await serverWithOneKey();
  const error = new InvariantError("a rule", {});
  server.machine.store.ageAt = () => {
    throw error;
  };
  await cluster.complete(cluster.client().put("key", "other", { at: 1 }), "the put ends");
  assert.is(server.failure, error);
});

test.run();
