import type { ClientWorld } from "../client-world.ts";
import { WARNING_INTERVAL_MS } from "../policy.ts";

/** A warning that many calls can cause. It is logged at most once in `WARNING_INTERVAL_MS`. */
export class RepeatedWarning {
  private readonly world: Pick<ClientWorld, "nowMs" | "warn">;
  private readonly code: string;
  private quietUntilMs = Number.NEGATIVE_INFINITY;

  constructor(world: Pick<ClientWorld, "nowMs" | "warn">, code: string) {
    this.world = world;
    this.code = code;
  }

  log(message: () => string): void {
    const nowMs = this.world.nowMs();
    if (nowMs < this.quietUntilMs) return;
    this.quietUntilMs = nowMs + WARNING_INTERVAL_MS;
    this.world.warn?.(message(), this.code);
  }
}
