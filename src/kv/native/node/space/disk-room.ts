/**
 * This folder keeps a cluster from filling its disks so far that it cannot delete anything. Start reading at
 * `DiskRoom` below, which measures one server, then `disk-reserve.ts`, in which the leader refuses writes.
 *
 * Freeing space takes space: a deletion is a log entry and a record, and a compaction needs a checkpoint. Writes are
 * refused before they enter the log, because an entry that followers refused would block the deletes behind it.
 */

import { logFor } from "../../../../base/debug-log.ts";
import type { Clock, DiskSpace } from "../../../platform/ports.ts";
import type { Log } from "../../log/log.ts";
import {
  DELETION_RESERVE_BYTES_MAX,
  LOG_RESERVE_BYTES,
  RESERVE_BYTES_MIN,
  RESERVE_SHARE_MAX,
  ROOM_MEASURE_MS,
  STORE_PAGE_BYTES,
} from "../../policy.ts";
import type { StateMachine } from "../../state/state-machine.ts";

const debug = logFor("kv:checkpointer");

export interface DiskRoomParts {
  /** Measures the disk. The result is undefined if it is unknown. */
  readonly space: () => Promise<DiskSpace | undefined>;
  /** The size of the reserve. 0 turns it off. If it is undefined, it depends on the number of keys and on the volume. */
  readonly reserveBytes: number | undefined;
  readonly log: Pick<
    Log,
    "sizeBytes" | "preallocatedBytes" | "capacityWith" | "lastIndex" | "dataBytesAfter"
  >;
  readonly machine: {
    readonly appliedIndex: StateMachine["appliedIndex"];
    readonly store: Pick<
      StateMachine["store"],
      "indexBytes" | "uncheckpointedBytes" | "reusableBytes" | "revision" | "savedRevision"
    >;
  };
  readonly clock: Pick<Clock, "nowMs">;
}

/** Measures how many more bytes this server can put on its disk before it reaches its reserve. */
export class DiskRoom {
  /** The result of the last measurement. */
  lastBytes: number | undefined;
  /** Whether the log and the history should be trimmed without delay, because their space will soon be needed. */
  isTight = false;
  private readonly parts: DiskRoomParts;
  private measuring: Promise<number | undefined> | undefined;
  private isMeasured = false;
  private nextMs = Number.NEGATIVE_INFINITY;

  constructor(parts: DiskRoomParts) {
    this.parts = parts;
  }

  get hasReserve(): boolean {
    return this.parts.reserveBytes !== 0;
  }

  /** Like `isTight`, but also true until the first measurement. */
  get mayBeTight(): boolean {
    return this.hasReserve && (this.isTight || !this.isMeasured);
  }

  /** Whether nothing but the reserve is left. */
  get isUsedUp(): boolean {
    return this.lastBytes !== undefined && this.lastBytes <= 0;
  }

  poll(): void {
    if (this.hasReserve && this.parts.clock.nowMs() >= this.nextMs) void this.measure();
  }

  /** Returns the room in bytes, which is negative within the reserve, or undefined if it is unknown or unlimited. */
  measure(): Promise<number | undefined> {
    if (!this.hasReserve) return Promise.resolve(undefined);
    // Share a measurement in progress, so that a hung disk blocks only one thread.
    this.measuring ??= this.measureNow()
      // The next read or checkpoint reports a damaged store, with advice.
      .catch((error: unknown) => debug("cannot measure the disk space: %s", error))
      .then(() => {
        this.measuring = undefined;
        this.isMeasured = true;
        this.nextMs = this.parts.clock.nowMs() + ROOM_MEASURE_MS;
        return this.lastBytes;
      });
    return this.measuring;
  }

  private async measureNow(): Promise<void> {
    const { log, machine } = this.parts;
    const { store } = machine;
    // Read these before the free space, so that a concurrent write is counted twice instead of not at all.
    const owedBytes =
      withPadding(store.uncheckpointedBytes, store.revision - store.savedRevision) +
      withPadding(log.dataBytesAfter(machine.appliedIndex), log.lastIndex - machine.appliedIndex);
    const ownedBytes = store.reusableBytes + log.preallocatedBytes;
    const space = await this.parts.space();
    if (space === undefined) {
      this.lastBytes = undefined;
      this.isTight = false;
      return;
    }
    const { freeBytes, totalBytes } = space;
    const logBytes = log.capacityWith(freeBytes);
    const reserveBytes = this.parts.reserveBytes ?? defaultReserve(store.indexBytes, totalBytes);
    const logRoomBytes = logBytes - Math.min(LOG_RESERVE_BYTES, reserveBytes);
    this.lastBytes = Math.min(freeBytes + ownedBytes - owedBytes - reserveBytes, logRoomBytes);
    this.isTight = freeBytes - owedBytes < reserveBytes + log.sizeBytes;
  }
}

function defaultReserve(indexBytes: number, totalBytes: number): number {
  // The record of a deletion is about as large as the key's entry in the index.
  const wantedBytes = RESERVE_BYTES_MIN + Math.min(indexBytes, DELETION_RESERVE_BYTES_MAX);
  return Math.min(wantedBytes, Math.floor(RESERVE_SHARE_MAX * totalBytes));
}

/** Returns the most disk space that records of this total size can take. Each wastes at most a page or its size. */
function withPadding(bytes: number, records: number): number {
  return bytes + Math.min(bytes, Math.max(0, records) * STORE_PAGE_BYTES);
}
