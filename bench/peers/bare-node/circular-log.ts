import { fdatasync, fsyncSync, openSync, writeFileSync, writev } from "node:fs";

const FILE_BYTES = 64 * 2 ** 20;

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
    writeFileSync(this.fd, Buffer.alloc(FILE_BYTES));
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
    writev(this.fd, waiting, this.position, (writeError, writtenBytes) => {
      if (writtenBytes !== bytes) throw writeError ?? new Error(`wrote ${writtenBytes} of ${bytes} bytes`);
      this.position += bytes;
      fdatasync(this.fd, (syncError) => {
        if (syncError) throw syncError;
        this.isWriting = false;
        if (this.waiting.length > 0) this.write();
        this.onSynced(appends);
      });
    });
  }
}
