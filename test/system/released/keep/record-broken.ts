/**
 * Data directories that faults of a release have left broken (../README.md). Each is unpacked again, and must show its
 * fault with the servers of that release.
 */

import assert from "node:assert/strict";
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { type KvTxnArgs, KvV1Client, kvTxnArgsCodec } from "../../../../src/kv/gen/kv.ts";
import { encodeXdr } from "../../../../src/xdr/index.ts";
import { eventually } from "../../../support/eventually.ts";
import { moveLeader } from "../../../support/move-leader.ts";
import { type RealCluster, withCluster, withServers } from "../../../support/real-cluster.ts";
import { type OpText, okOf, txnArgs } from "../../../support/transactions.ts";
import { clientOf } from "../certified.ts";
import { fillLog } from "../fill-log.ts";
import type { Release } from "../release.ts";
import { type BrokenTruth, membersOf, pairsOf } from "../truth.ts";
import { keep, replace, start } from "./record-data.ts";
import { checkpoint, cleaned, MANY, makeImages, putMany } from "./upkeep.ts";

const GHOST = { key: "ghost", value: "first" };

interface Fault {
  /** Breaks a cluster of three. */
  readonly cause: (cluster: RealCluster) => Promise<BrokenTruth>;
  /** What servers say as they end, where the fault ends them. */
  readonly endsWith?: RegExp;
  readonly isBehindImage?: true;
}

/** By the release that has them. */
const FAULTS: Readonly<Record<string, Readonly<Record<string, Fault>>>> = {
  "0.2.0": {
    "lock-name": { cause: lockName, endsWith: /store_txn\.message: length \d+ exceeds/ },
    "same-checksum": { cause: sameChecksum, endsWith: /TransactionRefusal/ },
    "ghost-minority": { cause: ghostOfOne },
    "ghost-majority": { cause: ghostOfTwo },
    "ghost-behind-image": { cause: ghostBehindImage, isBehindImage: true },
  },
};

export async function recordBroken(release: Release): Promise<void> {
  const executable = await release.program("kv_server");
  const into = join(release.kept, "broken");
  for (const [name, { cause, endsWith, isBehindImage }] of Object.entries(FAULTS[release.version] ?? {})) {
    mkdirSync(into, { recursive: true });
    const cluster = await start({ executable, flags: ["--log-retain-mib=1"] }, 3);
    await cluster.client().txn().put("one", "1").put("two", "a text").commit();
    await keep(join(into, name), cluster, await cause(cluster), "SIGTERM");
    await cluster.stop();

    const { seats, ...truth } = await release.broken(name);
    if (endsWith !== undefined) {
      await withServers({ executable, seats }, (again) => {
        for (const server of again.servers) server.start();
        return majorityEnded(again, endsWith);
      });
      continue;
    }
    if (isBehindImage) {
      await withCluster({ executable, seats }, (again) => requireGhost(again, truth, []));
      for (const { dataDir } of seats) rmSync(join(dataDir, "store.keys"));
    }
    await withCluster({ executable, seats }, (again) => requireGhost(again, truth, truth.ghost!.servers));
  }
}

async function told(cluster: RealCluster): Promise<BrokenTruth> {
  // The first server is never a damaged one.
  const kv = clientOf(cluster);
  return { members: await membersOf(kv), pairs: await pairsOf(kv) };
}

/** The last server has no majority, and so may never come to the entry. */
async function majorityEnded(cluster: RealCluster, saying = /./): Promise<void> {
  const ended = (): number =>
    cluster.servers.filter((one) => !one.isRunning && saying.test(one.stderr)).length;
  await eventually(`two servers end with ${saying}`, () => ended() >= 2 || undefined);
}

/** The refusal of a lock quotes its name and the key that is in its way, and is too long to be remembered. */
async function lockName(cluster: RealCluster): Promise<BrokenTruth> {
  const kv = cluster.client();
  const name = "order".padEnd(100, "\0");
  await kv.txn().putNumbered(`${name}/`, "a job").commit();
  const truth = await told(cluster);
  kv.lock(name).catch(() => {});
  await majorityEnded(cluster);
  return truth;
}

/** A transaction is taken for the one before it in its session, and run again though it cannot be. */
async function sameChecksum(cluster: RealCluster): Promise<BrokenTruth> {
  const rpc = (await cluster.leader()).connect(60_000);
  const stub = new KvV1Client(rpc);
  okOf((await stub.txn(withFixedChecksum({ kind: "KV_OP_ADD", key: "one", number: 1 }))).result);
  const truth = await told(cluster);
  await assert.rejects(stub.txn(withFixedChecksum({ kind: "KV_OP_ADD", key: "two", number: 1 })));
  rpc.close();
  await majorityEnded(cluster);
  return truth;
}

/** All bytes that are followed by their own CRC-32 have the same one. Here it is the value of a last put. */
function withFixedChecksum(op: OpText): KvTxnArgs {
  const args = txnArgs([{ ops: [op, { kind: "KV_OP_PUT", key: "checksum", value: "...." }] }], "session1", 1);
  const bytes = Buffer.from(encodeXdr(kvTxnArgsCodec, args));
  const value = args.branches[0]!.ops[1]!.value as Buffer;
  value.writeUInt32LE(crc32(bytes.subarray(0, bytes.indexOf(value))));
  return args;
}

/**
 * Server 3 has one value of a key in its checkpoint and the next only in its log, and then gets a snapshot with the
 * deletion. Its cleaner leaves the first value on the disk, and the deletion is purged. A restart brings the key back.
 */
async function ghostOfOne(cluster: RealCluster): Promise<BrokenTruth> {
  const kv = clientOf(cluster);
  const third = cluster.server(3);
  await moveLeader(kv.cluster, 1);
  await kv.put(GHOST.key, GHOST.value);
  await checkpoint(cluster, third);
  await kv.put(GHOST.key, "second");
  // So that its log says that the second value is committed.
  for (let i = 0; i < 5; i++) {
    await kv.put("tick", `${i}`);
    await cluster.settled();
  }
  await third.kill("SIGKILL");
  // More records than the cleaner takes at a time come before the deletion.
  await putMany(kv, "gone/a");
  await putMany(kv, "gone/b");
  await kv.deleteRange({ prefix: "gone/" });
  await kv.delete(GHOST.key);
  await kv.compact((await kv.put("tick", "last")).revision);
  // The deletions stay while a server is down.
  await cleaned(cluster, 2 * MANY);
  await fillLog(cluster);
  third.start();
  await third.line(/has the snapshot from server/);
  await cleaned(cluster);
  return { ...(await told(cluster)), ghost: { ...GHOST, servers: [3] } };
}

/** Server 3 leads, and its snapshot passes the key on to server 4, which takes the place of server 1. */
async function ghostOfTwo(cluster: RealCluster): Promise<BrokenTruth> {
  await ghostOfOne(cluster);
  await moveLeader(cluster.client().cluster, 3);
  await replace(cluster);
  return { ...(await told(cluster)), ghost: { ...GHOST, servers: [3, 4] } };
}

/** Server 3 writes an image before it is restarted. */
async function ghostBehindImage(cluster: RealCluster): Promise<BrokenTruth> {
  const truth = await ghostOfOne(cluster);
  await makeImages(cluster);
  return { ...truth, ...(await told(cluster)) };
}

/** Exactly these servers show the key; all have the other pairs, and the same hash. */
async function requireGhost(
  cluster: RealCluster,
  { pairs }: BrokenTruth,
  ids: readonly number[],
): Promise<void> {
  assert.equal(new Set((await cluster.settled()).map(({ status }) => status.storeHash)).size, 1);
  for (const server of cluster.servers) {
    const found = new Map(await pairsOf(clientOf(cluster, server)));
    assert.equal(
      found.get(GHOST.key)?.value,
      ids.includes(server.id) ? GHOST.value : undefined,
      `server ${server.id}`,
    );
    found.delete(GHOST.key);
    assert.deepEqual([...found], pairs);
  }
}
