import { onAbort } from "../../../oncrpc/client/abort-watch.ts";
import type { ClientWorld } from "../client-world.ts";

/** Delays that can all be ended at once, for example when the client is closed. */
export class Pauses {
  private readonly world: Pick<ClientWorld, "after">;
  private readonly ends = new Set<() => void>();

  constructor(world: Pick<ClientWorld, "after">) {
    this.world = world;
  }

  /** Resolves after `delayMs`, or when `signal` is aborted or `endAll` is called. */
  wait(delayMs: number, signal: AbortSignal | undefined): Promise<void> {
    if (signal?.aborted === true) return Promise.resolve();
    return new Promise((resolve) => {
      const end = (): void => {
        forget();
        this.ends.delete(end);
        stopListening?.();
        resolve();
      };
      const forget = this.world.after(delayMs, end);
      this.ends.add(end);
      const stopListening = signal && onAbort(signal, end);
    });
  }

  endAll(): void {
    for (const end of [...this.ends]) end();
  }
}
