import { COLD_LARGE_READS_BYTES, COLD_ROUND_BYTES, COLD_SMALL_READ_BYTES } from "../../policy.ts";
import type { DiskTurn } from "../format/record-loader.ts";
import { FairSlots } from "./fair-slots.ts";

/** Identifies who reads: `APPLYING`, `REMOVING`, `BACKGROUND`, or a client's connection. */
export type Reader = object | string | symbol;

/** Applying the log, for which all writes and linearizable reads wait. */
export const APPLYING: Reader = Symbol("applying");
/** The removal of history. Its debt already limits its time, and writers wait if it falls behind. */
export const REMOVING: Reader = Symbol("removing");
/** Checks, backups and snapshots. */
export const BACKGROUND: Reader = Symbol("background");

/** Divides the disk, and the memory for loaded records, among the readers of a cold store. */
export class DiskQueue {
  private readonly threads: FairSlots<Reader>;
  private readonly largeCopies = sharedMemory(COLD_LARGE_READS_BYTES);
  private readonly smallCopies = sharedMemory(COLD_ROUND_BYTES);
  private readonly ownCopies = new FairSlots<Reader>({ total: Number.POSITIVE_INFINITY, limitFor: () => 1 });

  /** @param concurrency the number of disk reads that may run at once */
  constructor(concurrency: number) {
    const half = Math.ceil(concurrency / 2);
    this.threads = new FairSlots({
      total: concurrency,
      limitFor: (reader) => (reader === BACKGROUND && this.threads.isSharedBy(reader) ? 1 : half),
      preferred: [APPLYING, REMOVING],
    });
  }

  turnsOf(reader: Reader): DiskTurn {
    return async (read) => {
      await this.threads.take(reader);
      try {
        return await read();
      } finally {
        this.threads.release(reader);
      }
    };
  }

  /**
   * Returns the memory from which a read takes this many bytes for its copies. A small read never waits for a large
   * one, and the server's own reads never wait for a client's.
   */
  copyMemoryFor(reader: Reader, bytes: number): FairSlots<Reader> {
    if (reader === APPLYING || reader === REMOVING || reader === BACKGROUND) return this.ownCopies;
    return bytes <= COLD_SMALL_READ_BYTES ? this.smallCopies : this.largeCopies;
  }
}

function sharedMemory(bytes: number): FairSlots<Reader> {
  return new FairSlots({ total: bytes, limitFor: () => bytes / 2 });
}
