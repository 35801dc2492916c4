import { metaItemCodec } from "../../../src/kv/native/store/format/meta-item.ts";
import { unseal } from "../../../src/kv/record-format/record-codec.ts";
import type { LogIndex } from "../../../src/raft/index.ts";
import type { MemoryRecordStore } from "../../support/memory-record-store.ts";

/** How far the last durable checkpoint of a server has come, read off its disk. */
export class DurableStore {
  private readonly records: MemoryRecordStore;
  private meta: Uint8Array | undefined;
  private index: LogIndex = 0;

  constructor(records: MemoryRecordStore) {
    this.records = records;
  }

  get appliedIndex(): LogIndex {
    const meta = this.records.meta();
    if (meta !== this.meta) {
      this.meta = meta;
      this.index = meta === undefined ? 0 : unseal(metaItemCodec, meta).appliedIndex;
    }
    return this.index;
  }
}
