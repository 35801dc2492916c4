import type { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import type { SimulatedHistory } from "../../../support/simulated/history.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";
import type { ConsensusWitness } from "../consensus-witness.ts";
import type { Dice } from "../dice.ts";
import type { DiskPace } from "../disk-pace.ts";
import type { Operator } from "../operator.ts";
import type { Sightings } from "../sightings.ts";
import type { Turnover } from "../turnover.ts";

/** What a fault can lay its hands on. */
export interface Scene {
  readonly cluster: SimulatedCluster;
  readonly operator: Operator;
  readonly turnover: Turnover;
  readonly consensus: ConsensusWitness;
  readonly sightings: Sightings;
  /** For what clients ask in the course of a fault, if it changes the store. */
  readonly history: SimulatedHistory;
  readonly dice: Dice;
  readonly pace: Readonly<DiskPace>;
}

/** Something goes wrong with a server that runs. Returns how that ends; undefined: it is the operator's to put right. */
export type Strike = (victim: SimulatedServer, scene: Scene) => (() => void) | undefined;
