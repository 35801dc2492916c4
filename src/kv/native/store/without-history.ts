import { changeCodec } from "../../record-format/change-codec.ts";
import { RecordChain } from "../../record-format/record-chain.ts";
import { checksumOf, unseal } from "../../record-format/record-codec.ts";
import { type SnapshotFile, SnapshotFileReader } from "../../snapshot-file/reader.ts";
import { SnapshotFileWriter } from "../../snapshot-file/writer.ts";
import { stateAfter } from "./change.ts";
import { KeyIndex } from "./index/key-index.ts";

/** A snapshot file as if history had been compacted up to its revision. */
export interface LatestOnly {
  readonly revision: number;
  /** The number of keys in the snapshot. */
  readonly keys: number;
  /** The bytes of the file, to be read once. */
  readonly pieces: AsyncIterable<Uint8Array>;
}

/**
 * Copies a snapshot file without its overwritten and deleted values. The file is read twice, and its keys are held in
 * memory at about a hundred bytes each. Both this call and `pieces` can reject with SnapshotFileError or a read error.
 */
export async function withoutHistory(file: SnapshotFile): Promise<LatestOnly> {
  const reader = await SnapshotFileReader.open(file);
  const { about } = reader;
  const index = new KeyIndex();
  const chain = new RecordChain(about.missing);
  for await (const { records } of reader.pieces())
    for (const item of records) {
      const change = unseal(changeCodec, item);
      const { key, recordRevision: revision } = change;
      chain.add(revision, checksumOf(item));
      index.change(key, index.find(key), stateAfter(change, item.length));
      index.forgetBefore(index.find(key), revision);
    }
  const { revision } = about;
  const missing = { compacted: revision, gapsUntil: revision, purgedUntil: 0, ...chain.hash.state };
  // The last record is kept even if it is a deletion, because it marks the end of the file's records.
  const isKept = (item: Uint8Array): boolean => {
    const record = unseal(changeCodec, item);
    return (
      record.recordRevision === revision ||
      index.valueAt(index.find(record.key), revision) === record.recordRevision
    );
  };
  const writer = new SnapshotFileWriter({ ...about, missing });
  return { revision, keys: index.liveCount, pieces: copy(file, writer, isKept) };
}

async function* copy(
  file: SnapshotFile,
  writer: SnapshotFileWriter,
  isKept: (item: Uint8Array) => boolean,
): AsyncGenerator<Uint8Array, void> {
  yield writer.header();
  for await (const { stateItems, records } of (await SnapshotFileReader.open(file)).pieces()) {
    const kept = [...stateItems, ...records.filter(isKept)];
    if (kept.length > 0) yield writer.items(kept);
  }
  yield writer.end();
}
