/**
 * A process that receives a snapshot of another store, which it makes itself, and kills itself in the middle of it:
 * `killed-receiver.ts PATH POINT`, where POINT is one of `KilledStore`. Its own store has one checkpoint before.
 */
import { LmdbRecordStore } from "../../../../src/kv/native/store/lmdb/lmdb-record-store.ts";
import { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import type { OutgoingSnapshot } from "../../../../src/kv/native/store/outgoing-snapshot.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { KilledStore } from "./killed-store.ts";
import { FIRST_RECORDS, fill, position, SECOND_RECORDS, stateItems } from "./killed-writer.ts";
import { install, open, transfer } from "./snapshot-transfer.ts";

/** What the other store has: the records of two checkpoints, and the state items of the second. */
export async function otherSnapshot(): Promise<OutgoingSnapshot> {
  const other = MvccStore.open(new MemoryRecordStore());
  fill(other, FIRST_RECORDS + SECOND_RECORDS);
  await other.checkpoint(position(2), stateItems(2));
  return open(other);
}

async function main(path: string, point: string): Promise<void> {
  const records = new KilledStore(await LmdbRecordStore.open(path), point, 2);
  const store = MvccStore.open(records);
  fill(store, FIRST_RECORDS);
  await store.checkpoint(position(1), stateItems(1));
  const outgoing = await otherSnapshot();
  const incoming = store.receiveSnapshot();
  await transfer(outgoing, incoming, { records: 5000 });
  await install(store, incoming, outgoing);
  await records.close();
}

const [, program, path, point] = process.argv;
if (
  program !== undefined &&
  /killed-receiver\.\w+$/.test(program) &&
  path !== undefined &&
  point !== undefined
)
  await main(path, point);
