// test-limit-ms: 300000
/** What a release has written opens whole: with all keys as they ever were, sessions, members and hash. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  KV_DELETE,
  KV_PUT,
  kvDeleteArgsCodec,
  kvDeleteResultCodec,
  kvPutArgsCodec,
  kvPutResultCodec,
} from "../../src/kv/gen/kv.ts";
import type { KvClient } from "../../src/kv/index.ts";
import type { RpcClient } from "../../src/oncrpc/index.ts";
import { decodeXdr } from "../../src/xdr/index.ts";
import { enterNamespaces } from "../support/namespaces.ts";
import { testThatNeeds } from "../support/needs.ts";
import { type RealCluster, type Seat, withCluster } from "../support/real-cluster.ts";
import { RELEASED } from "./release.ts";
import { type Pair, pairsAt, type Retry, type Truth, toText } from "./truth.ts";

/** All keys as they are or were. */
async function pairsOf(kv: KvClient, revision: number): Promise<[string, Pair][]> {
  const pairs: [string, Pair][] = [];
  for await (const { key, value, ...revisions } of kv.scan({ revision }))
    pairs.push([toText(key), { value: toText(value), ...revisions }]);
  return pairs;
}

async function requireHistory(kv: KvClient, truth: Truth): Promise<void> {
  for (let revision = 1; revision <= truth.revision; revision++)
    assert.equal(await pairsOf(kv, revision), pairsAt(truth, revision), `revision ${revision}`);
}

/** Sends the last write of a session again. Texts for people may have changed. */
async function requireFirstResult(rpc: RpcClient, { call, args, result }: Retry): Promise<void> {
  const argBytes = Buffer.from(args, "hex");
  const first = Buffer.from(result, "hex");
  const [again, expected] =
    call === "put"
      ? [await rpc.call(KV_PUT, decodeXdr(kvPutArgsCodec, argBytes)), decodeXdr(kvPutResultCodec, first)]
      : [
          await rpc.call(KV_DELETE, decodeXdr(kvDeleteArgsCodec, argBytes)),
          decodeXdr(kvDeleteResultCodec, first),
        ];
  assert.equal(
    { ...again.result, message: "" },
    { ...expected, message: "" },
    `a ${call} sent again: ${args}`,
  );
}

async function requireSameStore(cluster: RealCluster, truth: Truth): Promise<void> {
  const leader = (await cluster.leader()).connect(60_000);
  for (const retry of truth.retries) await requireFirstResult(leader, retry);
  leader.close();
  for (const { header, status } of await cluster.settled()) {
    assert.is(header.revision, truth.revision);
    assert.is(status.storeHash, truth.storeHash);
    assert.is(status.sessions, truth.retries.length);
  }
  const kv = cluster.client();
  await requireHistory(kv, truth);
  assert.is((await kv.put("new", "value")).revision, truth.revision + 1);
}

async function requireSameMembers(cluster: RealCluster, truth: Truth): Promise<void> {
  const { members } = await cluster.client().cluster.members();
  assert.equal(
    members.map(({ server, address, standing }) => ({ server, address, standing })),
    truth.members,
  );
}

/** The servers whose directories are there, where they were when they wrote them. */
function seatsOf(directory: string, { members }: Truth): Seat[] {
  return members
    .map(({ server, address }) => ({
      id: server,
      port: Number(address.split(":")[1]),
      dataDir: join(directory, `server-${server}`),
      flags: [],
    }))
    .filter(({ dataDir }) => existsSync(dataDir));
}

const lack = enterNamespaces();

for (const release of RELEASED) {
  for (const dataSet of release.dataSets) {
    testThatNeeds(lack, `data of ${release.version} open whole: ${dataSet}`, async () => {
      const truth = release.truth(dataSet);
      const seats = seatsOf(await release.data(dataSet), truth);
      await withCluster({ seats }, async (cluster) => {
        await requireSameMembers(cluster, truth);
        await requireSameStore(cluster, truth);
      });
    });
  }

  for (const snapshot of release.snapshots) {
    testThatNeeds(lack, `a new cluster begins with a snapshot that ${release.version} saved`, () =>
      withCluster({ size: 1, flags: [`--restore=${snapshot.file}`] }, (cluster) =>
        requireSameStore(cluster, snapshot.truth),
      ),
    );
  }
}

test.run();
