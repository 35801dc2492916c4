/** Uses everything that `sundial-kv` exports. */
import assert from "node:assert/strict";
import {
  KV_KEY_MAX,
  KV_RANGE_MAX,
  KV_VALUE_MAX,
  type KvAddMemberOptions,
  type KvBytes,
  type KvCallOptions,
  KvCancelledError,
  type KvCancelledErrorCode,
  type KvChangeMembersOk,
  KvClient,
  type KvClientOptions,
  KvCluster,
  KvConflictError,
  type KvDeleteOk,
  KvError,
  type KvErrorCode,
  type KvHeader,
  KvLimitError,
  type KvMember,
  type KvMembersOk,
  type KvMembersOptions,
  type KvPair,
  type KvPutOk,
  type KvRange,
  type KvRangeOptions,
  type KvReadOptions,
  KvRefusedError,
  type KvRefusedErrorCode,
  type KvReplicasOk,
  type KvReplicasOptions,
  KvRole,
  type KvSeat,
  type KvServerReport,
  type KvServerStatus,
  type KvSnapshot,
  KvSnapshotError,
  KvStanding,
  KvStatus,
  KvUnavailableError,
  KvUncertainError,
  type KvWriteOptions,
  RpcAddressError,
  type ServerFailure,
  type TransportFactory,
} from "sundial-kv";
import { tcpTransport } from "sundial-kv/oncrpc";

const CALL: KvCallOptions = { timeoutMs: 10_000, signal: new AbortController().signal };

export async function useStore(server: string): Promise<void> {
  const transport: TransportFactory = ({ host, port }) => tcpTransport({ host, port });
  const options: KvClientOptions = { servers: [server], timeoutMs: 20_000, tryTimeoutMs: 5_000, transport };
  const kv = new KvClient(options);
  await write(kv);
  await read(kv);
  await takeSnapshot(kv);
  await lookAtServers(kv, server);
  await fail(kv, server);
  kv.close();
  await assert.rejects(kv.get("closed"), (error) => {
    assert.ok(error instanceof KvCancelledError && error instanceof KvError);
    const code: KvCancelledErrorCode = error.code;
    assert.deepEqual([code, error.uncertain], ["CLOSED", false]);
    return true;
  });
}

async function write(kv: KvClient): Promise<void> {
  const key: KvBytes = "key";
  const absent: KvWriteOptions = { ifRevision: 0, ...CALL };
  const first: KvPutOk = await kv.put(key, "value", absent);
  assert.deepEqual(first, { revision: 1, prevRevision: 0, keyVersion: 1 });
  await kv.put(Buffer.from(key), new Uint8Array([1, 2]), { ifRevision: first.revision });
  const gone: KvDeleteOk | undefined = await kv.delete("key", { ifRevision: 2 });
  assert.deepEqual(gone, { revision: 3, prevRevision: 2 });
  assert.equal(await kv.delete("key"), undefined);
  for (const n of [1, 2, 3]) await kv.put(`pair/${n}`, `${n}`);
}

async function read(kv: KvClient): Promise<void> {
  const old: KvReadOptions = { revision: 2, serializable: true, ...CALL };
  const pair: KvPair | undefined = await kv.get("key", old);
  assert.deepEqual(pair, {
    key: Buffer.from("key"),
    value: Buffer.from([1, 2]),
    createRevision: 1,
    modRevision: 2,
    keyVersion: 2,
  });
  const some: KvRangeOptions = { prefix: "pair/", limit: 2, ...CALL };
  const range: KvRange = await kv.range(some);
  assert.deepEqual([range.pairs.length, range.more, range.revision], [2, true, 6]);
  const between: KvRangeOptions = { start: "pair/2", end: "pair/4" };
  const values: string[] = [];
  for await (const { value } of kv.scan(between)) values.push(value.toString());
  for await (const { pairs } of kv.pages(between)) values.push(`${pairs.length}`);
  assert.deepEqual(values, ["2", "3", "2"]);
  const wait: KvReplicasOptions = { waitMs: 1_000, ...CALL };
  const replicas: KvReplicasOk = await kv.replicas(6, wait);
  assert.deepEqual(replicas, { replicas: 1, members: 1 });
}

async function takeSnapshot(kv: KvClient): Promise<void> {
  const snapshot: KvSnapshot = await kv.snapshot({ serializable: false, timeoutMs: 10_000 });
  let bytes = 0;
  for await (const chunk of snapshot) bytes += chunk.length;
  assert.ok(bytes > 0);
  assert.deepEqual([snapshot.revision, snapshot.progress.revision, snapshot.progress.keys], [6, 6, 3]);
}

async function lookAtServers(kv: KvClient, server: string): Promise<void> {
  const [report]: KvServerReport[] = await kv.status(CALL);
  assert.ok(report?.up);
  const header: KvHeader = report.header;
  const status: KvServerStatus = report.status;
  const itself: KvMember | undefined = status.members[0];
  assert.deepEqual([header.revision, status.role, itself?.address], [6, KvRole.KV_LEADER, server]);

  const cluster: KvCluster = kv.cluster;
  assert.ok(cluster instanceof KvCluster);
  const learner: KvAddMemberOptions = { learner: true, ...CALL };
  const added: KvChangeMembersOk = await cluster.addMember("localhost:1", learner);
  await cluster.updateMember(added.server, "localhost:2", CALL);
  const asked: KvMembersOptions = { serializable: false, ...CALL };
  const known: KvMembersOk = await cluster.members(asked);
  const seat: KvSeat | undefined = known.members[1];
  assert.deepEqual([seat?.address, seat?.standing], ["localhost:2", KvStanding.KV_LEARNER]);
  await cluster.removeMember(added.server);
  await assert.rejects(cluster.promoteMember(added.server), KvRefusedError);
  assert.equal(await cluster.moveLeader(1), 1);
}

async function fail(kv: KvClient, server: string): Promise<void> {
  await assert.rejects(kv.put("pair/1", "x", { ifRevision: 1 }), (error) => {
    assert.ok(error instanceof KvConflictError);
    const code: KvErrorCode = error.code;
    assert.deepEqual([code, error.modRevision, error.status], ["CONFLICT", 4, KvStatus.KV_CONFLICT]);
    return true;
  });
  await assert.rejects(kv.get("pair/1", { revision: 1_000 }), (error) => {
    assert.ok(error instanceof KvRefusedError);
    const code: KvRefusedErrorCode = error.code;
    assert.equal(code, "FUTURE_REVISION");
    return true;
  });
  await assert.rejects(kv.put("k".repeat(KV_KEY_MAX + 1), ""), KvLimitError);
  await assert.rejects(kv.put("k", Buffer.alloc(KV_VALUE_MAX + 1)), KvLimitError);
  assert.equal(KV_RANGE_MAX, 1_000);
  assert.throws(() => new KvClient({ servers: ["no address"] }), RpcAddressError);

  const failures: readonly ServerFailure[] = [{ server, reason: "it is down" }];
  const made = [
    new KvUnavailableError("unavailable", failures),
    new KvUncertainError("uncertain", failures, KvStatus.KV_UNCERTAIN),
    new KvSnapshotError("damaged"),
  ];
  assert.deepEqual(
    made.map(({ code }) => code),
    ["UNAVAILABLE", "UNCERTAIN", "SNAPSHOT_DAMAGED"],
  );
}
