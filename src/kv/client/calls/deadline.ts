import type { KvCallOptions } from "../arguments/call-options.ts";
import { signalOf } from "../arguments/read-arguments.ts";
import type { ClientCore } from "../client-core.ts";
import type { ClientWorld } from "../client-world.ts";

/** One timeout and signal for an operation that makes several calls. */
export class Deadline {
  readonly signal: AbortSignal | undefined;
  private readonly world: ClientWorld;
  private readonly endMs: number;

  constructor(core: ClientCore, options: KvCallOptions) {
    this.world = core.world;
    this.signal = signalOf(options);
    this.endMs = core.world.nowMs() + core.timeoutOf(options);
  }

  get leftMs(): number {
    return Math.floor(this.endMs - this.world.nowMs());
  }

  /** The options for the next call. */
  get limits(): KvCallOptions {
    return { timeoutMs: Math.max(this.leftMs, 1), signal: this.signal };
  }
}
