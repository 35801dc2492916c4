import { createReadStream } from "node:fs";
import { open } from "node:fs/promises";
import { closing } from "../../base/closing.ts";
import type { StoredSnapshotFile } from "./reader.ts";

const CHUNK_BYTES = 1 << 20;

/** A snapshot file on the disk. Reading it fails with the system's error when it is not there. */
export function snapshotFileAt(path: string): StoredSnapshotFile {
  return {
    path,
    read: () => createReadStream(path, { highWaterMark: CHUNK_BYTES }),
    end: (count) => endOf(path, count),
  };
}

async function endOf(path: string, count: number): Promise<Uint8Array> {
  await using file = closing(await open(path));
  const { size } = await file.stat();
  const { buffer, bytesRead } = await file.read(Buffer.alloc(count), 0, count, Math.max(0, size - count));
  return buffer.subarray(0, bytesRead);
}
