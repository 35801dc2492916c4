import { COLD_BULK_READS, COLD_BULK_READS_EACH } from "../../policy.ts";
import type { DiskTurn } from "../format/record-loader.ts";
import { FairSlots } from "./fair-slots.ts";

/** Identifies who reads: `APPLYING`, `BACKGROUND`, or a client's connection. */
export type Reader = object | string | symbol;

/** Applying the log, for which all writes and linearizable reads wait. */
export const APPLYING: Reader = Symbol("applying");
/** Checks, cleaning, backups and snapshots. */
export const BACKGROUND: Reader = Symbol("background");

/** Divides the disk, and the memory for loaded records, among the readers of a cold store. */
export class DiskQueue {
  private readonly threads: FairSlots<Reader>;
  private readonly clientCopies = new FairSlots<Reader>({
    total: COLD_BULK_READS,
    limitFor: () => COLD_BULK_READS_EACH,
  });
  private readonly ownCopies = new FairSlots<Reader>({ total: Number.POSITIVE_INFINITY, limitFor: () => 1 });

  /** @param concurrency the number of disk reads that may run at once */
  constructor(concurrency: number) {
    const half = Math.ceil(concurrency / 2);
    this.threads = new FairSlots({
      total: concurrency,
      limitFor: (reader) => (reader === BACKGROUND && this.threads.isSharedBy(reader) ? 1 : half),
      preferred: APPLYING,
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

  /** Returns the slots of which a read needs one to keep copies. The server's own reads never wait for a client's. */
  copySlotsOf(reader: Reader): FairSlots<Reader> {
    return reader === APPLYING || reader === BACKGROUND ? this.ownCopies : this.clientCopies;
  }
}
