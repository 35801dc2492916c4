import type { Disk, DiskFile } from "../../platform/ports.ts";

/** Called when a sync starts; the function that it returns is called when the sync ends. */
export type OnSync = () => () => void;

/**
 * Wraps a directory to time its syncs. Files that get their final names only when complete are not timed
 * until then, because no call waits for them.
 */
export function timedDisk(disk: Disk, onSync: OnSync): Disk {
  const unfinished = new Map<string, TimedFile>();
  return {
    path: disk.path,
    list: () => disk.list(),
    open: async (name) => new TimedFile(await disk.open(name), onSync),
    async create(name) {
      const file = new TimedFile(await disk.create(name));
      unfinished.set(name, file);
      return file;
    },
    async rename(from, to) {
      await disk.rename(from, to);
      const file = unfinished.get(from);
      unfinished.delete(from);
      if (file !== undefined) file.onSync = onSync;
    },
    async remove(name) {
      await disk.remove(name);
      unfinished.delete(name);
    },
    syncDirectory: () => disk.syncDirectory(),
  };
}

class TimedFile implements DiskFile {
  onSync: OnSync | undefined;
  private readonly file: DiskFile;

  constructor(file: DiskFile, onSync?: OnSync) {
    this.file = file;
    this.onSync = onSync;
  }

  size(): Promise<number> {
    return this.file.size();
  }

  read(position: number, lengthBytes: number, buffer?: Uint8Array): Promise<Uint8Array> {
    return this.file.read(position, lengthBytes, buffer);
  }

  write(position: number, bytes: Uint8Array): Promise<void> {
    return this.file.write(position, bytes);
  }

  truncate(sizeBytes: number): Promise<void> {
    return this.file.truncate(sizeBytes);
  }

  async sync(): Promise<void> {
    const end = this.onSync?.();
    try {
      await this.file.sync();
    } finally {
      end?.();
    }
  }

  close(): Promise<void> {
    return this.file.close();
  }
}
