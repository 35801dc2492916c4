import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvConsistency, KvStatus, KvV1Client, KvWhen } from "../../../../src/kv/gen/kv.ts";
import { SESSION_IDLE_LIMIT_MS } from "../../../../src/kv/native/state/limits.ts";
import { MemoryAccount } from "../../../../src/kv/platform/memory-account.ts";
import { memoryPlan } from "../../../../src/kv/platform/memory-plan.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";

const { KV_BUSY, KV_NO_SPACE, KV_NOT_FOUND, KV_OK } = KvStatus;
const SHORT_LOG = { log: { segmentBytes: 1 << 14 }, logRetainBytes: 1 << 14 };

test("a full store has a reserve for new sessions, and then refuses them until others expire", async () => {
  const sessionLimits = { sessions: 64, active: 4, archive: { pages: 1_000, pageBytes: 1_000 } };
  const cluster = new SimulatedCluster({ servers: 1, sessionLimits, ...SHORT_LOG });
  const server = cluster.servers[0]!;
  const memory = new MemoryAccount(
    { ...memoryPlan(512 << 20, "native"), commonBytes: 4 << 20, sessionReserveBytes: 20_000 },
    () => 0,
  );
  server.newAccount = () => memory;
  await cluster.startServer(server);
  await cluster.elect();
  const stub = new KvV1Client(cluster.network.host("stub").link(server.address));
  const remove = async (id: number, sequence: number = 1): Promise<KvStatus> => {
    memory.check();
    const session = Buffer.from(String(id).padStart(8));
    const args = { key: Buffer.from("missing"), session, sequence, condition: { when: KvWhen.KV_ALWAYS } };
    return (await cluster.complete(stub.delete(args), "a delete")).result.status;
  };
  const backUp = async (): Promise<KvStatus> => {
    memory.check();
    const opening = stub.snapshotOpen({ revision: 0, consistency: KvConsistency.KV_LINEARIZABLE });
    return (await cluster.complete(opening, "a backup")).result.status;
  };
  const client = cluster.client();
  let status: KvStatus = KV_OK;
  for (let at = 0; at < 2_000 && status === KV_OK; at++)
    ({ status } = (await cluster.complete(client.callPut(1, String(at).padEnd(4_000), "v"), "a put")).result);
  assert.is(status, KV_NO_SPACE);

  let sessions = 0;
  while (sessions < 2_000 && (await remove(sessions)) === KV_NOT_FOUND) sessions += 1;
  assert.ok(sessions > 100, `the reserve held only ${sessions} sessions`);
  assert.is(await remove(sessions), KV_BUSY);
  assert.is(await remove(0), KV_NOT_FOUND, "a retry gets its first result");
  assert.is(await remove(1, 2), KV_NOT_FOUND, "an existing session continues");
  assert.is(await backUp(), KV_BUSY, "a copy of the sessions does not fit");
  const learner = await cluster.add(true);
  await cluster.advance(10_000);
  assert.is(learner.machine.store.revision, 0, "a snapshot needs such a copy too");
  learner.crash();

  await cluster.advance(SESSION_IDLE_LIMIT_MS + 5_000);
  assert.is(await backUp(), KV_OK, "the sessions have expired without a client's write");
  assert.is(await remove(sessions), KV_NOT_FOUND);
  await cluster.startServer(learner);
  await cluster.converge();
  assert.ok(learner.eventsOf("receivedSnapshot").length > 0);
});

test("puts that each open a session leave the end of the archive to new clients' deletes and locks", async () => {
  const sessionLimits = { sessions: 64, active: 4, archive: { pages: 192, pageBytes: 200 } };
  const cluster = await SimulatedCluster.start({ servers: 1, sessionLimits });
  const { address } = await cluster.elect();
  const stub = new KvV1Client(cluster.network.host("stub").link(address));
  const pair = {
    key: Buffer.from("key"),
    value: Buffer.from("value"),
    condition: { when: KvWhen.KV_ALWAYS },
  };
  let status: KvStatus = KV_OK;
  for (let id = 0; id < 5_000 && status === KV_OK; id++) {
    const put = stub.put({ ...pair, session: Buffer.from(String(id).padStart(8)), sequence: 1 });
    ({ status } = (await cluster.complete(put, "a put")).result);
  }
  assert.is(status, KV_BUSY);
  const newClient = () => cluster.kvClient(cluster.random, { servers: [address] });
  assert.ok(await cluster.complete(newClient().delete("key"), "a delete"));
  const lock = await cluster.complete(newClient().lock("job"), "a lock");
  await cluster.complete(lock.release(), "its release");
});

test.run();
