import type { KvSnapshot } from "../../src/kv/client/admin/kv-snapshot.ts";
import { modRevisionOf } from "../../src/kv/native/store/change.ts";
import { changeCodec } from "../../src/kv/record-format/change-codec.ts";
import { unseal } from "../../src/kv/record-format/record-codec.ts";
import { SnapshotFileReader } from "../../src/kv/snapshot-file/reader.ts";
import type { SeenPair } from "./histories/event.ts";
import { shortValue } from "./histories/recorder.ts";

/**
 * Reads a backup to its end, as a server does that is to begin with it, and returns the pairs that it would have then.
 * @throws KvError when the servers do not give all of it, SnapshotFileError when it is damaged (the promise)
 */
export async function backupPairs(snapshot: KvSnapshot): Promise<SeenPair[]> {
  const file = { path: "backup", read: () => snapshot };
  const reader = await SnapshotFileReader.open(file);
  const pairs = new Map<string, SeenPair>();
  for await (const { records } of reader.pieces()) {
    for (const item of records) {
      const change = unseal(changeCodec, item);
      const { createRevision, keyVersion } = change;
      const modRevision = modRevisionOf(change);
      const key = Buffer.from(change.key).toString("latin1");
      if (keyVersion === 0) pairs.delete(key);
      else pairs.set(key, { key, value: shortValue(change.value), modRevision, createRevision, keyVersion });
    }
  }
  return [...pairs.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
}
