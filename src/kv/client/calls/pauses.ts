import { sleep } from "../../platform/sleep.ts";
import type { ClientWorld } from "../client-world.ts";

/** Sleeps that can all be ended at once, for example when the client is closed. */
export class Pauses {
  private readonly world: Pick<ClientWorld, "after">;
  private readonly wakers = new Set<() => void>();

  constructor(world: Pick<ClientWorld, "after">) {
    this.world = world;
  }

  /** Resolves after `delayMs`, or when `signal` is aborted or `endAll` is called. */
  wait(delayMs: number, signal: AbortSignal | undefined): Promise<void> {
    return sleep(this.world, delayMs, signal, this.wakers);
  }

  endAll(): void {
    for (const wake of [...this.wakers]) wake();
  }
}
