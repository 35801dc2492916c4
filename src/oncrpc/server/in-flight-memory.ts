/**
 * A connection may start a call while its calls in progress have fewer bytes than this, whatever other connections hold.
 * One client's large calls therefore cannot stop the other clients. It is also the size of libtirpc's receive buffer.
 */
export const GUARANTEED_CALL_BYTES: number = 64 * 1024;

/** Counts the bytes of the calls in progress on all connections of a server, including connections that have closed. */
export class InFlightMemory {
  private readonly limitBytes: number;
  private bytes = 0;

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
  }

  get isFull(): boolean {
    return this.bytes >= this.limitBytes;
  }

  add(bytes: number): void {
    this.bytes += bytes;
  }

  remove(bytes: number): void {
    this.bytes -= bytes;
  }
}
