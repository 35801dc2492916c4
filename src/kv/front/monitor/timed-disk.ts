import type { Disk, DiskFile } from "../../platform/ports.ts";

/** Called when a durable write starts; the function that it returns is called when the write ends. */
export type OnSync = () => () => void;

/** Wraps a directory to time its durable writes. Other files are prepared in the background, and no call waits for them. */
export function timedDisk(disk: Disk, onSync: OnSync): Disk {
  return {
    path: disk.path,
    list: () => disk.list(),
    open: (name) => disk.open(name),
    openDurable: async (name) => timedFile(await disk.openDurable(name), onSync),
    create: (name) => disk.create(name),
    rename: (from, to) => disk.rename(from, to),
    remove: (name) => disk.remove(name),
    syncDirectory: () => disk.syncDirectory(),
  };
}

function timedFile(file: DiskFile, onSync: OnSync): DiskFile {
  return {
    size: () => file.size(),
    read: (position, lengthBytes, buffer) => file.read(position, lengthBytes, buffer),
    async write(position, bytes) {
      const end = onSync();
      try {
        await file.write(position, bytes);
      } finally {
        end();
      }
    },
    truncate: (sizeBytes) => file.truncate(sizeBytes),
    sync: () => file.sync(),
    close: () => file.close(),
  };
}
