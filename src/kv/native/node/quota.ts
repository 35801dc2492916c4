import { sizeText } from "../../../base/size-text.ts";
import { KV_QUOTA_BYTES } from "../../gen/kv.ts";
import { limitOf } from "../state/limits.ts";
import type { StateMachine } from "../state/state-machine.ts";

/** What a write does to the size of the store. */
export interface SpaceEffect {
  readonly adds: boolean;
  /** Whether the write changes no key and may free space, as a compaction does. */
  readonly frees?: boolean | undefined;
}

/** A limited resource that writes use up. */
export interface CapacityLimit {
  /** Returns the error message if this limit forbids the write, or undefined if it may proceed. */
  obstacleTo(write: SpaceEffect): string | undefined;
}

/** Limits the size of current keys and their values. History has its own limits. */
export class Quota implements CapacityLimit {
  private readonly machine: StateMachine;

  constructor(machine: StateMachine) {
    this.machine = machine;
  }

  get isFull(): boolean {
    return this.machine.store.liveBytes >= this.limitBytes;
  }

  obstacleTo({ adds }: SpaceEffect): string | undefined {
    if (!adds || !this.isFull) return undefined;
    const taken = `keys and values use ${sizeText(this.machine.store.liveBytes)} of ${sizeText(this.limitBytes)}`;
    const factor = Math.floor(this.machine.store.liveBytes / this.limitBytes) + 1;
    const advice = `delete keys (kv_client du shows what uses the space), or raise the quota: kv_client settings quota=${sizeText(factor * this.limitBytes, "")}`;
    return `the cluster's quota is used up: ${taken}; nothing was written, but reads and deletes still work; ${advice}`;
  }

  private get limitBytes(): number {
    return limitOf(this.machine, KV_QUOTA_BYTES);
  }
}
