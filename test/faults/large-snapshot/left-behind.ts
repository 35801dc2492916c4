import { randomBytes } from "node:crypto";
import type { KvClient } from "../../../src/kv/index.ts";
import { eventually } from "../../support/eventually.ts";
import type { RealCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";

const MIB = 2 ** 20;
const VALUE_BYTES = 100_000;
const BULK_WRITERS = 8;
/** For a gigabyte on a busy machine. */
export const PATIENCE_MS: number = 20 * 60_000;

/**
 * Kills a follower, and writes so much that it will need a snapshot.
 * @param name  of the keys that are written
 */
export async function leaveBehind(
  cluster: RealCluster,
  kv: KvClient,
  name: string,
  mib: number,
): Promise<RealServer> {
  const follower = await cluster.follower();
  await follower.kill("SIGKILL");
  const began = performance.now();
  const count = Math.ceil((mib * MIB) / VALUE_BYTES);
  let next = 0;
  const write = async (): Promise<void> => {
    while (next < count) await kv.put(`${name} ${next++}`, randomBytes(VALUE_BYTES));
  };
  await Promise.all(Array.from({ length: BULK_WRITERS }, write));
  const seconds = ((performance.now() - began) / 1000).toFixed(1);
  console.log(`${mib} MiB written in ${seconds} s while server ${follower.id} was down`);
  return follower;
}

/** Waits until all servers hold the same. */
export async function requireAgreement(cluster: RealCluster): Promise<void> {
  await eventually(
    "all servers hold the same",
    async () => {
      const all = await Promise.all(cluster.servers.map((server) => server.status()));
      const seen = new Set(
        all.map(({ header, status }) => `${header.revision} ${status.storeHash} ${status.alarms}`),
      );
      return seen.size === 1 && all[0]!.status.alarms === 0 ? true : undefined;
    },
    PATIENCE_MS,
  );
}
