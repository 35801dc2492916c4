import { once } from "node:events";
import { KvClient } from "../../../src/kv/index.ts";
import { eventually } from "../../support/eventually.ts";
import { type Gateway, RealEtcd } from "../../support/real-etcd.ts";

/** Longer than the grace period after a restore. */
const ttlMs = 300_000;
/**
 * The writes before the backup, which are the evidence of the restore (ADR 46). A restore of an empty backup results in
 * the same etcd as a first start, so no gateway can notice it.
 */
const WRITES = 100;

/**
 * Restores etcd while a client holds a lock that the backup lacks, and sits out the whole grace period. The holder's
 * gateway is killed, so the holder never learns of the restore. Returns the violations.
 *
 * It starts its own cluster, because etcd 3.7 does not recover from etcdctl 3.4's restore once a member has been replaced.
 */
export async function locksAcrossRestore(): Promise<string[]> {
  const etcd = await RealEtcd.start({ size: 3 });
  return contendAfterRestore(etcd).finally(() => etcd.stop());
}

/** One contender uses a gateway that keeps running, and the other a gateway that starts after the restore. */
async function contendAfterRestore(etcd: RealEtcd): Promise<string[]> {
  const running = await etcd.gateway();
  for (let count = 0; count < WRITES; count++) await running.kv.put("before-the-backup", "");
  const snapshot = await etcd.backUp();
  const doomed = await etcd.gateway();
  const lost = await doomed.kv.lock("restored", { ttlMs });
  const hasGivenUp = once(lost.signal, "abort");
  doomed.program.process.kill("SIGKILL");
  await etcd.restore(snapshot);
  await eventually("all members are healthy", () => etcd.ctl("endpoint", "health"));

  const violations: string[] = [];
  let holders = 0;
  const contend = async ({ address }: Gateway): Promise<void> => {
    const kv = new KvClient({ servers: [address], timeoutMs: 60_000 });
    try {
      const lock = await kv.lock("restored", { ttlMs });
      if (++holders > 1 || !lost.signal.aborted)
        violations.push(`${address} has granted a lock that is held`);
      await kv.put("restored-by", address);
      holders -= 1;
      await lock.release();
    } finally {
      kv.close();
    }
  };
  await Promise.all([contend(running), etcd.gateway().then(contend), hasGivenUp]);
  return violations;
}
