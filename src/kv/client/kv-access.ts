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
import { copyKey } from "./argument-copies.ts";
import type { KvCallOptions } from "./call-options.ts";
import type { Delivery } from "./delivery.ts";

/** The permissions (rights) to grant and to revoke. See KV_CHANGE_ACCESS in `idl/kv.x`. */
export interface KvAccessChange {
  /** The permissions to grant. */
  readonly granted?: readonly KvRight[] | undefined;
  /** The permissions to revoke. */
  readonly revoked?: readonly KvRight[] | undefined;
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

  /** Returns the permissions of all users and groups. */
  async list(options: KvCallOptions = {}): Promise<KvAccessOk> {
    const delivery = this.deliver(KV_ACCESS, options);
    const { result } = await delivery.carryOut(KV_ACCESS, { consistency: KvConsistency.KV_LINEARIZABLE });
    if (result.status === KvStatus.KV_OK) return result.ok;
    throw delivery.refusal(result);
  }

  /** Returns the caller's identity and permissions. Any user may call this method. */
  async whoami(options: KvCallOptions = {}): Promise<KvWhoamiOk> {
    const delivery = this.deliver(KV_WHOAMI, options);
    const { result } = await delivery.carryOut(KV_WHOAMI, { consistency: KvConsistency.KV_LINEARIZABLE });
    if (result.status === KvStatus.KV_OK) return result.ok;
    throw delivery.refusal(result);
  }

  /** Grants and revokes permissions atomically. The call is idempotent. */
  async change({ granted = [], revoked = [] }: KvAccessChange, options: KvCallOptions = {}): Promise<void> {
    const delivery = this.deliver({ ...KV_CHANGE_ACCESS, since: ACCESS_LEVEL }, options);
    const { result } = await delivery.carryOut(KV_CHANGE_ACCESS, {
      granted: granted.map(copyRight),
      revoked: revoked.map(copyRight),
    });
    if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
  }
}

function copyRight({ who, denied, may, start, end }: KvRight): KvRight {
  return { who, denied, may, start: copyKey(start), end: copyKey(end) };
}
