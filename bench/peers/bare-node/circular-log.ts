import { fdatasync, fsyncSync, openSync, writeSync, writev, writevSync } from "node:fs";

const FILE_BYTES = 64 * 2 ** 20;
/** As in Sundial, a small write stays on the main thread, which is quicker than a trip to the thread pool. */
const SYNCHRONOUS_WRITE_BYTES = 65_536;
/** As in Sundial, the zeros are written in small pieces. Each sync walks a unit of the cache that is as large. */
const ZEROS = new Uint8Array(2 ** 17);

/** A file that is overwritten in a circle. It is filled with zeros first, so that a sync changes no metadata. */
export class CircularLog {
  private readonly fd: number;
  private readonly onSynced: (appends: number) => void;
  private waiting: Buffer[] = [];
  private appends = 0;
  private position = 0;
  private isWriting = false;

  /** @param onSynced  receives the total number of appends that are on disk */
  constructor(path: string, onSynced: (appends: number) => void) {
    this.fd = openSync(path, "w");
    this.onSynced = onSynced;
    for (let at = 0; at < FILE_BYTES; at += ZEROS.length) writeSync(this.fd, ZEROS);
    fsyncSync(this.fd);
  }

  /** Appends that arrive during a write share the next write and its sync. */
  append(buffers: readonly Buffer[]): void {
    this.waiting.push(...buffers);
    this.appends += 1;
    if (!this.isWriting) this.write();
  }

  private write(): void {
    const { waiting, appends } = this;
    const bytes = waiting.reduce((sum, buffer) => sum + buffer.length, 0);
    this.waiting = [];
    this.isWriting = true;
    if (this.position + bytes > FILE_BYTES) this.position = 0;
    const sync = (writeError: Error | null, writtenBytes: number): void => {
      if (writtenBytes !== bytes) throw writeError ?? new Error(`wrote ${writtenBytes} of ${bytes} bytes`);
      this.position += bytes;
      fdatasync(this.fd, (syncError) => {
        if (syncError) throw syncError;
        this.isWriting = false;
        if (this.waiting.length > 0) this.write();
        this.onSynced(appends);
      });
    };
    if (bytes <= SYNCHRONOUS_WRITE_BYTES) sync(null, writevSync(this.fd, waiting, this.position));
    else writev(this.fd, waiting, this.position, sync);
  }
}
