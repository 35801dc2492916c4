import type { Raft, ServerId } from "../../../../raft/index.ts";
import { majorityOf } from "../../../../raft/quorum.ts";
import type { Clock } from "../../../platform/ports.ts";
import type { Peers } from "./peers.ts";

/** A handover interrupts writes, so one that does not help is not repeated sooner than this. */
const RETRY_MS = 30_000;

export interface BlockedPortParts {
  readonly raft: Pick<Raft, "role" | "configuration" | "isTransferring" | "transferLeadership">;
  readonly peers: Pick<Peers, "isOneWay">;
  readonly clock: Clock;
  readonly onHandOver: (to: ServerId) => void;
}

/**
 * Makes a leader hand over if a majority responds to it but cannot connect to it, as after a wrong firewall rule or DNS
 * record. Raft alone would keep such a leader, although no request can be forwarded to it.
 */
export class BlockedPort {
  private readonly parts: BlockedPortParts;
  private nextAttemptMs = 0;

  constructor(parts: BlockedPortParts) {
    this.parts = parts;
  }

  check(): void {
    const { raft, peers, clock, onHandOver } = this.parts;
    if (raft.role !== "leader" || raft.isTransferring || clock.nowMs() < this.nextAttemptMs) return;
    const { voters } = raft.configuration;
    // Fewer servers could not elect a successor without reaching this one.
    if (voters.filter((server) => peers.isOneWay(server)).length < majorityOf(voters.length)) return;
    const target = raft.transferLeadership();
    if (target === 0) return;
    this.nextAttemptMs = clock.nowMs() + RETRY_MS;
    onHandOver(target);
  }
}
