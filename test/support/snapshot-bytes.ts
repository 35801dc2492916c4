import type { MvccStore } from "../../src/kv/native/store/mvcc-store.ts";
import type { SnapshotAbout } from "../../src/kv/snapshot-file/header.ts";
import type { StoredSnapshotFile } from "../../src/kv/snapshot-file/reader.ts";
import { SnapshotFileWriter } from "../../src/kv/snapshot-file/writer.ts";

const ALL = Number.MAX_SAFE_INTEGER;

/** What the last checkpoint of a store comes to as the parts of a snapshot file. */
export interface SnapshotParts {
  readonly about: SnapshotAbout;
  readonly stateItems: readonly Uint8Array[];
  readonly records: readonly Uint8Array[];
  readonly bytes: Buffer;
}

export async function snapshotOf(store: MvccStore): Promise<SnapshotParts> {
  const snapshot = await store.openSnapshot();
  if (snapshot === null) throw new Error("the store has no checkpoint");
  const about = { cluster: 77, ...snapshot.position, missing: snapshot.missing };
  const stateItems = snapshot.stateItemsFrom(0, ALL, ALL);
  const records = snapshot.recordsFrom(1, ALL, ALL);
  const writer = new SnapshotFileWriter(about);
  const parts = [writer.header(), writer.items(stateItems), writer.items(records), writer.end()];
  return { about, stateItems, records, bytes: Buffer.concat(parts) };
}

/** A file that is in memory, and comes in pieces of `chunkBytes`. */
export function fileOf(bytes: Uint8Array, chunkBytes: number): StoredSnapshotFile {
  return {
    path: "/backup",
    async *read() {
      for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes);
    },
    end: async (count) => bytes.subarray(-count),
  };
}
