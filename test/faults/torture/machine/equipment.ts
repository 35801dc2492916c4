import { join } from "node:path";
import { NO_NAMESPACES } from "../../../support/namespaces.ts";
import type { LinkShape } from "../../../support/network/link-shape.ts";
import { VirtualNetwork } from "../../../support/network/virtual-network.ts";
import { Power } from "./power.ts";
import { Tampering } from "./tampering.ts";

/** What faults need of the machine, beside processes and files. */
export type Tool = "network" | "small disks" | "tampering" | "power";

/** What this machine has of it. */
export class Equipment {
  readonly network: VirtualNetwork | undefined;
  readonly hasSmallDisks: boolean;
  private readonly tamperingLibrary: string | undefined;
  private readonly powerLibrary: string | undefined;
  private readonly lacks = new Map<Tool, string>();

  /**
   * @param directory  for what has to be built
   * @param isInNamespaces  this process is in namespaces of its own
   * @param link  the shape of all links while there is no fault
   */
  constructor(directory: string, size: number, isInNamespaces: boolean, link?: LinkShape) {
    this.hasSmallDisks = isInNamespaces;
    if (isInNamespaces) this.network = this.attempt("network", () => new VirtualNetwork(size, link));
    else for (const tool of ["network", "small disks"] as const) this.lacks.set(tool, NO_NAMESPACES);
    this.tamperingLibrary = this.attempt("tampering", () => Tampering.buildLibrary(directory));
    this.powerLibrary = this.attempt("power", () => Power.buildLibrary(directory));
  }

  /** Why there is no such tool; undefined: there is. */
  lackOf(tool: Tool): string | undefined {
    return this.lacks.get(tool);
  }

  tampering(server: number, directory: string): Tampering | undefined {
    if (this.tamperingLibrary === undefined) return undefined;
    return new Tampering(this.tamperingLibrary, join(directory, `tampering-${server}`));
  }

  power(server: number, directory: string, dataDir: string): Power | undefined {
    if (this.powerLibrary === undefined) return undefined;
    return new Power(this.powerLibrary, dataDir, join(directory, `power-${server}`));
  }

  private attempt<T>(tool: Tool, make: () => T): T | undefined {
    try {
      return make();
    } catch (error) {
      const [first = ""] = (error as Error).message.trim().split("\n").slice(-1);
      this.lacks.set(tool, `the machine does not let it: ${first}`);
      return undefined;
    }
  }
}
