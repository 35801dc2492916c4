/** Holds a cluster at the feature level of a release that had no locks with a limit. */
import assert from "node:assert/strict";
import { startCluster } from "sundial-kv/server";

export async function useLevelHold(): Promise<void> {
  const cluster = await startCluster({ size: 1, compatibleWith: "1.0.0" });
  const kv = cluster.client({ timeoutMs: 60_000 });
  await assert.rejects(kv.lock("limited", { limit: 2 }), /--compatible-with/);
  await cluster.close();
}
