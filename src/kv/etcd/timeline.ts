import type { StatusResponse__Output } from "../gen/etcd.ts";
import type { Envelope, EtcdConnection } from "./connection.ts";
import { SMALLEST_READ } from "./endpoint.ts";
import { unless } from "./errors.ts";
import { MEMBER_STATUS, RANGE } from "./protocol.ts";

/** A point that etcd is known to have reached. */
export interface EtcdProgress {
  /** The number of restores that the gateway has detected. Progress is comparable only within an epoch. */
  readonly epoch: number;
  readonly revision: number;
  readonly raftIndex: number;
}

/**
 * Detects restores. A linearizable request must find etcd at or beyond the progress that was known when it was sent.
 * Restoring a snapshot also resets the Raft index, which reveals the restore even if the revision has caught up.
 */
export class EtcdTimeline {
  progress: EtcdProgress = { epoch: 0, revision: 0, raftIndex: 0 };
  onRestored: (lostRevision: number, evidence: string) => void = () => {};
  /** Connections whose member was behind when it was verified. It was either lagging or restored. */
  private readonly suspects = new WeakSet<EtcdConnection>();

  /**
   * Records that etcd has reached a revision and Raft index.
   * @param before the progress when the request was sent
   */
  advance(before: EtcdProgress, revision: number, raftIndex: number = 0): void {
    const { progress } = this;
    if (before.epoch !== progress.epoch) return;
    this.progress = {
      epoch: progress.epoch,
      revision: Math.max(progress.revision, revision),
      raftIndex: Math.max(progress.raftIndex, raftIndex),
    };
  }

  /** Reports a restore if a linearizable response has a lower revision than was known before the request. */
  checkRevision(before: EtcdProgress, revision: number): void {
    if (revision < before.revision)
      this.restart(`its revision has gone from ${before.revision} to ${revision}`, before);
  }

  /** Starts a new epoch, unless a concurrent request has already detected the restore. */
  restart(evidence: string, before: EtcdProgress = this.progress): void {
    const { epoch, revision } = this.progress;
    if (before.epoch !== epoch) return;
    this.progress = { epoch: epoch + 1, revision: 0, raftIndex: 0 };
    this.onRestored(revision, evidence);
  }

  noteNewConnection(connection: EtcdConnection, { header, raftIndex }: StatusResponse__Output): void {
    if (Number(header!.revision) < this.progress.revision || Number(raftIndex) < this.progress.raftIndex)
      this.suspects.add(connection);
  }

  isSuspect(connection: EtcdConnection): boolean {
    return this.suspects.has(connection);
  }

  /**
   * Distinguishes a restored member from a lagging member, which catches up before it serves a linearizable read.
   * Rejects with `EtcdError`.
   */
  async examine(connection: EtcdConnection, envelope: Envelope, timeoutMs: number): Promise<void> {
    const before = this.progress;
    const { generation } = connection;
    const { header } = await connection.ask(RANGE, SMALLEST_READ, envelope, timeoutMs);
    this.checkRevision(before, Number(header!.revision));
    const status = await connection.ask(MEMBER_STATUS, {}, envelope, timeoutMs).catch(unless("DENIED"));
    // A lower Raft index proves a restore only if the same member served the read and the status. A proxy can send them
    // to different members.
    if (status?.header?.memberId === header!.memberId && Number(status.raftIndex) < before.raftIndex)
      this.restart(`its Raft index has gone from ${before.raftIndex} to ${status.raftIndex}`, before);
    if (generation === connection.generation) this.suspects.delete(connection);
  }
}
