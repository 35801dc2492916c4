import type { ClientWorld, ServerLink } from "../../../src/kv/client/client-world.ts";
import type { Silence } from "../../../src/kv/platform/liveness/watched-link.ts";
import { formatAddress, type HostPort } from "../../../src/oncrpc/address.ts";
import type { SimulatedHost, SimulatedNetwork } from "./network.ts";
import { SimulatedProcess } from "./process.ts";

/** The world of a program that uses `KvClient`: the clock of its machine, and the simulated network. */
export class SimulatedClientWorld extends SimulatedProcess implements ClientWorld {
  readonly random: () => number;
  private readonly host: SimulatedHost;

  constructor(network: SimulatedNetwork, address: string, random: () => number) {
    super(network.clock, Math.floor(random() * 1e9));
    this.random = random;
    this.host = network.host(address, this);
    this.sleepsSoundly = random() < 0.5;
  }

  bootMs(): number {
    return this.timeOfDayMs();
  }

  every(periodMs: number, look: () => void): () => void {
    return this.host.every(periodMs, look);
  }

  bytes(count: number): Uint8Array {
    return Uint8Array.from({ length: count }, () => Math.floor(this.random() * 256));
  }

  link({ host, port }: HostPort, onConnect: () => void, onSilence?: (silence: Silence) => void): ServerLink {
    return this.host.watchedLink(formatAddress(host, port), { onConnect, onSilence, onDisconnect() {} });
  }
}
