import type { Raft } from "../../raft/index.ts";
import { encodeXdr } from "../../xdr/index.ts";
import { KV_LEASE_REVOKE, KV_OPS_MAX, kvLeaseRevokeArgsCodec } from "../gen/kv.ts";
import { LEASE_LEVEL } from "../level.ts";
import type { Lease } from "../state/lease.ts";
import { LEASE_KEYS_MAX } from "../state/leases.ts";
import type { StateMachine } from "../state/state-machine.ts";
import type { LogTime } from "./log-time.ts";
import type { WriteQueue } from "./write-queue.ts";

export interface LeaseKeeperParts {
  readonly raft: Pick<Raft, "role">;
  readonly machine: Pick<StateMachine, "leases" | "access">;
  readonly writes: Pick<WriteQueue, "submit">;
  readonly logTime: Pick<LogTime, "nowMs">;
}

/** Each pass checks this many leases … */
const LOOK_MIN = 2_000;
/** … or this fraction of them, so that every lease is checked within a second. */
const LOOK_PART = 1 / 8;

/**
 * On the leader, finds leases that were not renewed in time and proposes to revoke them. Whether they end is
 * decided when that entry is applied.
 */
export class LeaseKeeper {
  private readonly parts: LeaseKeeperParts;
  private left: Iterator<Lease> | undefined;
  private isWriting = false;

  constructor(parts: LeaseKeeperParts) {
    this.parts = parts;
  }

  /** To be called ten times a second. */
  look(): void {
    const { raft, machine, logTime } = this.parts;
    const nowMs = logTime.nowMs();
    if (machine.leases.size === 0 || raft.role !== "leader" || nowMs === undefined || this.isWriting) return;
    const late = this.findLate(nowMs);
    if (late.length > 0) void this.end(late);
  }

  private findLate(nowMs: number): Uint8Array[] {
    const { leases } = this.parts.machine;
    const late: Uint8Array[] = [];
    let keys = 0;
    for (let looks = Math.max(LOOK_MIN, leases.size * LOOK_PART); looks > 0; looks--) {
      this.left ??= leases.all();
      const { done, value: lease } = this.left.next();
      if (done === true) {
        this.left = undefined;
        break;
      }
      if (nowMs < lease.deadlineMs) continue;
      keys += lease.keys.length;
      // One log entry revokes at most this many leases. The rest follow shortly.
      if (late.length === KV_OPS_MAX || (late.length > 0 && keys > LEASE_KEYS_MAX)) break;
      late.push(Buffer.from(lease.id, "latin1"));
    }
    return late;
  }

  private async end(leases: readonly Uint8Array[]): Promise<void> {
    this.isWriting = true;
    const args = encodeXdr(kvLeaseRevokeArgsCodec, { leases, onlyLate: true });
    await this.parts.writes.submit(
      { proc: KV_LEASE_REVOKE.proc, since: LEASE_LEVEL },
      args,
      true,
      this.parts.machine.access.version,
    );
    this.isWriting = false;
    // Many leases may expire at once, for example after a network outage.
    if (leases.length === KV_OPS_MAX) this.look();
  }
}
