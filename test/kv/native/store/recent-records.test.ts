import { test } from "uvu";
import * as assert from "uvu/assert";
import { StoreRecordKind } from "../../../../src/kv/gen/store.ts";
import { RecentRecords } from "../../../../src/kv/native/store/recent-records.ts";
import { changeCodec } from "../../../../src/kv/record-format/change-codec.ts";
import { unseal } from "../../../../src/kv/record-format/record-codec.ts";

const MIB = 1 << 20;

/** The value of each revision is filled with a byte of its own. */
class Writes {
  readonly recent = new RecentRecords(1);
  revision = 0;

  /** Returns the buffers that the new records lie in. */
  add(totalBytes: number, valueBytes: number): Set<ArrayBufferLike> {
    const buffers = new Set<ArrayBufferLike>();
    for (let bytes = 0; bytes < totalBytes; bytes += valueBytes) {
      const revision = ++this.revision;
      const [key, value] = [Buffer.from(`key ${revision}`), Buffer.alloc(valueBytes, revision % 251)];
      this.recent.add({
        kind: StoreRecordKind.STORE_PUT,
        recordRevision: revision,
        createRevision: 1,
        keyVersion: 1,
        key,
        value,
      });
      buffers.add(this.recent.sealedAt(revision).buffer);
    }
    return buffers;
  }

  /** A checkpoint of all so far, during which `meanwhile` bytes are written. */
  checkpoint(meanwhile: number): void {
    const { revision, recent } = this;
    const { checksumsXor } = recent;
    this.add(meanwhile, 500);
    recent.dropThrough(revision, checksumsXor);
  }
}

function shared(some: Set<ArrayBufferLike>, others: Set<ArrayBufferLike>): number {
  return [...some].filter((buffer) => others.has(buffer)).length;
}

for (const valueBytes of [500, 5_000, MIB])
  test(`a pair of ${valueBytes} bytes that was read stays as it was, however much is written after it`, () => {
    const writes = new Writes();
    writes.add(3 * MIB, valueBytes);
    const { key, value } = writes.recent.at(2)!;
    for (let round = 0; round < 3; round++) {
      writes.checkpoint(MIB);
      writes.add(5 * MIB, 500);
    }
    assert.is(Buffer.from(key).toString(), "key 2");
    assert.ok(Buffer.alloc(valueBytes, 2).equals(value));
  });

test("while writes keep coming, memory is filled again, and no record that waits is written over", () => {
  const writes = new Writes();
  const before = writes.add(4 * MIB, 500);
  for (let revision = 1; revision <= writes.revision; revision += 100) writes.recent.at(revision);
  writes.checkpoint(1000);
  const after = writes.add(4 * MIB, 500);
  writes.add(MIB, MIB);
  assert.is(shared(before, after), before.size);
  for (let revision = writes.recent.firstRevision; revision <= writes.revision; revision++) {
    const record = unseal(changeCodec, writes.recent.sealedAt(revision));
    assert.equal([record.recordRevision, record.value[0]], [revision, revision % 251]);
  }
});

test("a checkpoint during which nothing was written gives all memory back", () => {
  const writes = new Writes();
  const before = writes.add(4 * MIB, 500);
  writes.checkpoint(1000);
  writes.checkpoint(0);
  assert.is(writes.recent.sizeBytes, 0);
  assert.is(shared(before, writes.add(4 * MIB, 500)), 0);
});

test.run();
