import { type StoreRecord, storeRecordCodec } from "../../src/kv/gen/store.ts";
import { metaItemCodec } from "../../src/kv/native/store/format/meta-item.ts";
import { LmdbRecordStore } from "../../src/kv/native/store/lmdb/lmdb-record-store.ts";
import { checksumOf, seal, unseal } from "../../src/kv/record-format/record-codec.ts";
import { StoreHash } from "../../src/kv/record-format/store-hash.ts";

/**
 * Gives a change in a store another value, with all checksums and the rolling hash to match, as if the value had been wrong
 * before it was written. No server may use the file, and none of its history may be compacted.
 */
export async function falsifyStore(path: string, revision: number, value: Uint8Array): Promise<void> {
  const records = await LmdbRecordStore.open(path);
  try {
    const meta = unseal(metaItemCodec, records.meta()!);
    const record: StoreRecord = { ...unseal(storeRecordCodec, records.record(revision)!), value };
    const item = seal(storeRecordCodec, record);
    const hash = new StoreHash();
    records.scan(1, meta.revision, (at, bytes) => {
      hash.add(checksumOf(at === revision ? item : bytes));
      return true;
    });
    await records.commit({
      firstRevision: revision,
      lastRevision: revision,
      recordBytes: item.length,
      recordAt: () => item,
      stateItems: new Map(),
      meta: seal(metaItemCodec, { ...meta, storeHash: hash.value }),
    });
  } finally {
    await records.close();
  }
}
