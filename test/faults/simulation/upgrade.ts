import type { SimulatedCluster } from "../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../support/simulated/server.ts";
import { Dice } from "./dice.ts";
import type { Operator } from "./operator.ts";
import type { Scenario } from "./scenario.ts";

/** The upgrade is over after this share of the storm, so that the rest runs at the new level. */
const STORM_SHARE = 0.7;
/** How long the operator waits for a server to stop, before it kills the server. */
const STOP_MS = 500;

/** Restarts the servers of a held cluster without their hold, each at a random time during the storm. */
export class Upgrade {
  private readonly cluster: SimulatedCluster;
  private readonly operator: Operator;

  constructor(cluster: SimulatedCluster, operator: Operator, { seed, stormMs }: Scenario) {
    this.cluster = cluster;
    this.operator = operator;
    const dice = new Dice(seed, "upgrade");
    for (const server of cluster.servers)
      cluster.clock.after(dice.fraction(0, stormMs * STORM_SHARE), () => this.restart(server));
  }

  /** Upgrades the remaining servers, because a storm can end early. */
  finish(): void {
    for (const server of this.cluster.servers) this.restart(server);
  }

  private restart(server: SimulatedServer): void {
    const { cluster, operator } = this;
    if (server.hold === undefined) return;
    server.hold = undefined;
    // A server that is down or still starting reads the flag later.
    if (!server.isUp) return;
    const { starts } = server;
    operator.stop(server);
    operator.startSoon(server);
    cluster.clock.after(STOP_MS, () => {
      if (server.starts === starts) operator.crash(server, "process");
    });
  }
}
