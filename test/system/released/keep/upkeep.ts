/** Brings about what servers do in the background. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { KvClient } from "../../../../src/kv/index.ts";
import { eventually } from "../../../support/eventually.ts";
import type { RealCluster } from "../../../support/real-cluster.ts";
import type { RealServer } from "../../../support/real-server.ts";
import { clientOf } from "../certified.ts";

/** A server writes an image of its keys after this many changes. */
const IMAGE_CHANGES = 300_000;
/** A transaction changes this many keys at most, and a server purges no fewer. */
export const MANY = 1_000;
/** Of a record of `putMany` in a snapshot. */
const RECORD_BYTES = 64;

export function putMany(kv: KvClient, prefix: string): Promise<{ readonly revision: number }> {
  const txn = kv.txn();
  for (let i = 0; i < MANY; i++) txn.put(`${prefix}${i}`, "");
  return txn.commit();
}

/**
 * A server makes one for whoever wants a snapshot, and cleans nothing until that is read.
 * @returns the size of the snapshot
 */
export async function checkpoint(cluster: RealCluster, server: RealServer): Promise<number> {
  const kv = clientOf(cluster, server);
  let bytes = 0;
  for await (const chunk of await kv.snapshot()) bytes += chunk.length;
  kv.close();
  return bytes;
}

/** Waits until each server that runs has little on its disk but for so many small records. */
export async function cleaned(cluster: RealCluster, records = 0): Promise<void> {
  const limitBytes = (records + MANY / 4) * RECORD_BYTES;
  await eventually("history is cleaned", async () => {
    const sizes = await Promise.all(cluster.running.map((server) => checkpoint(cluster, server)));
    return sizes.every((bytes) => bytes < limitBytes) || undefined;
  });
}

/**
 * Changes keys until each server has an image, and leaves none of these keys: their deletions are in the images,
 * and most are purged from the stores. Cleaning on the way keeps the files small.
 * @returns the oldest revision that can be read
 */
export async function makeImages(cluster: RealCluster): Promise<number> {
  const kv = clientOf(cluster);
  // The last of the deletions makes the image due.
  for (let round = 1, revision = 0; revision < IMAGE_CHANGES - 2 * MANY; round++) {
    ({ revision } = await putMany(kv, `churn/${round % 2}/`));
    if (round % 2 === 0) {
      await kv.compact(revision);
      await cleaned(cluster, 2 * MANY);
    }
  }
  await kv.deleteRange({ prefix: "churn/" });
  for (const server of cluster.servers)
    await eventually(`server ${server.id} has an image`, async () => {
      await checkpoint(cluster, server);
      return existsSync(join(server.dataDir, "store.keys")) || undefined;
    });
  // The last record is never purged. A purge can begin before the cleaning ends, and then leaves fewer than MANY deletions.
  const oldest = await kv.compact((await kv.put("churned", "yes")).revision);
  await cleaned(cluster, MANY);
  return oldest;
}
