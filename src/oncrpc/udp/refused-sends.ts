/**
 * Determines whether a client's newest call has never reached the server, so that it is safe to send it elsewhere.
 *
 * "Port unreachable" does not identify a datagram. It only shows that the port had closed by the time that the last
 * datagram arrived. The server may have executed any earlier datagram before it stopped.
 */
export class RefusedSends {
  private xid: number | undefined;
  /** How many sends of that call were refused, or undefined if one of them may have arrived. */
  private refused: number | undefined;

  /** Records that an older call was resent after the newest call, so that a refusal could belong to either. */
  overtaken(newestXid: number): void {
    this.xid = newestXid;
    this.refused = undefined;
  }

  /** Counts a refusal of the newest call, which has been sent `sends` times. Returns whether all sends were refused. */
  count(newestXid: number, sends: number): boolean {
    const earlier = newestXid === this.xid ? this.refused : 0;
    this.xid = newestXid;
    this.refused = earlier === sends - 1 ? sends : undefined;
    return this.refused !== undefined;
  }
}
