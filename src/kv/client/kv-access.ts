import { ACCESS_LEVEL } from "../feature-level.ts";
import {
  KV_ACCESS,
  KV_CHANGE_ACCESS,
  KV_WHOAMI,
  type KvAccessOk,
  KvConsistency,
  type KvRight,
  KvStatus,
  type KvWhoamiOk,
} from "../gen/kv.ts";
import type { KvCall } from "../procedures.ts";
import type { KvCallOptions } from "./call-options.ts";
import type { Delivery } from "./delivery.ts";

/** Rights to add, and rights to take back. See KV_CHANGE_ACCESS in `idl/kv.x`. */
export interface KvAccessChange {
  readonly granted?: readonly KvRight[];
  readonly revoked?: readonly KvRight[];
}

/**
 * Access control for a cluster whose servers require certificates. Once there is an administrator, only
 * administrators may use it.
 */
export class KvAccess {
  private readonly deliver: (call: KvCall, options: KvCallOptions) => Delivery;

  constructor(deliver: (call: KvCall, options: KvCallOptions) => Delivery) {
    this.deliver = deliver;
  }

  /** All rights. */
  async list(options: KvCallOptions = {}): Promise<KvAccessOk> {
    const delivery = this.deliver(KV_ACCESS, options);
    const { result } = await delivery.carryOut(KV_ACCESS, { consistency: KvConsistency.KV_LINEARIZABLE });
    if (result.status === KvStatus.KV_OK) return result.ok;
    throw delivery.refusal(result);
  }

  /** Who the caller is, and the rights that apply. Everybody may ask that. */
  async whoami(options: KvCallOptions = {}): Promise<KvWhoamiOk> {
    const delivery = this.deliver(KV_WHOAMI, options);
    const { result } = await delivery.carryOut(KV_WHOAMI, { consistency: KvConsistency.KV_LINEARIZABLE });
    if (result.status === KvStatus.KV_OK) return result.ok;
    throw delivery.refusal(result);
  }

  /** Grants and revokes rights atomically. Safe to repeat. */
  async change({ granted = [], revoked = [] }: KvAccessChange, options: KvCallOptions = {}): Promise<void> {
    const delivery = this.deliver({ ...KV_CHANGE_ACCESS, since: ACCESS_LEVEL }, options);
    const { result } = await delivery.carryOut(KV_CHANGE_ACCESS, { granted, revoked });
    if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
  }
}
