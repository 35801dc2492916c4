import { ByteBudget } from "../message/byte-budget.ts";
import { BULK_TLS_CONNECTIONS, KEPT_BUFFERS_BYTES } from "../policy.ts";

/**
 * The large output buffers that a server's connections keep between their replies. Reusing a buffer saves time, but a
 * buffer for each connection would make the cost of an idle connection depend on what it once sent.
 */
export class OutputBuffers {
  /** The memory of the encoding buffers that have grown. Connections return them in the server's periodic pass. */
  readonly grown: ByteBudget = new ByteBudget(KEPT_BUFFERS_BYTES);
  private bulkConnections = 0;

  /**
   * Lets a TLS connection write large parts, unless too many do. Node.js keeps a buffer as large as the largest write
   * until the connection closes, so the connection calls `endBulk` only then.
   */
  tryBulk(): boolean {
    if (this.bulkConnections >= BULK_TLS_CONNECTIONS) return false;
    this.bulkConnections += 1;
    return true;
  }

  endBulk(): void {
    this.bulkConnections -= 1;
  }
}
