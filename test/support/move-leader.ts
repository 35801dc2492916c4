/**
 * Leadership transfers between real servers. A transfer is one election with a time limit. A slow disk, a lost packet or a
 * busy machine can make it fail, and the operator then repeats the request.
 */
import { setTimeout } from "node:timers/promises";
import type { KvClient } from "../../src/kv/index.ts";

const PASSING_REFUSAL = /did not take over in time|server \d+ cannot be reached/;

const ATTEMPTS = 3;
/** A leader notices within this time that a restarted server can be reached again. */
const RECONNECT_MS = 1_000;

/** Repeats a request for a transfer if it is refused for a reason that passes. Any other failure is final. */
export async function insistOnTransfer<Result>(request: () => Promise<Result>): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await request();
    } catch (error) {
      if (attempt === ATTEMPTS || !PASSING_REFUSAL.test((error as Error).message)) throw error;
      await setTimeout(RECONNECT_MS);
    }
  }
}

/** Makes `server` the leader, and returns the id that the cluster reports. */
export function moveLeader(cluster: KvClient["cluster"], server: number): Promise<number> {
  return insistOnTransfer(() => cluster.moveLeader(server));
}
