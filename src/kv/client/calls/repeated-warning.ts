import { LogLimiter } from "../../../base/log-limiter.ts";
import type { ClientWorld } from "../client-world.ts";
import { WARNING_INTERVAL_MS } from "../policy.ts";

/** A warning that many calls can cause. It is logged at most once in `WARNING_INTERVAL_MS`. */
export class RepeatedWarning {
  private readonly world: Pick<ClientWorld, "nowMs" | "warn">;
  private readonly code: string;
  private readonly limiter = new LogLimiter(WARNING_INTERVAL_MS);

  constructor(world: Pick<ClientWorld, "nowMs" | "warn">, code: string) {
    this.world = world;
    this.code = code;
  }

  log(message: () => string): void {
    if (this.limiter.allows(this.world.nowMs())) this.world.warn?.(message(), this.code);
  }
}
