/**
 * Leadership transfers between real servers. A transfer is one election with a time limit. A slow disk, a lost packet or a
 * busy machine can make it fail, and the operator then repeats the request.
 */
import type { KvClient } from "../../src/kv/index.ts";
import { eventually, HopelessError } from "./eventually.ts";

const PASSING_REFUSAL = /did not take over in time|server \d+ cannot be reached/;

/** Repeats a request for a transfer while it is refused for a reason that passes. Any other failure is final. */
export function insistOnTransfer<Result>(request: () => Promise<Result>): Promise<Result> {
  return eventually("the leadership is transferred", () =>
    request().catch((error: Error) => {
      throw PASSING_REFUSAL.test(error.message) ? error : new HopelessError(error.message, { cause: error });
    }),
  );
}

/** Makes `server` the leader, and returns the id that the cluster reports. */
export function moveLeader(cluster: KvClient["cluster"], server: number): Promise<number> {
  return insistOnTransfer(() => cluster.moveLeader(server));
}
