export const FIRST_UNPRIVILEGED_PORT = 1024;

/** The largest step between two xids of one client. Pings and lost calls leave gaps. */
const XID_STEP_MAX = 16;
/** How many xids of a port's current client can be replayed. Each adds to the chance that a new client hits one. */
const XIDS_LIMIT = 64;
const PORTS_LIMIT = 4096;

/** The xids that a port's current client has used: `count` consecutive numbers that end with `latest`. */
interface XidRun {
  latest: number;
  count: number;
}

/**
 * Tells the clients of each privileged source port apart.
 *
 * A libtirpc program that runs as root uses the same port for each new client, and its first xid has only 20 random
 * bits. A new call could therefore equal a cached call of an earlier client, get its reply and never run. A client counts
 * its xids upwards, so a jump marks a new client, and only the calls since the jump can be retransmissions.
 */
export class PrivilegedPorts {
  private readonly runs = new Map<string, XidRun>();

  /** Records a call, and returns whether the port's current client may have sent it before. */
  mayRepeat(address: string, port: number, xid: number): boolean {
    const source = `${port} ${address}`;
    const run = this.runs.get(source) ?? { latest: xid, count: 0 };
    this.keep(source, run);
    if ((run.latest - xid) >>> 0 < run.count) return true;
    const step = (xid - run.latest) >>> 0;
    run.count = step > 0 && step <= XID_STEP_MAX ? Math.min(run.count + step, XIDS_LIMIT) : 1;
    run.latest = xid;
    return false;
  }

  /** Stores a port as the most recently used, and forgets the least recently used port at the limit. */
  private keep(source: string, run: XidRun): void {
    const { runs } = this;
    runs.delete(source);
    runs.set(source, run);
    if (runs.size > PORTS_LIMIT) runs.delete(runs.keys().next().value!);
  }
}
