/** What a server gives of its store to clients, and when it does not (idl/kv.x, KV_SNAPSHOT_OPEN and KV_SNAPSHOT_READ). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvConsistency, KvStatus } from "../../../../src/kv/gen/kv.ts";
import { failure, KvServiceBench, type Settled } from "../support/kv-service-bench.ts";

const OPEN_LIMIT = 4;
const IDLE_LIMIT_MS = 30_000;

function open(
  bench: KvServiceBench,
  consistency: KvConsistency = KvConsistency.KV_LINEARIZABLE,
  revision = 0,
): Promise<Settled> {
  return bench.call("snapshotOpen", { consistency, revision });
}

test("a snapshot has all that is applied, also what no checkpoint had", async () => {
  const bench = new KvServiceBench();
  bench.fill("a", "b");
  const { result } = await open(bench);
  const { id, ...position } = result.ok;
  assert.equal(position, {
    revision: 2,
    storeHash: bench.machine.store.hash,
    sessions: 0,
    sessionsSum: 0,
    appliedIndex: 8,
    appliedTerm: 4,
    logTimeMs: 99,
  });
  const piece = await bench.call("snapshotRead", { id, fromSession: 0, fromRevision: 2 });
  assert.equal([piece.result.ok.sessions.length, piece.result.ok.records.length], [0, 1]);
});

test("without a majority there is one for those alone who take what this server has", async () => {
  const bench = new KvServiceBench();
  bench.passes = false;
  bench.fill("a");
  assert.equal((await open(bench)).result, failure(KvStatus.KV_UNAVAILABLE));
  assert.is((await open(bench, KvConsistency.KV_SERIALIZABLE)).result.ok.revision, 1);
});

test("a server that has not come to the revision that is asked for sends the client to others", async () => {
  const bench = new KvServiceBench();
  bench.fill("a");
  const { result } = await open(bench, KvConsistency.KV_SERIALIZABLE, 2);
  assert.equal(result, failure(KvStatus.KV_BUSY, "this server has only reached revision 1"));
});

test("a full disk lets the last checkpoint be had, by those who take that", async () => {
  const bench = new KvServiceBench();
  bench.reached = "full";
  const nothing = await open(bench, KvConsistency.KV_SERIALIZABLE);
  assert.equal(nothing.result, failure(KvStatus.KV_UNAVAILABLE, "the store has no checkpoint yet"));
  bench.reached = "reached";
  bench.fill("a");
  await open(bench);
  bench.reached = "full";
  bench.fill("b");
  const message =
    "the disk is full, so the latest writes cannot be checkpointed; kv_client snapshot save --serializable saves an earlier state";
  assert.equal((await open(bench)).result, failure(KvStatus.KV_UNAVAILABLE, message));
  assert.is((await open(bench, KvConsistency.KV_SERIALIZABLE)).result.ok.revision, 1);
});

test("a checkpoint that takes long is not waited for for ever", async () => {
  const bench = new KvServiceBench();
  bench.reached = "late";
  const { result } = await open(bench);
  assert.equal(result, failure(KvStatus.KV_BUSY, "a checkpoint is still being written"));
});

test("so many snapshots are open at a time, each for half a minute after its last use", async () => {
  const bench = new KvServiceBench();
  bench.fill("a piece of its own".repeat(100), "b");
  const all = await Promise.all(Array.from({ length: OPEN_LIMIT + 1 }, () => open(bench)));
  const ids = all.flatMap(({ result }) => (result.status === KvStatus.KV_OK ? [result.ok.id] : []));
  assert.is(ids.length, OPEN_LIMIT);
  const message = `${OPEN_LIMIT} snapshots are being read from this server already`;
  assert.equal(all.at(-1)!.result, failure(KvStatus.KV_BUSY, message));
  const statusOf = async (id: number): Promise<KvStatus> => {
    const args = { id, fromSession: 0, fromRevision: 1 };
    return (await bench.call("snapshotRead", args)).result.status;
  };
  await bench.clock.advance(IDLE_LIMIT_MS - 1);
  assert.is(await statusOf(ids[0]), KvStatus.KV_OK);
  await bench.clock.advance(1);
  assert.is((await open(bench)).result.status, KvStatus.KV_OK);
  assert.equal(await Promise.all(ids.map(statusOf)), [
    KvStatus.KV_OK,
    ...Array(OPEN_LIMIT - 1).fill(KvStatus.KV_NOT_FOUND),
  ]);
});

test("a store without anything can be asked for as often as one likes", async () => {
  const bench = new KvServiceBench();
  for (let i = 0; i <= OPEN_LIMIT; i++) assert.is((await open(bench)).result.ok.revision, 0);
});

test("a snapshot that was read to its end makes room for others at once", async () => {
  const bench = new KvServiceBench();
  bench.fill("a");
  for (let i = 0; i <= OPEN_LIMIT; i++) {
    const { id } = (await open(bench)).result.ok;
    const piece = await bench.call("snapshotRead", { id, fromSession: 0, fromRevision: 1 });
    assert.is(piece.result.ok.records.length, 1);
  }
});

test.run();
