// test-budget-s: 25
// test-mostly-waits
/** Today's gateway understands the records that the gateway of each release has stored in etcd. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type KvClient, KvTakenError } from "../../../src/kv/index.ts";
import { looksLikePlace } from "../../../src/kv/protocol/lease.ts";
import { KV_SERVER } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { ETCD_LACK, RealEtcd } from "../../support/real-etcd.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { Caller, granted } from "../behaviour/caller.ts";
import { unpack } from "./archive.ts";
import { epochRecordOf, indexedEntries, useDataDirectory, withGateway } from "./gateway-data.ts";
import { requireGrantors } from "./grantors.ts";
import { requireLimit } from "./limited-lock.ts";
import { RELEASED } from "./release.ts";
import { requireSecret } from "./secret-grant.ts";
import { expectedOf, unpackState } from "./states/states.ts";
import { type GatewayTruth, pairsOf, rightsOf, toBytes } from "./truth.ts";

/** The gateway adds the entries that an earlier release has left out of the index. Counts are right before and after that. */
async function requireIndex(kv: KvClient, etcd: RealEtcd, { pairs }: GatewayTruth): Promise<void> {
  const entries = pairs.map(([key]) => key).filter((key) => looksLikePlace(toBytes(key)));
  assert.is(await kv.count(), pairs.length - entries.length);
  assert.equal(await eventually("the index is complete", () => indexedEntries(etcd)), entries);
  assert.is(await kv.count(), pairs.length - entries.length);
}

function requireSameData(etcd: RealEtcd, truth: GatewayTruth): Promise<void> {
  return withGateway(etcd, KV_SERVER, async (kv, address) => {
    await requireIndex(kv, etcd, truth);
    assert.equal(await pairsOf(kv), truth.pairs);
    assert.equal(await rightsOf(kv), truth.rights);
    await requireGrantors(kv, address, [(await kv.entry("expiring"))!.lease!.id!], truth.hasGrantors);
    assert.ok((await kv.entry(truth.holder))!.isLock);
    await requireSecret(truth.secretGrant);
    await failureOfClass(KvTakenError, kv.lock("lock", { waitMs: 0 }));
    if (truth.limitedLock !== undefined) await requireLimit(kv, truth.limitedLock);
    // A gateway that misread the epoch record would suspect a restore, pause all locks, and replace the record.
    await (await kv.lock("free", { waitMs: 0 })).release();
    assert.equal(await epochRecordOf(etcd), truth.epoch);
  });
}

async function requireRestoreNoticed(etcd: RealEtcd, truth: GatewayTruth): Promise<void> {
  await etcd.restore(await etcd.backUp());
  await eventually("etcd is up", () => etcd.ctl("endpoint", "health"));
  await withGateway(etcd, KV_SERVER, async (kv) => {
    await failureOfClass(KvTakenError, kv.lock("free", { waitMs: 0 }));
    assert.not.equal(await epochRecordOf(etcd), truth.epoch);
  });
  // Only the record knows the id of the original cluster.
  assert.match(etcd.said, "a cluster with another id");
  // This gateway has no flag for long locks, so the length of the pause comes from the release's record.
  assert.match(etcd.said, `no lock is granted for ${(truth.lockValidityMs ?? 60_000) / 1_000} seconds`);
}

const lack = enterNamespaces() ?? ETCD_LACK;

for (const release of RELEASED.filter((one) => one.has("gateway"))) {
  testThatNeeds(lack, `the gateway records of ${release.version} apply, and reveal a restore`, async () => {
    const kept = join(release.kept, "gateway");
    const truth: GatewayTruth = JSON.parse(readFileSync(join(kept, "etcd.json"), "utf8"));
    const directory = scratchDirectory();
    await unpack(join(kept, "etcd.tar.br"), directory);
    const etcd = await RealEtcd.start();
    try {
      await useDataDirectory(etcd, directory);
      await requireSameData(etcd, truth);
      await requireRestoreNoticed(etcd, truth);
    } finally {
      await etcd.stop();
    }
  });
}

testThatNeeds(
  lack,
  "a restore of an etcd without an epoch record pauses new locks, but keeps the holders",
  async () => {
    const { holder } = expectedOf<{ readonly holder: string }>("restored-etcd");
    const etcd = await RealEtcd.start();
    try {
      await useDataDirectory(etcd, await unpackState("restored-etcd"));
      const gateway = await etcd.gateway(["--request-timeout-ms=60000"]);
      await gateway.says(/restored from a backup at an unknown time/);
      const caller = new Caller(gateway.stub);
      assert.not.ok(granted(await caller.lock("free")).held);
      assert.ok(granted(await caller.lockWait(toBytes(holder), 0)).held);
    } finally {
      await etcd.stop();
    }
  },
);

test.run();
