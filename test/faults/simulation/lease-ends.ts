import { KvError } from "../../../src/kv/index.ts";
import { violated } from "../../../src/kv/platform/invariant.ts";
import type { SimulatedCluster } from "../../support/simulated/cluster.ts";
import { Dice } from "./dice.ts";
import type { Scenario } from "./scenario.ts";

/**
 * A lease that a late copy has recreated stays long enough to be seen. The lease of a grant that has failed expires
 * within the time that the simulation allows for all leases to end.
 */
const TTL_MS = 20_000;
const PAUSE_MS_MAX = 100;

/**
 * In one run of three, a program grants and revokes leases, and checks that none of them comes back. A second copy of a
 * grant is rarely late enough for that, so the program also checks that the log has no second copy at all.
 */
export async function endLeases(
  cluster: SimulatedCluster,
  { seed }: Scenario,
  isOver: () => boolean,
): Promise<void> {
  const dice = new Dice(seed, "lease ends");
  if (!dice.oneIn(3)) return;
  const servers = cluster.servers.map(({ address }) => address);
  const kv = cluster.kvClient(dice.random, { servers, timeoutMs: 10_000, tryTimeoutMs: 300 });
  const ended = new Set<string>();
  while (!isOver()) {
    await new Promise<void>((resolve) => cluster.clock.after(dice.between(1, PAUSE_MS_MAX), resolve));
    try {
      const { id } = await kv.leases.grant(TTL_MS, { keepAlive: false });
      await kv.leases.revoke(id);
      ended.add(id);
      for await (const lease of kv.leases.list())
        if (ended.has(lease.id)) violated("an ended lease stays ended", { leases: ended.size });
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
    }
  }
  kv.close();
  for (const id of ended) {
    const grants = cluster.witness.grants.get(id) ?? 0;
    if (grants > 1) violated("a lease is granted once", { grants });
  }
}
