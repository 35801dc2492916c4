import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { VirtualHost } from "../../support/network/virtual-network.ts";
import type { Seat } from "../../support/real-cluster.ts";
import { SmallDisk } from "../../support/small-disk.ts";
import type { Equipment } from "./machine/equipment.ts";
import type { Power } from "./machine/power.ts";
import { preloading } from "./machine/preloaded.ts";
import type { Tampering } from "./machine/tampering.ts";

const DISK_MIB = 2048;
/** On a host of its own; where all share one, each has another. */
const PORT = 9000;

/** What a server stands on, as far as the machine lets us make it: a host, a disk, power and a clock that no other one has. */
export class Ground {
  readonly host: VirtualHost | undefined;
  readonly disk: SmallDisk | undefined;
  readonly tampering: Tampering | undefined;
  readonly power: Power | undefined;
  readonly seat: Seat;

  /**
   * @param directory  of the cluster
   * @param place  how many servers of the cluster had theirs before
   * @param freePort  of this machine, where it has no hosts to give
   */
  constructor(equipment: Equipment, directory: string, place: number, freePort: number) {
    const path = join(directory, `server-${place + 1}`);
    mkdirSync(path);
    this.host = equipment.network?.host(place);
    this.disk = equipment.hasSmallDisks ? SmallDisk.mount(path, DISK_MIB) : undefined;
    this.tampering = equipment.tampering(place + 1, directory);
    // The directory below the mount point can be lost, and moved.
    const dataDir = join(path, "data");
    this.power = equipment.power(place + 1, directory, dataDir);
    const preloaded = [this.tampering, this.power].filter((library) => library !== undefined);
    const disturbed = preloading(...preloaded);
    this.seat =
      this.host === undefined
        ? { port: freePort, dataDir, wrapper: disturbed, flags: [] }
        : seatOn(this.host, dataDir, disturbed);
  }
}

function seatOn({ address, wrapper }: VirtualHost, dataDir: string, disturbed: readonly string[]): Seat {
  const flags = [`--host=${address}`, "--insecure"];
  return { host: address, port: PORT, dataDir, wrapper: [...wrapper, ...disturbed], flags };
}
