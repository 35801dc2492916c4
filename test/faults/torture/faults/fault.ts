import type { RealServer } from "../../../support/real-server.ts";
import type { Tool } from "../machine/equipment.ts";
import type { Victims } from "../victims.ts";
import type { Workload } from "../workload.ts";

/** Puts right what a fault did. @returns whether it had come to bear: one that came to nothing does not count */
export type Relief = () => Promise<boolean>;

export interface FaultContext {
  readonly victims: Victims;
  readonly victim: RealServer;
  /** What clients do meanwhile. */
  readonly load: Workload;
  /** From now on the clients know these servers, `host:port` each, and no others. */
  readonly tellClients: (addresses: readonly string[]) => void;
  /** Numbers from 0 to 1, the same for the same seed. */
  readonly random: () => number;
}

/** A way in which a server's world goes wrong. */
export interface FaultKind {
  readonly name: string;
  /** Default: it takes no more than processes and files. */
  readonly needs?: Tool;
  /**
   * Whom it is done to. `free`: a server whose process and data no other fault has in its hands; it then has them. `all`:
   * the same with all servers.
   */
  readonly target: "any" | "free" | "leader" | "all";
  /** Of these the one that has been there for longest. Default: it is left to chance. */
  readonly wantsOldest?: true;
  strike(context: FaultContext): Promise<Relief>;
}
