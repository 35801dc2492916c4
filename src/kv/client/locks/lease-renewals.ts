import { KV_LEASE_RENEW, KV_LEASES_MAX, KvStatus } from "../../gen/kv.ts";
import type { ClientCore } from "../client-core.ts";

/** How long a renewal waits for others, so that they can be sent in one call. */
const RENEWAL_GATHER_MS = 10;

interface Renewal {
  readonly lease: Uint8Array;
  readonly timeoutMs: number;
  readonly tryTimeoutMs: number;
  readonly inBackground?: boolean;
}

/** Batches many renewals into one call. */
export class LeaseRenewals {
  private readonly core: ClientCore;
  private waiting: (Renewal & { readonly resolve: (ttlMs: Promise<number | undefined>) => void })[] = [];

  constructor(core: ClientCore) {
    this.core = core;
  }

  /** Returns the lease's TTL, or undefined if it does not exist. The batch has the longest timeout of its renewals. */
  add(renewal: Renewal): Promise<number | undefined> {
    return new Promise((resolve) => {
      if (this.waiting.length === 0) this.core.world.after(RENEWAL_GATHER_MS, () => this.flush());
      this.waiting.push({ ...renewal, resolve });
      if (this.waiting.length === KV_LEASES_MAX) this.flush();
    });
  }

  private flush(): void {
    const { waiting } = this;
    if (waiting.length === 0) return;
    this.waiting = [];
    const renewed = this.send(waiting);
    waiting.forEach(({ resolve }, at) => {
      resolve(renewed.then((ttlMs) => ttlMs[at]));
    });
  }

  /** Sends renewals immediately. */
  async send(renewals: readonly Renewal[], signal?: AbortSignal): Promise<(number | undefined)[]> {
    const timeoutMs = Math.max(...renewals.map((renewal) => renewal.timeoutMs));
    const tryTimeoutMs = Math.min(...renewals.map((renewal) => renewal.tryTimeoutMs));
    const inBackground = renewals.every((renewal) => renewal.inBackground);
    const delivery = this.core.controlDelivery(
      KV_LEASE_RENEW,
      { timeoutMs, signal, inBackground },
      { tryTimeoutMs },
    );
    const { result } = await delivery.carryOut(KV_LEASE_RENEW, {
      leases: renewals.map(({ lease }) => lease),
    });
    if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
    return result.ok.ttlMs.map((ttlMs) => (ttlMs === 0 ? undefined : ttlMs));
  }
}
