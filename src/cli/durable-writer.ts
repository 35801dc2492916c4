import type { FileHandle } from "node:fs/promises";
import { syncFile } from "../base/os/sync.ts";
import { EARLY_SYNC_BYTES } from "./policy.ts";

/**
 * Writes a file that must be durable in the end. A large file is synced in the background while it grows, so that the
 * disk works while the data is produced, and little is left for the last sync.
 */
export class DurableWriter {
  private readonly file: FileHandle;
  private readonly sync: (file: FileHandle) => Promise<void>;
  private unsyncedBytes = 0;
  /** The background sync that is running or has failed. */
  private syncing: Promise<void> | undefined;

  constructor(file: FileHandle, sync: (file: FileHandle) => Promise<void> = syncFile) {
    this.file = file;
    this.sync = sync;
  }

  async write(bytes: Uint8Array): Promise<void> {
    await writeAll(this.file, bytes);
    this.unsyncedBytes += bytes.length;
    if (this.unsyncedBytes < EARLY_SYNC_BYTES || this.syncing !== undefined) return;
    this.unsyncedBytes = 0;
    this.syncing = this.sync(this.file).then(() => {
      this.syncing = undefined;
    });
    // Leave a failure to `finish`.
    this.syncing.catch(() => {});
  }

  /** Makes all data durable. It rejects if any sync has failed, because the system reports a lost write only once. */
  async finish(): Promise<void> {
    await this.syncing;
    await this.sync(this.file);
  }

  /** Closes the file. It waits for a background sync, which uses the file's descriptor. */
  async close(): Promise<void> {
    await this.syncing?.catch(() => {});
    await this.file.close();
  }
}

export async function writeAll(file: FileHandle, bytes: Uint8Array): Promise<void> {
  for (let written = 0; written < bytes.length;) {
    written += (await file.write(bytes, written, bytes.length - written)).bytesWritten;
  }
}
