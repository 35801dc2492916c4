/**
 * Nothing that fails its checksum is ever served. What a damaged `store.mdb` is told to be, and what a server
 * does that has none; damage at random is in `test/faults/damage`.
 */
import { readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvConsistency, KvStatus, KvV1Client } from "../../../src/kv/gen/kv.ts";
import { flipBit } from "../../support/files.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";

const EXIT_DAMAGED = 6;
const KEYS = 300;
const ADVICE =
  "restore the data directory from a copy made after this server last ran. If there is no such copy, replace the server (kv_client member remove, then member add), or restore a single-server cluster from a backup (--restore)";

const textOf = (key: number): string => `value ${key} `.repeat(20);

async function fill(cluster: RealCluster): Promise<void> {
  const kv = cluster.client();
  await Promise.all(Array.from({ length: KEYS }, (_, key) => kv.put(`key ${key}`, textOf(key))));
  await cluster.settled();
}

function storeOf(server: RealServer): string {
  return join(server.dataDir, "store.mdb");
}

/** Asks the server itself for every key. */
async function answersRightly(server: RealServer): Promise<void> {
  const rpc = server.connect();
  const client = new KvV1Client(rpc);
  try {
    for (let key = 0; key < KEYS; key++) {
      const args = {
        key: Buffer.from(`key ${key}`),
        revision: 0,
        consistency: KvConsistency.KV_SERIALIZABLE,
      };
      const { result } = await client.get(args);
      const value =
        result.status === KvStatus.KV_OK ? Buffer.from(result.pair.value).toString() : result.message;
      assert.is(value, textOf(key));
    }
  } finally {
    rpc.close();
  }
}

test("a flipped bit in a record is found at the start, and named by its revision", () =>
  withCluster({}, async (cluster) => {
    await fill(cluster);
    const server = await cluster.follower();
    await server.kill("SIGTERM");
    const path = storeOf(server);
    const bytes = readFileSync(path);
    for (const key of [0, 17, KEYS - 1]) {
      const at = bytes.indexOf(textOf(key));
      assert.ok(at > 0, `the value of key ${key} is not in the file`);
      flipBit(path, at + 5, 2);
      server.start();
      const { code, stderr } = await server.ended();
      assert.is(code, EXIT_DAMAGED, stderr);
      const revision = /, revision (\d+): /.exec(stderr)?.[1];
      assert.is(
        stderr,
        `server ${server.id}: ${path}, revision ${revision}: the record is damaged: it fails its checksum: ${ADVICE}\n`,
      );
      flipBit(path, at + 5, 2);
    }
    server.start();
    await cluster.settled();
    await answersRightly(server);
  }));

test("a store that is gone is made again from the log, as long as the log has everything", () =>
  withCluster({}, async (cluster) => {
    await fill(cluster);
    const server = await cluster.follower();
    await server.kill("SIGTERM");
    renameSync(storeOf(server), join(cluster.directory, "store-away"));
    server.start();
    const all = await cluster.settled();
    assert.is(new Set(all.map(({ status }) => status.storeHash)).size, 1);
    await answersRightly(server);
  }));

test.run();
