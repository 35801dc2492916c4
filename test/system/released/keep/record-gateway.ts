/** Records the data directory of an etcd in which a release's gateway has stored its own records. */

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { KV_LEASE_MAX_MS, KV_MAY_ADMINISTER } from "../../../../src/kv/gen/kv.ts";
import type { KvClient } from "../../../../src/kv/index.ts";
import { URI_USERS } from "../../../../src/kv/protocol/uri-users.ts";
import { RealEtcd } from "../../../support/real-etcd.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { pack } from "../archive.ts";
import { epochRecordOf, indexedEntries, useDataDirectory, withGateway } from "../gateway-data.ts";
import { holdLimitedLock } from "../limited-lock.ts";
import type { Release } from "../release.ts";
import { grantWithSecret } from "../secret-grant.ts";
import { type GatewayTruth, pairsOf, rightsOf, toBytes, toText } from "../truth.ts";

const LOCK_VALIDITY_MS = 600_000;
const ADMIN = {
  who: "user:admin",
  denied: false,
  may: KV_MAY_ADMINISTER,
  start: toBytes(""),
  end: toBytes(""),
};

export async function recordGateway(release: Release): Promise<void> {
  const into = join(release.kept, "gateway");
  mkdirSync(into, { recursive: true });
  const directory = join(scratchDirectory(), "etcd");
  const etcd = await RealEtcd.start();
  try {
    await useDataDirectory(etcd, directory);
    const record = async (kv: KvClient): Promise<void> => {
      await kv.access.change({ granted: [ADMIN, URI_USERS] });
      await kv.put("permanent", "value");
      await kv.put("expiring", "value", { ttlMs: KV_LEASE_MAX_MS });
      const secretGrant = await grantWithSecret(kv);
      await kv.put("lock/0001", "data in the range of a queue");
      const { place } = await kv.lock("lock", { ttlMs: KV_LEASE_MAX_MS });
      const limitedLock = await holdLimitedLock(kv);
      const epoch = await epochRecordOf(etcd);
      if (epoch === undefined) throw new Error("the gateway wrote no epoch record");
      if (!(await indexedEntries(etcd))?.includes(toText(place))) throw new Error("the index lacks the lock");
      const pairs = await pairsOf(kv);
      const truth: GatewayTruth = {
        pairs,
        rights: await rightsOf(kv),
        holder: toText(place),
        limitedLock,
        secretGrant,
        epoch,
        lockValidityMs: LOCK_VALIDITY_MS,
        hasGrantors: true,
      };
      writeFileSync(join(into, "etcd.json"), JSON.stringify(truth));
      await etcd.kill(0);
    };
    await withGateway(etcd, await release.program("kv_server"), record, [
      `--etcd-lock-validity-ms=${LOCK_VALIDITY_MS}`,
    ]);
  } finally {
    await etcd.stop();
  }
  // etcd prepares its next log file under this name.
  await pack(directory, join(into, "etcd.tar.br"), ["*.tmp"]);
}
