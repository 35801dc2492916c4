import { LruCache } from "../../base/lru-cache.ts";

export const FIRST_UNPRIVILEGED_PORT = 1024;

/** The largest step between two xids of one client. Pings and lost calls leave gaps. */
const XID_STEP_MAX = 16;
/** How many xids of a port's current client can be replayed. Each adds to the chance that a new client hits one. */
const XIDS_LIMIT = 64;
const PORTS_LIMIT = 4096;

/** The xids that a port's current client has used: `count` consecutive numbers that end with `latest`. */
class XidRun {
  private latest = 0;
  private count = 0;

  has(xid: number): boolean {
    return (this.latest - xid) >>> 0 < this.count;
  }

  add(xid: number): void {
    if (this.has(xid)) return;
    const step = (xid - this.latest) >>> 0;
    this.count = this.count > 0 && step <= XID_STEP_MAX ? Math.min(this.count + step, XIDS_LIMIT) : 1;
    this.latest = xid;
  }
}

/**
 * Tells the clients of each privileged source port apart.
 *
 * A libtirpc program that runs as root uses the same port for each new client, and its first xid has only 20 random
 * bits. A new call could therefore equal a cached call of an earlier client, get its reply and never run. A client counts
 * its xids upwards, so a jump marks a new client, and only the calls since the jump can be retransmissions. The Linux
 * kernel counts in the machine's byte order, so each port has a run for either order.
 */
export class PrivilegedPorts {
  private readonly runs = new LruCache<string, { big: XidRun; little: XidRun }>(PORTS_LIMIT);

  /** Whether the port's current client may have sent this xid. */
  mayRepeat(address: string, port: number, xid: number): boolean {
    const runs = this.runs.get(`${port} ${address}`);
    return runs !== undefined && (runs.big.has(xid) || runs.little.has(byteSwapped(xid)));
  }

  /** Records a new call. */
  add(address: string, port: number, xid: number): void {
    const source = `${port} ${address}`;
    const runs = this.runs.get(source) ?? { big: new XidRun(), little: new XidRun() };
    this.runs.set(source, runs);
    runs.big.add(xid);
    runs.little.add(byteSwapped(xid));
  }
}

function byteSwapped(word: number): number {
  return (word << 24) | ((word & 0xff00) << 8) | ((word >>> 8) & 0xff00) | (word >>> 24);
}
