import { heapLimitBytes } from "../../base/memory-limit.ts";
import { FREED_SHARE, giveUpWorst, type Holding } from "./give-up.ts";

const MIB = 1024 * 1024;
const LARGEST_SHARE = 3 / 4;

/** One eighth of V8's heap limit, which depends on the memory of the machine or container, and at least 64 MiB. */
export function defaultAllUnsentLimitBytes(): number {
  return Math.max(64 * MIB, Math.floor(heapLimitBytes() / 8));
}

/** The output that is buffered for one connection until its peer reads it. */
export interface UnreadOutput extends Holding {
  /** Writes as much buffered output as the stream accepts. */
  flush(): void;
}

/** Tracks the memory of unread replies on all connections. Above the limit, it closes the worst offenders. */
export class UnreadReplies {
  /** The number of connections that were closed to free memory. */
  givenUp = 0;
  limitBytes: number;
  private readonly outputs = new Set<UnreadOutput>();
  private bytes = 0;
  private isRelieving = false;

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
  }

  /**
   * The most that one connection counts towards the limit. A single reply that is larger than the limit has been encoded
   * already, and must reach its client unless other connections need the memory.
   */
  get shareLimitBytes(): number {
    return Math.floor(this.limitBytes * LARGEST_SHARE);
  }

  /** Changes the limit, and frees memory if it is exceeded. */
  setLimit(limitBytes: number): void {
    this.limitBytes = limitBytes;
    this.changed(0);
  }

  get usedBytes(): number {
    return this.bytes;
  }

  add(output: UnreadOutput): void {
    this.outputs.add(output);
  }

  delete(output: UnreadOutput): void {
    this.outputs.delete(output);
  }

  /** Adds `bytes`, which may be negative, to the total, and frees memory if the limit is exceeded. */
  changed(bytes: number): void {
    this.bytes += bytes;
    if (this.bytes > this.limitBytes && !this.isRelieving) this.relieve();
  }

  private relieve(): void {
    this.isRelieving = true;
    // Flush first, because recent replies may not have been written to their sockets yet.
    for (const output of this.outputs) output.flush();
    if (this.bytes > this.limitBytes) {
      const enoughBytes = this.limitBytes * (1 - FREED_SHARE);
      this.givenUp += giveUpWorst(this.outputs, () => this.bytes <= enoughBytes);
    }
    this.isRelieving = false;
  }
}
