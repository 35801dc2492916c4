import type { Compare, RequestOp } from "../gen/etcd.ts";
import { toLatin1 } from "../protocol/model/latin1.ts";
import type { EtcdClient } from "./client.ts";
import { isAt } from "./compares.ts";
import { unless } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { priorityKey } from "./keys.ts";
import type { OwnLeases } from "./own-leases.ts";
import { CLAIM_COMPARES_MAX, CLAIM_TTL_MS, PRIORITY_AFTER_SHARE, PRIORITY_CONFLICTS } from "./policy.ts";
import { TXN } from "./protocol.ts";

/**
 * Keeps one write from being starved by writers that are closer to etcd. After repeated conflicts, it claims the keys
 * that it depends on, and other writes to them retry until it has finished. Correctness never depends on a claim.
 */
export class WritePriority {
  private readonly etcd: EtcdClient;
  private readonly leases: OwnLeases;
  private readonly call: EtcdCall;
  private readonly claimBelowMs: number;
  private conflicts = 0;
  private lease: string | undefined;
  private isHeld = false;

  constructor(etcd: EtcdClient, leases: OwnLeases, call: EtcdCall) {
    this.etcd = etcd;
    this.leases = leases;
    this.call = call;
    this.claimBelowMs = call.leftMs * (1 - PRIORITY_AFTER_SHARE);
  }

  /** Returns further comparisons, which fail while another write has claimed a key that `ops` change. */
  guards(compares: readonly Compare[], ops: readonly RequestOp[]): Compare[] {
    if (this.isHeld) return [];
    return ops
      .map(({ put, deleteRange }) => (put ?? deleteRange)?.key)
      .filter((key) => key !== undefined)
      .slice(0, Math.max(0, CLAIM_COMPARES_MAX - compares.length))
      .map((key) => isAt(priorityKey(key), 0));
  }

  async noteConflict(compares: readonly Compare[]): Promise<void> {
    this.conflicts += 1;
    if (this.conflicts < PRIORITY_CONFLICTS) return;
    // Give up this write's priority if it still has conflicts. The competing writer ignores the priority markers, so
    // they only delay other writers.
    if (this.isHeld) this.release();
    else if (this.call.leftMs < this.claimBelowMs) await this.claim(compares);
  }

  release(): void {
    if (this.lease !== undefined) this.leases.discard(this.lease);
    this.lease = undefined;
    this.isHeld = false;
    this.conflicts = 0;
  }

  private async claim(compares: readonly Compare[]): Promise<void> {
    const wanted = compares
      .filter(({ rangeEnd }) => rangeEnd === undefined)
      .slice(0, CLAIM_COMPARES_MAX)
      .map(({ key }) => priorityKey(key!));
    const keys = [...new Map(wanted.map((key) => [toLatin1(key), key])).values()];
    if (keys.length === 0) return;
    // Attach the priority markers to a lease of the "sessions" kind, which gateways of every version hide from clients.
    this.lease ??= await this.leases.grant(this.call, "sessions", CLAIM_TTL_MS);
    const { lease } = this;
    const request = {
      compare: keys.map((key) => isAt(key, 0)),
      success: keys.map((key) => ({ put: { key, lease } })),
    };
    const response = await this.etcd.ask(this.call, "repeatable", TXN, request).catch(unless("NO_LEASE"));
    if (response === undefined) this.lease = undefined;
    this.isHeld = response?.succeeded === true;
    if (this.isHeld) this.conflicts = 0;
  }
}
