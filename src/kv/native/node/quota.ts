import { sizeText } from "../../../base/size-text.ts";
import { KV_QUOTA_BYTES, type KvStatus } from "../../gen/kv.ts";
import { limitOf } from "../state/limits.ts";
import type { StateMachine } from "../state/state-machine.ts";

/** The refusal of a write for lack of memory or space. KV_BUSY means that the shortage will pass by itself. */
export interface LimitRefusal {
  readonly status: typeof KvStatus.KV_BUSY | typeof KvStatus.KV_NO_SPACE;
  readonly message: string;
}

/** Limits the size of current keys and their values. History has its own limits. */
export class Quota {
  private readonly machine: StateMachine;

  constructor(machine: StateMachine) {
    this.machine = machine;
  }

  get isFull(): boolean {
    return this.machine.store.liveBytes >= this.limitBytes;
  }

  /** The error message for a write that adds data while the quota is used up. */
  get message(): string {
    const taken = `keys and values use ${sizeText(this.machine.store.liveBytes)} of ${sizeText(this.limitBytes)}`;
    const factor = Math.floor(this.machine.store.liveBytes / this.limitBytes) + 1;
    const advice = `delete keys (kv_client du shows what uses the space), or raise the quota: kv_client settings quota=${sizeText(factor * this.limitBytes, "")}`;
    return `the cluster's quota is used up: ${taken}; nothing was written, but reads and deletes still work; ${advice}`;
  }

  private get limitBytes(): number {
    return limitOf(this.machine, KV_QUOTA_BYTES);
  }
}
