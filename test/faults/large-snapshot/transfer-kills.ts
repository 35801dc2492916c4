import { statSync } from "node:fs";
import { join } from "node:path";
import type { KvClient } from "../../../src/kv/index.ts";
import { eventually } from "../../support/eventually.ts";
import type { RealCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import { leaveBehind, PATIENCE_MS, requireAgreement } from "./left-behind.ts";
import { SteadyWriters } from "./steady-writers.ts";

/** Of a transfer, at most, from one kill to the next. */
const PART = 0.15;

export interface TransferKillsOptions {
  /** The size of a transfer. */
  readonly mib: number;
  /** That write meanwhile. */
  readonly clients: number;
  readonly kills: number;
  /** From 0 to 1. */
  readonly chance: () => number;
}

/**
 * Ends the server that gives a snapshot, or the one that takes it, by kill -9 at random moments of the transfer: of as many
 * transfers as that takes.
 */
export class TransferKills {
  private readonly options: TransferKillsOptions;
  private readonly cluster: RealCluster;
  private readonly kv: KvClient;
  private readonly victims = { sender: 0, receiver: 0 };
  private transfers = 0;
  private failures = 0;

  constructor(cluster: RealCluster, kv: KvClient, options: TransferKillsOptions) {
    this.cluster = cluster;
    this.kv = kv;
    this.options = options;
  }

  /** @throws Error when the servers do not come to hold the same */
  async run(): Promise<void> {
    while (this.count < this.options.kills) await this.disturbTransfer();
    const { victims, transfers, failures } = this;
    console.log(
      `killed the sender ${victims.sender} times and the receiver ${victims.receiver} times in ${transfers} transfers: all servers hold the same; ${failures} writes found no majority in time`,
    );
  }

  private get count(): number {
    return this.victims.sender + this.victims.receiver;
  }

  private async disturbTransfer(): Promise<void> {
    const { cluster, kv } = this;
    const { mib, clients, kills, chance } = this.options;
    this.transfers += 1;
    const follower = await leaveBehind(cluster, kv, `transfer ${this.transfers}`, mib);
    const steady = new SteadyWriters(kv, clients);
    const before = snapshotsOf(follower);
    const isOver = (): boolean => snapshotsOf(follower) > before;
    follower.start();
    while (this.count < kills) {
      const moment = storeBytes(follower) + chance() * PART * mib * 2 ** 20;
      const hasCome = (): true | undefined => (isOver() || storeBytes(follower) > moment ? true : undefined);
      await eventually("more of the snapshot has come", hasCome, PATIENCE_MS);
      if (isOver()) break;
      const who = chance() < 0.5 ? "sender" : "receiver";
      const victim = who === "sender" ? await cluster.leader() : follower;
      await victim.kill("SIGKILL");
      victim.start();
      this.victims[who] += 1;
    }
    this.failures += await steady.stop();
    await requireAgreement(cluster);
  }
}

/** How many it has taken in, also if it was killed before it could say so. */
function snapshotsOf({ allStderr }: RealServer): number {
  return allStderr.match(/has the snapshot from server|completed an interrupted snapshot/g)?.length ?? 0;
}

function storeBytes({ dataDir }: RealServer): number {
  return statSync(join(dataDir, "store.mdb")).size;
}
