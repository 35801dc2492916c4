import { createWriteStream } from "node:fs";
import { pipeline } from "node:stream/promises";
import { loadKey } from "../../src/cli/kv-client/bench/load.ts";
import { StoreRecordKind, storeRecordCodec } from "../../src/kv/gen/store.ts";
import { BEGINNING_MS } from "../../src/kv/native/state/limits.ts";
import { NOTHING_MISSING } from "../../src/kv/record-format/record-chain.ts";
import { checksumOf, seal } from "../../src/kv/record-format/record-codec.ts";
import { StoreHash } from "../../src/kv/record-format/store-hash.ts";
import { SnapshotFileWriter } from "../../src/kv/snapshot-file/writer.ts";

const PIECE_RECORDS = 5_000;

/** A store in which each key of a load was put once, as a snapshot file for `--restore`. */
export async function writeStoreFile(
  path: string,
  keys: number,
  keyBytes: number,
  valueBytes: number,
): Promise<void> {
  const value = Buffer.alloc(valueBytes, "sundial ");
  const record = (revision: number): Uint8Array =>
    seal(storeRecordCodec, {
      kind: StoreRecordKind.STORE_PUT,
      recordRevision: revision,
      createRevision: revision,
      keyVersion: 1,
      key: Buffer.from(loadKey(revision - 1, keyBytes)),
      value,
    });
  const hash = new StoreHash();
  for (let revision = 1; revision <= keys; revision++) hash.add(checksumOf(record(revision)));
  const position = { appliedIndex: keys, appliedTerm: 1, logTimeMs: BEGINNING_MS + 1 };
  const about = { cluster: 1, revision: keys, storeHash: hash.value, stateItems: 0, stateItemsSum: 0 };
  const file = new SnapshotFileWriter({ ...about, ...position, missing: NOTHING_MISSING });
  async function* pieces(): AsyncGenerator<Uint8Array> {
    yield file.header();
    for (let first = 1; first <= keys; first += PIECE_RECORDS) {
      const count = Math.min(PIECE_RECORDS, keys + 1 - first);
      yield file.items(Array.from({ length: count }, (_, at) => record(first + at)));
    }
    yield file.end();
  }
  await pipeline(pieces, createWriteStream(path));
}
