import { once } from "node:events";
import { KvClient } from "../../../src/kv/index.ts";
import { eventually } from "../../support/eventually.ts";
import type { Gateway, RealEtcd } from "../../support/real-etcd.ts";

/** Longer than the grace period after a restore. */
const ttlMs = 300_000;

/**
 * Restores etcd while a client holds a lock that the backup lacks, and sits out the whole grace period. The holder's
 * gateway is killed, so the holder never learns of the restore. Returns the violations.
 * @param running a gateway that keeps running; a second contender uses a gateway that starts after the restore
 */
export async function locksAcrossRestore(etcd: RealEtcd, running: Gateway): Promise<string[]> {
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
