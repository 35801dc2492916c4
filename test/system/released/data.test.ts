// test-limit-ms: 900000
// test-budget-s: 140
/**
 * What a release has written opens whole: with all keys as they can be read, sessions, members and hash; and with its
 * leases, locks, rights, settings, stamps and secret.
 */

import { existsSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import * as gen from "../../../src/kv/gen/kv.ts";
import {
  certificates,
  type KvClient,
  KvDeniedError,
  KvRefusedError,
  type KvSettings,
} from "../../../src/kv/index.ts";
import type { Procedure, RpcClient } from "../../../src/oncrpc/index.ts";
import { type Codec, decodeXdr } from "../../../src/xdr/index.ts";
import { failureOfClass } from "../../support/failure.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { type RealCluster, type Seat, withServers } from "../../support/real-cluster.ts";
import { entriesOf } from "../../support/revision-log.ts";
import { variants } from "../../support/variants.ts";
import { certify, certsOf, clientOf } from "./certified.ts";
import { requireGrantors } from "./grantors.ts";
import { requireLimit } from "./limited-lock.ts";
import { RELEASED } from "./release.ts";
import { HTTP_FLAGS, requireSecret } from "./secret-grant.ts";
import {
  type Holdings,
  membersOf,
  pairsAt,
  pairsOf,
  type Retry,
  rightsOf,
  type Stamp,
  stampsOf,
  type Truth,
  toBytes,
} from "./truth.ts";

type Result = { readonly status: gen.KvStatus; readonly ok?: object };

const RETRIED: Record<Retry["call"], [Procedure<unknown, { readonly result: Result }>, Codec<Result>]> = {
  put: [gen.KV_PUT, gen.kvPutResultCodec],
  delete: [gen.KV_DELETE, gen.kvDeleteResultCodec],
  txn: [gen.KV_TXN, gen.kvTxnResultCodec],
  lock: [gen.KV_LOCK, gen.kvLockResultCodec],
};

async function requireHistory(kv: KvClient, truth: Truth): Promise<void> {
  const oldest = truth.holdings?.oldest ?? 1;
  if (oldest > 1) await failureOfClass(KvRefusedError, pairsOf(kv, oldest - 1));
  for (let revision = oldest; revision <= truth.revision; revision = nextRevision(truth, revision))
    assert.equal(await pairsOf(kv, revision), pairsAt(truth, revision), `revision ${revision}`);
  if (truth.stamps !== undefined) assert.equal(await stampsOf(kv, truth.revision), truth.stamps);
}

/** Skips the unused revisions that a restore has leaped over. */
function nextRevision({ holdings }: Truth, revision: number): number {
  const nextChange = holdings?.changes.find((change) => change.revision > revision)?.revision ?? 0;
  return nextChange - revision > 2 ** 40 ? nextChange : revision + 1;
}

/** Sends the last write of a session again. Texts for people may have changed, and a lock tells the revision of now. */
async function requireFirstResult(
  rpc: RpcClient,
  { call, args, result }: Retry,
  revision: number,
): Promise<void> {
  const [procedure, resultCodec] = RETRIED[call];
  const again = await rpc.call(procedure, decodeXdr(procedure.args, Buffer.from(args, "hex")));
  const first = decodeXdr(resultCodec, Buffer.from(result, "hex"));
  const expected = call === "lock" ? { ...first, ok: { ...first.ok, revision } } : first;
  assert.equal(
    { ...again.result, message: "" },
    { ...expected, message: "" },
    `a ${call} sent again: ${args}`,
  );
}

/** Each lease is there with its time, and ends with exactly its keys. */
async function requireLeases(kv: KvClient, { leases }: Holdings): Promise<void> {
  const listed = new Map<string, number[]>();
  for await (const { id, ttlMs, keys } of kv.leases.list()) listed.set(id, [ttlMs, keys]);
  assert.equal(listed, new Map(leases.map(({ id, ttlMs, keys }) => [id, [ttlMs, keys.length]])));
  for (const { id, keys, endsWithKeys } of leases) {
    const others = (await pairsOf(kv)).filter(([key]) => !keys.includes(key));
    if (endsWithKeys) for (const key of keys) await kv.delete(key);
    assert.is(await kv.leases.revoke(id), endsWithKeys ? undefined : keys.length, `lease ${id}`);
    assert.equal(await pairsOf(kv), others);
  }
}

/** The lock goes from place to place. */
async function requireQueue(kv: KvClient, rpc: RpcClient, { queue }: Holdings): Promise<void> {
  assert.is(await kv.count({ prefix: "lock/00", withLocks: true }), queue.length);
  assert.is(await kv.count({ prefix: "lock/00" }), 0);
  for (const [turn, holder] of queue.entries()) {
    for (const place of queue.slice(turn)) {
      const { result } = await rpc.call(gen.KV_LOCK_WAIT, { place: toBytes(place), waitMs: 0 });
      assert.is("ok" in result ? result.ok.held : result.message, place === holder, place);
    }
    await kv.delete(holder);
  }
}

/** They are listed as they were, and hold. */
async function requireRights(cluster: RealCluster, { rights }: Holdings): Promise<void> {
  assert.equal(await rightsOf(clientOf(cluster)), rights);
  const guest = cluster.client({ transport: certificates(await certsOf("guest")) });
  for (const { start, denied } of rights.list.filter(({ who }) => who === "user:guest")) {
    await (denied ? failureOfClass(KvDeniedError, guest.get(start)) : guest.get(start));
    await failureOfClass(KvDeniedError, guest.put(start, ""));
  }
}

/** The store still knows which of the replaced values had a lease, and which were lock entries. */
async function requireLeaseHistory(kv: KvClient, { replaced = [] }: Holdings): Promise<void> {
  for (const { key, revision, hadLease, wasLock } of replaced) {
    const entry = (await kv.entry(key, { revision }))!;
    assert.not.ok(entry.isExpiryUnknown, `${key} at ${revision}`);
    assert.is(entry.lease !== undefined, hadLease, `${key} at ${revision}`);
    if (wasLock) assert.ok(entry.isLock, `${key} at ${revision}`);
  }
}

async function requireSettings(kv: KvClient, { settings, preferredLeaders = [] }: Holdings): Promise<void> {
  assert.equal(await kv.cluster.preferredLeaders(), preferredLeaders);
  const changed = Object.entries<KvSettings[keyof KvSettings]>({ ...(await kv.settings()) }).filter(
    ([, { isDefault }]) => !isDefault,
  );
  assert.equal(Object.fromEntries(changed.map(([name, { limit }]) => [name, limit])), settings);
}

async function requireSameStore(cluster: RealCluster, truth: Truth): Promise<void> {
  const { revision, retries, holdings } = truth;
  const leader = (await cluster.leader()).connect(60_000);
  for (const retry of retries) await requireFirstResult(leader, retry, revision);
  for (const { header, status } of await cluster.settled()) {
    assert.is(header.revision, revision);
    assert.is(status.storeHash, truth.storeHash);
    assert.is(status.sessions, holdings?.sessions ?? retries.length);
  }
  const kv = clientOf(cluster);
  await requireHistory(kv, truth);
  assert.is((await kv.put("new", "value")).revision, revision + 1);
  if (holdings !== undefined) {
    if (holdings.secretGrant !== undefined) await requireSecret(holdings.secretGrant);
    await requireLeaseHistory(kv, holdings);
    await requireRights(cluster, holdings);
    const withKeys = holdings.leases.filter(({ keys }) => keys.length > 0).map(({ id }) => id);
    await requireGrantors(kv, cluster.addresses[0]!, withKeys, holdings.hasGrantors);
    await requireLeases(kv, holdings);
    await requireQueue(kv, leader, holdings);
    if (holdings.limitedLock !== undefined) await requireLimit(kv, holdings.limitedLock);
    await requireSettings(kv, holdings);
  }
  leader.close();
}

/** The old changes have no time, and new changes get a time. */
async function requireStampsFromNowOn(kv: KvClient, truth: Truth): Promise<void> {
  const old = await entriesOf(kv.log({ revision: truth.revision }));
  assert.ok(old.length > 0 && old.every(({ time }) => time === undefined));
  const { revision } = await kv.put("stamped", "value");
  const [latest] = await entriesOf(kv.log());
  assert.is(await kv.revisionAt(latest!.time!), revision);
  assert.equal(await entriesOf(kv.log({ revision: truth.revision })), old);
}

/** Each member accepts a write, and all of them then have the same store. */
async function requireWritesEverywhere(cluster: RealCluster): Promise<void> {
  let revision = 0;
  for (const server of cluster.servers)
    ({ revision } = await clientOf(cluster, server).put(`through/${server.id}`, "value"));
  const members = await cluster.settled();
  for (const { header, status } of members)
    assert.equal([header.revision, status.storeHash], [revision, members[0]!.status.storeHash]);
}

async function requireStampsContinue(kv: KvClient, [latest]: readonly Stamp[]): Promise<void> {
  await kv.put("stamped", "value");
  const [stamp] = await kv.stamps(["stamped"]);
  assert.ok(stamp!.time!.getTime() >= latest!.timeMs!);
}

async function startAll(cluster: RealCluster, { holdings }: Truth): Promise<void> {
  for (const server of cluster.servers) {
    if (holdings !== undefined) await certify(server);
    if (holdings?.secretGrant !== undefined) server.flags = [...server.flags, ...HTTP_FLAGS];
    server.start();
  }
  await cluster.leader();
}

/** A server removes an image that it has not started from, as the first thing that it does in the background. */
function imagesOf(seats: readonly Seat[]): Buffer[] {
  return seats
    .map(({ dataDir }) => join(dataDir, "store.keys"))
    .filter((file) => existsSync(file))
    .map((file) => readFileSync(file));
}

const lack = enterNamespaces();

// This is the upgrade from any release: all of its servers were stopped, and this version starts on their directories.
for (const release of RELEASED) {
  for (const dataSet of release.dataSets) {
    testThatNeeds(lack, `data of ${release.version} open whole: ${dataSet}`, async () => {
      const truth = release.truth(dataSet);
      const seats = await release.data(dataSet);
      const images = imagesOf(seats);
      assert.is(images.length > 0, truth.holdings !== undefined && truth.holdings.hasImage !== false);
      await withServers({ seats }, async (cluster) => {
        await startAll(cluster, truth);
        assert.equal(await membersOf(clientOf(cluster)), truth.members);
        await requireSameStore(cluster, truth);
        const now = imagesOf(seats);
        assert.ok(
          images.every((image, i) => now[i]?.equals(image)),
          "the key image is used",
        );
        if (truth.stamps === undefined) await requireStampsFromNowOn(clientOf(cluster), truth);
        else await requireStampsContinue(clientOf(cluster), truth.stamps);
        await requireWritesEverywhere(cluster);
      });
    });
  }
}

for (const release of RELEASED) {
  for (const { file, truth } of release.snapshots) {
    testThatNeeds(
      lack,
      `a new cluster begins with a snapshot that ${release.version} saved: ${basename(file)}`,
      () =>
        withServers({ size: 1, flags: [`--restore=${file}`, "--keep-revisions"] }, async (cluster) => {
          await startAll(cluster, truth);
          await requireSameStore(cluster, truth);
        }),
    );
  }
}

// An ordinary run has the latest release and the first, whose snapshots are below the feature level that a leap needs.
for (const release of variants(RELEASED.toReversed(), RELEASED.length - 1)) {
  for (const { file, truth } of release.snapshots) {
    testThatNeeds(
      lack,
      `a restore skips ahead in revisions by default, and keeps all history: ${release.version}, ${basename(file)}`,
      () =>
        withServers({ size: 1, flags: [`--restore=${file}`] }, async (cluster) => {
          await startAll(cluster, truth);
          const kv = clientOf(cluster);
          await requireHistory(kv, truth);
          assert.equal(await pairsOf(kv), pairsAt(truth, truth.revision));
          assert.ok((await kv.put("new", "value")).revision > Math.max(2 ** 40, truth.revision + 1));
          if (truth.holdings !== undefined) await requireLeases(kv, truth.holdings);
        }),
    );
  }
}

test.run();
