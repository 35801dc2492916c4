/*
 * The cap on a lock's `valid_ms`, which is also the length of the grace period after a restore (ADR 46).
 *
 * A gateway that is configured with a raised value keeps a record of it alive in etcd. Every gateway follows these
 * records, and promises nothing that would outlast them. So a backup shows every long promise that is still running.
 */

import { GATEWAY_VALIDITY_MS } from "../gen/gateway.ts";
import { isAt } from "./compares.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { VALIDITIES, validityIn, validityKey } from "./keys.ts";
import { keepAlive, stateOf } from "./leases.ts";
import type { OwnLeases } from "./own-leases.ts";
import { pairsIn } from "./pair.ts";
import { VALIDITY_MARGIN_MS } from "./policy.ts";
import { TXN } from "./protocol.ts";
import { type EtcdParts, EtcdReader } from "./reader.ts";

interface ValidityRecord {
  readonly validMs: number;
  readonly lease: string;
  /** The record exists at least until this time, unless etcd is restored. */
  readonly endsMs: number;
}

export class LockValidity {
  private readonly parts: EtcdParts;
  private readonly leases: OwnLeases;
  private readonly configuredMs: number;
  /** The records that etcd had at the latest read. */
  private records: readonly ValidityRecord[] = [];
  /** For each value that this gateway has seen, the time until which its promises can run. A restore keeps this map. */
  private readonly promisedUntilMs = new Map<number, number>();

  constructor(parts: EtcdParts, leases: OwnLeases, configuredMs: number = GATEWAY_VALIDITY_MS) {
    this.parts = parts;
    this.leases = leases;
    this.configuredMs = configuredMs;
  }

  /** The longest `valid_ms` that may be promised now. It shrinks with a record that is no longer renewed. */
  get capMs(): number {
    const nowMs = this.parts.etcd.clock.nowMs();
    const caps = this.records.map(({ validMs, endsMs }) => Math.min(validMs, Math.floor(endsMs - nowMs)));
    return Math.max(GATEWAY_VALIDITY_MS, ...caps);
  }

  /**
   * Returns the length that a grace period needs. The backup can be older than a raised value, so this gateway's
   * configuration and memory count too. Rejects with `Refused`.
   */
  async graceMs(call: EtcdCall): Promise<number> {
    await this.read(call);
    return Math.max(GATEWAY_VALIDITY_MS, this.configuredMs, ...this.promisedUntilMs.keys());
  }

  /** Reads the records, and creates or renews the record of the configured value. Rejects with `Refused`. */
  async refresh(call: EtcdCall): Promise<void> {
    const { etcd } = this.parts;
    await this.read(call);
    if (this.configuredMs === GATEWAY_VALIDITY_MS) return;
    const own = this.records.find(({ validMs }) => validMs === this.configuredMs);
    if (own !== undefined && own.endsMs - etcd.clock.nowMs() > own.validMs + VALIDITY_MARGIN_MS / 2) return;
    if (own === undefined) await this.createRecord(call);
    else await keepAlive(etcd, call, [own.lease]);
    await this.read(call);
  }

  private async createRecord(call: EtcdCall): Promise<void> {
    const key = validityKey(this.configuredMs);
    const lease = await this.leases.grant(call, "sessions", this.configuredMs + VALIDITY_MARGIN_MS);
    // If another gateway has been faster, the unused lease expires.
    const request = { compare: [isAt(key, 0)], success: [{ put: { key, lease } }] };
    await this.parts.etcd.ask(call, "repeatable", TXN, request);
  }

  private async read(call: EtcdCall): Promise<void> {
    const { etcd } = this.parts;
    const askedMs = etcd.clock.nowMs();
    const [response] = await new EtcdReader(this.parts, call).read([VALIDITIES]);
    const records: ValidityRecord[] = [];
    for (const { key, lease } of pairsIn(response)) {
      const validMs = validityIn(key);
      if (validMs === undefined) continue;
      const { leftMs } = await stateOf(etcd, call, lease, false);
      records.push({ validMs, lease, endsMs: askedMs + leftMs });
    }
    this.records = records;
    for (const { validMs, endsMs } of records)
      this.promisedUntilMs.set(validMs, Math.max(endsMs, this.promisedUntilMs.get(validMs) ?? endsMs));
    for (const [validMs, untilMs] of this.promisedUntilMs)
      if (untilMs < askedMs) this.promisedUntilMs.delete(validMs);
  }
}
