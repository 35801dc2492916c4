import type { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";
import type { Scene } from "./strike.ts";

/** So many to one server make its log long enough to be cut. */
export const WRITES = 25;
/** Of a size with which a log is soon long enough to be cut. */
const VALUE_BYTES = 1_200;

/** Clients write to one server, each to a key of its own, all at once. */
export function writeTo({ cluster, history }: Scene, { id: at }: SimulatedServer, writes: number): void {
  const client = cluster.client();
  client.history = history;
  for (let write = 1; write <= writes; write++)
    void client.put(`${client.address}-${write}`, "".padEnd(VALUE_BYTES, "."), { at, session: false });
}

/**
 * Clients of one server delete what was never there, all at once and without sessions. That makes entries in its log, and
 * nothing in any store: no history has to know of them.
 */
export function writeInVain(cluster: SimulatedCluster, { id: at }: SimulatedServer, writes: number): void {
  const client = cluster.client();
  for (let write = 0; write < writes; write++) {
    void client.delete("nothing", { at, session: false }).then(({ kind }) => {
      if (kind === "ok" || kind === "conflict")
        cluster.witness.violations.push(`a delete of nothing is answered "${kind}"`);
    });
  }
}
