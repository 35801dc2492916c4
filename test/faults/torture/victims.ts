import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../../support/free-ports.ts";
import type { VirtualHost, VirtualNetwork } from "../../support/network/virtual-network.ts";
import { RealCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import type { SmallDisk } from "../../support/small-disk.ts";
import { Ground } from "./ground.ts";
import type { Equipment } from "./machine/equipment.ts";
import type { Power } from "./machine/power.ts";
import type { Tampering } from "./machine/tampering.ts";
import { MEASURABLE } from "./machine/vitals.ts";

/** Little enough that a server that was away gets a snapshot now and then. */
const LOG_RETAIN_MIB = 32;

/** Which servers a cluster begins with. */
export interface ServerChoice {
  readonly size: number;
  /** The `kv_server` that is run. Default: that of this repository. */
  readonly executable?: string;
}

/** A cluster of servers with a host, a disk and a clock each, that faults can be done to. */
export class Victims {
  readonly cluster: RealCluster;
  private readonly equipment: Equipment;
  /** Also of the servers that were removed: what was done to their hosts is put right later. */
  private readonly grounds: Ground[];
  /** When the run is interrupted; the servers end with this process anyway. */
  private readonly onExit = (): void => {
    this.unmount();
    rmSync(this.cluster.directory, { recursive: true, force: true });
  };

  /** Starts servers without data, and waits until they agree on a leader. */
  static async start(equipment: Equipment, { size, executable }: ServerChoice): Promise<Victims> {
    const directory = mkdtempSync(join(tmpdir(), "sundial-torture-"));
    const ports = await freePorts(size);
    const grounds = ports.map((port, place) => new Ground(equipment, directory, place, port));
    const seats = grounds.map(({ seat }) => seat);
    const flags = [`--log-retain-mib=${LOG_RETAIN_MIB}`];
    const program = executable === undefined ? {} : { executable };
    const cluster = await RealCluster.prepare({ directory, seats, flags, nodeFlags: MEASURABLE, ...program });
    const victims = new Victims(cluster, equipment, grounds);
    for (const server of cluster.servers) server.start();
    try {
      await cluster.leader();
      return victims;
    } catch (error) {
      await victims.stop();
      throw cluster.explained(error);
    }
  }

  private constructor(cluster: RealCluster, equipment: Equipment, grounds: Ground[]) {
    this.cluster = cluster;
    this.equipment = equipment;
    this.grounds = grounds;
    process.once("exit", this.onExit);
  }

  /** The server that was elected last, as far as the servers have said; without asking, since some may not answer. */
  get leader(): RealServer {
    const elections = this.cluster.servers.map((server) => {
      const terms = [...server.allStderr.matchAll(/elected leader in term (\d+)/g)];
      return { server, term: Number(terms.at(-1)?.[1] ?? 0) };
    });
    return elections.reduce((latest, one) => (one.term > latest.term ? one : latest)).server;
  }

  /** A place for one more server. */
  async newGround(): Promise<Ground> {
    const [port] = await freePorts(1);
    const ground = new Ground(this.equipment, this.cluster.directory, this.grounds.length, port!);
    this.grounds.push(ground);
    return ground;
  }

  /** How long a healthy link needs for this traffic. It is 0 on the default links. */
  networkMs(bytes: number, roundTrips: number): number {
    const { mbit = 0, rttMs = 0 } = this.equipment.network?.shape ?? {};
    return roundTrips * rttMs + (mbit === 0 ? 0 : (8 * bytes) / (1_000 * mbit));
  }

  get network(): VirtualNetwork {
    return present(this.equipment.network);
  }

  hostOf(server: RealServer): VirtualHost {
    return present(this.groundOf(server).host);
  }

  diskOf(server: RealServer): SmallDisk {
    return present(this.groundOf(server).disk);
  }

  tamperingOf(server: RealServer): Tampering {
    return present(this.groundOf(server).tampering);
  }

  powerOf(server: RealServer): Power {
    return present(this.groundOf(server).power);
  }

  /** Starts a server whose directory somebody else has changed since it ended. */
  startWithChanged(server: RealServer): void {
    this.groundOf(server).power?.settle();
    server.start();
  }

  /** Ends all servers at once and removes their data. */
  async stop(): Promise<void> {
    process.off("exit", this.onExit);
    this.unmount();
    await this.cluster.stop();
  }

  private unmount(): void {
    for (const { disk } of this.grounds) disk?.unmount();
  }

  private groundOf(server: RealServer): Ground {
    return this.grounds.find(({ seat }) => seat.dataDir === server.dataDir)!;
  }
}

/** Faults that need what the machine lacks are not chosen. */
function present<T>(tool: T | undefined): T {
  if (tool === undefined) throw new Error("a fault was chosen that this machine cannot do");
  return tool;
}
