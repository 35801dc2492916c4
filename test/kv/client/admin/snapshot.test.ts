/** A client fetches the whole store, piece by piece, from whichever server answers (idl/kv.x, KV_SNAPSHOT_OPEN). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  type KvClient,
  type KvClientOptions,
  KvSnapshotError,
  KvStatus,
  KvUnavailableError,
} from "../../../../src/kv/index.ts";
import { callHandler } from "../../../../src/kv/protocol/handlers.ts";
import { SnapshotFileReader } from "../../../../src/kv/snapshot-file/reader.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { answering, type FakeCluster } from "../../../support/fake-kv-server.ts";
import { clusterWithClient } from "../../../support/kv-cluster-client.ts";
import { HEADER, KvServiceBench } from "../../native/support/kv-service-bench.ts";

const KEYS = Array.from({ length: 60 }, (_, at) => `a key of some length ${at}`);

/** Servers with the same store, that of the third a little ahead. */
function clusterWithStores(options: Partial<KvClientOptions> = {}): {
  cluster: FakeCluster;
  kv: KvClient;
  stores: readonly KvServiceBench[];
} {
  const { cluster, kv } = clusterWithClient(3, options);
  const stores = cluster.servers.map((server) => {
    const bench = new KvServiceBench();
    bench.fill(...KEYS);
    server.snapshots = bench.service;
    server.cluster = HEADER.cluster;
    return bench;
  });
  stores[2]!.fill("later", "and later");
  return { cluster, kv, stores };
}

/** Reads a snapshot to its end, and what came once more. */
async function read(kv: KvClient, onPiece = (_pieces: number): void => {}): Promise<SnapshotFileReader> {
  const snapshot = await kv.snapshot();
  const pieces: Uint8Array[] = [];
  for await (const piece of snapshot) {
    pieces.push(piece);
    onPiece(pieces.length);
  }
  const reader = await SnapshotFileReader.open({
    path: "what came",
    async *read() {
      yield* pieces;
    },
  });
  for await (const _ of reader.pieces());
  assert.equal(snapshot.progress.keys, reader.tally.keys);
  return reader;
}

test("shutdown waits for a snapshot to open", async () => {
  const { kv } = clusterWithStores();
  const [snapshot] = await Promise.all([kv.snapshot(), kv.shutdown({ timeoutMs: 60_000 })]);
  assert.is(snapshot.revision, KEYS.length);
});

test("a snapshot comes from one server, in many pieces", async () => {
  const { cluster, kv } = clusterWithStores();
  const { about, tally } = await read(kv);
  assert.equal([about.revision, tally.keys, about.cluster], [KEYS.length, KEYS.length, 55]);
  const { calls } = cluster.servers[0]!;
  assert.is(calls.filter((call) => call === "KV_SNAPSHOT_OPEN").length, 1);
  assert.ok(calls.length > 5, String(calls));
  assert.equal([cluster.servers[1]!.calls, cluster.servers[2]!.calls], [[], []]);
  kv.close();
});

test("when its server goes down, the others go on: one that lags is passed over, one that is ahead gives no more than was begun", async () => {
  const { cluster, kv, stores } = clusterWithStores();
  const behind = new KvServiceBench();
  behind.fill(...KEYS.slice(0, 10));
  cluster.servers[1]!.snapshots = behind.service;
  const { about } = await read(kv, (pieces) => {
    if (pieces !== 3) return;
    cluster.servers[0]!.isDown = true;
    cluster.servers[0]!.hangUp();
  });
  assert.is(about.revision, KEYS.length);
  assert.is(about.storeHash, stores[1]!.machine.store.hash);
  assert.ok(cluster.servers[1]!.calls.includes("KV_SNAPSHOT_OPEN"));
  assert.ok(cluster.servers[2]!.calls.filter((call) => call === "KV_SNAPSHOT_READ").length > 3);
  kv.close();
});

for (const [others, end] of [
  [50, "go on"],
  [20, "cannot go on, and it has to begin again"],
] as const) {
  test(`when the server of a compacted snapshot goes down, others that have compacted up to ${others} ${end}`, async () => {
    const { cluster, kv, stores } = clusterWithStores();
    for (const [at, { machine }] of stores.entries()) {
      machine.store.compact(at === 0 ? 50 : others);
      await machine.store.checkpoint({ logId: 1, appliedIndex: 8, appliedTerm: 4, logTimeMs: 99 }, []);
      while (machine.store.reclaimer.isToBeCleaned) await machine.store.reclaimer.clean();
    }
    const reading = read(kv, (pieces) => {
      if (pieces !== 2) return;
      cluster.servers[0]!.isDown = true;
      cluster.servers[0]!.hangUp();
    });
    if (others === 50) assert.is((await reading).about.missing.gapsUntil, 50);
    else
      assert.match((await failureOfClass(KvUnavailableError, reading)).message, /start the download again$/);
    kv.close();
  });
}

test("a server that forgets a snapshot is asked for another one; but not for ever", async () => {
  const { cluster, kv } = clusterWithStores();
  const { about } = await read(kv, (pieces) => {
    if (pieces === 2) cluster.servers[0]!.faults.push(answering(KvStatus.KV_NOT_FOUND));
  });
  assert.is(about.revision, KEYS.length);
  assert.is(cluster.servers[0]!.calls.filter((call) => call === "KV_SNAPSHOT_OPEN").length, 2);
  for (const server of cluster.servers)
    server.faultOf.set("KV_SNAPSHOT_READ", answering(KvStatus.KV_NOT_FOUND));
  const { message } = await failureOfClass(KvUnavailableError, read(kv));
  assert.is(message, "the servers repeatedly discarded the snapshot before the download finished");
  kv.close();
});

test("when no server is left, the time limit holds for each piece", async () => {
  const { cluster, kv } = clusterWithStores({ timeoutMs: 300 });
  const reading = read(kv, () => {
    for (const server of cluster.servers) {
      server.isDown = true;
      server.hangUp();
    }
  });
  await failureOfClass(KvUnavailableError, reading);
  kv.close();
});

test("records of another history than those before are refused, not written down", async () => {
  const { cluster, kv } = clusterWithStores();
  const other = new KvServiceBench();
  other.fill(...KEYS.map((key) => key.toUpperCase()));
  cluster.servers[1]!.snapshots = other.service;
  const reading = read(kv, (pieces) => {
    if (pieces !== 3) return;
    cluster.servers[0]!.isDown = true;
    cluster.servers[0]!.hangUp();
  });
  const { code, message } = await failureOfClass(KvSnapshotError, reading);
  assert.is(code, "SNAPSHOT_DAMAGED");
  assert.is(
    message,
    "the snapshot that the servers sent is damaged: the records do not match the hash in the header",
  );
  kv.close();
});

test("after a failover to a server that cannot describe its history, a download fails", async () => {
  const { cluster, kv } = clusterWithStores();
  const result = { status: KvStatus.KV_INVALID, message: "no history" };
  for (const server of cluster.servers.slice(1))
    server.snapshots = { ...server.snapshots, snapshotHistory: () => ({ header: HEADER, result }) };
  const reading = read(kv, (pieces) => {
    if (pieces !== 2) return;
    cluster.servers[0]!.isDown = true;
    cluster.servers[0]!.hangUp();
  }).finally(() => kv.close());
  assert.match((await failureOfClass(Error, reading)).message, "no history");
});

const DAMAGES: readonly [string, (records: Uint8Array[]) => unknown, RegExp][] = [
  ["a changed byte", (records) => (records[1]![40]! ^= 1), /revision \d+ is damaged: it fails its checksum$/],
  ["a changed last revision", (records) => (records.at(-1)![12]! ^= 1), /is damaged: it fails its checksum$/],
  ["a truncated record", (records) => records.push(records.pop()!.subarray(0, 3)), /it fails its checksum$/],
  [
    "a missing record",
    (records) => records.shift(),
    /found the record of revision \d+ where revision \d+ was/,
  ],
];

for (const [name, damage, expected] of DAMAGES)
  test(`a piece that reaches the client with ${name} is refused`, async () => {
    const { cluster, kv, stores } = clusterWithStores();
    const { service } = stores[0]!;
    cluster.servers[0]!.snapshots = {
      ...service,
      async snapshotRead(args, context) {
        const res = await callHandler(service, "snapshotRead", args, context);
        if (args.fromRevision > 1 && res.result.status === KvStatus.KV_OK)
          damage(res.result.ok.records as Uint8Array[]);
        return res;
      },
    };
    assert.match((await failureOfClass(KvSnapshotError, read(kv))).message, expected);
    kv.close();
  });

test.run();
