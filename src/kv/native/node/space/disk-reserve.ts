import type { Raft, ServerId, Term } from "../../../../raft/index.ts";
import { majorityOf } from "../../../../raft/quorum.ts";
import type { Clock } from "../../../platform/ports.ts";
import { diskAdvice, type StoreSizes } from "../../../protocol/disk-advice.ts";
import { ROOM_ASK_MS, WAY_OUT_BYTES } from "../../policy.ts";
import type { Peer } from "../peers/peer.ts";
import type { WriteQueue } from "../write-queue.ts";
import type { DiskRoom } from "./disk-room.ts";

/** A write is on the disk twice until the log is trimmed. */
const COPIES = 2;
const UNLIMITED = Number.POSITIVE_INFINITY;

export interface DiskReserveParts {
  readonly self: ServerId;
  readonly raft: Pick<Raft, "role" | "term" | "configuration">;
  readonly room: Pick<DiskRoom, "hasReserve" | "lastBytes" | "measure">;
  readonly peers: ReadonlyMap<ServerId, Pick<Peer, "reachable" | "roomBytes">>;
  readonly writes: Pick<WriteQueue, "unappliedBytes">;
  readonly store: StoreSizes;
  readonly clock: Pick<Clock, "nowMs">;
}

/**
 * On the leader, refuses writes that add data if no quorum can store them without using its reserve.
 *
 * Each voter's report of its room is a credit, which admitted writes use up. The leader asks again when half of the
 * credit is left, so the reserve holds at any rate of writes.
 */
export class DiskReserve {
  private readonly parts: DiskReserveParts;
  /** The disk space that all admitted writes have needed. The limits below are values of this counter. */
  private spentBytes = 0;
  private readonly limits = new Map<ServerId, number>();
  private readonly asking = new Set<ServerId>();
  /** The highest limit that a quorum reaches, and the voter that has it. */
  private quorum = { limitBytes: UNLIMITED, server: 0 };
  private askAtBytes = UNLIMITED;
  private asked = { term: 0 as Term, atMs: 0, spentBytes: 0 };

  constructor(parts: DiskReserveParts) {
    this.parts = parts;
  }

  /**
   * Whether a write that adds data would use the reserve. Call it only on the leader.
   * @param isWayOut  whether the write may help to free space, and so may use a part of the reserve
   */
  isReached(isWayOut: boolean = false): boolean {
    if (this.parts.raft.term !== this.asked.term) this.beginTerm();
    return this.spentBytes >= this.quorum.limitBytes + (isWayOut ? WAY_OUT_BYTES : 0);
  }

  /** The error message for a write that would use the reserve. */
  get message(): string {
    const { server } = this.quorum;
    const [absent] = [...this.parts.peers].find(([, peer]) => !peer.reachable) ?? [];
    const trimLog =
      absent === undefined ? "" : `bring back or remove server ${absent}, for which the log is kept; `;
    const advice = `${trimLog}${diskAdvice(this.parts.store)}; the servers' --disk-reserve-mib sets how much space is kept for deletes`;
    return `the disk of server ${server} is almost full; nothing was written, but reads and deletes still work; ${advice}`;
  }

  /** Counts a write that the leader has queued. */
  admitted(bytes: number): void {
    this.spentBytes += COPIES * bytes;
    if (this.spentBytes >= this.askAtBytes) this.askVoters();
  }

  poll(): void {
    const { raft, clock } = this.parts;
    if (raft.role !== "leader") return;
    this.findQuorum();
    const mayHaveChanged = this.isReached() || this.spentBytes !== this.asked.spentBytes;
    if (mayHaveChanged && clock.nowMs() >= this.asked.atMs + ROOM_ASK_MS) this.askVoters();
  }

  /** Discards the reports of an earlier term, because other leaders have admitted writes since then. */
  private beginTerm(): void {
    const { self, room } = this.parts;
    this.limits.clear();
    this.limits.set(self, this.spentBytes + (room.lastBytes ?? UNLIMITED));
    this.findQuorum();
    this.askVoters();
  }

  private askVoters(): void {
    const { raft, room, clock } = this.parts;
    this.asked = { term: raft.term, atMs: clock.nowMs(), spentBytes: this.spentBytes };
    this.askAtBytes = UNLIMITED;
    if (!room.hasReserve) return;
    for (const server of this.reachableVoters()) if (!this.asking.has(server)) void this.ask(server);
  }

  private async ask(server: ServerId): Promise<void> {
    const { self, room, peers, writes } = this.parts;
    // The report may not include the writes that are still on their way.
    const reportedBytes = this.spentBytes - COPIES * writes.unappliedBytes;
    this.asking.add(server);
    const roomBytes = await (server === self ? room.measure() : peers.get(server)?.roomBytes());
    this.asking.delete(server);
    // A failed call says nothing about the disk, so the last report still applies.
    if (roomBytes === null) return;
    this.limits.set(server, roomBytes === undefined ? UNLIMITED : reportedBytes + roomBytes);
    this.findQuorum();
    const creditBytes = this.quorum.limitBytes - this.spentBytes;
    this.askAtBytes = creditBytes > 0 ? this.spentBytes + creditBytes / 2 : UNLIMITED;
  }

  /** A voter that has not reported yet counts as having as much room as the leader. */
  private findQuorum(): void {
    const { self, raft } = this.parts;
    const byRoom = this.reachableVoters()
      .map((server) => (this.limits.has(server) ? server : self))
      .map((server) => ({ limitBytes: this.limits.get(server) ?? UNLIMITED, server }))
      .sort((a, b) => Number(a.limitBytes < b.limitBytes) - Number(a.limitBytes > b.limitBytes));
    const majority = majorityOf(raft.configuration.voters.length);
    this.quorum = byRoom[majority - 1] ?? { limitBytes: UNLIMITED, server: 0 };
  }

  private reachableVoters(): ServerId[] {
    const { self, raft, peers } = this.parts;
    return raft.configuration.voters.filter((server) => server === self || peers.get(server)?.reachable);
  }
}
