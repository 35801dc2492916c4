/**
 * A process that writes one checkpoint, and kills itself in the middle of the next: `killed-writer.ts PATH POINT`, where
 * POINT is one of `KilledStore`.
 */

import type {
  CheckpointPosition,
  StateItemChange,
} from "../../../../src/kv/native/store/checkpoint-writer.ts";
import { LmdbRecordStore } from "../../../../src/kv/native/store/lmdb/lmdb-record-store.ts";
import { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import { KilledStore } from "./killed-store.ts";
import { bytes } from "./store-model.ts";

export const FIRST_RECORDS = 3000;
export const SECOND_RECORDS = 6000;
export const STATE_ITEMS = 2500;

export function position(checkpoint: number): CheckpointPosition {
  return { logId: 3, appliedIndex: checkpoint * 1000, appliedTerm: checkpoint, logTimeMs: checkpoint };
}

export function fill(store: MvccStore, count: number): void {
  for (let at = 0; at < count; at++) store.put(bytes(`key ${at % 900}`), bytes(`value ${store.revision}`));
}

export function stateItems(checkpoint: number): StateItemChange[] {
  return Array.from({ length: STATE_ITEMS }, (_, at) => ({
    id: bytes(`session ${at}`),
    state: bytes(`checkpoint ${checkpoint}`),
  }));
}

async function main(path: string, point: string): Promise<void> {
  const records = new KilledStore(await LmdbRecordStore.open(path), point, 2);
  const store = MvccStore.open(records);
  fill(store, FIRST_RECORDS);
  await store.checkpoint(position(1), stateItems(1));
  fill(store, SECOND_RECORDS);
  await store.checkpoint(position(2), stateItems(2));
  await records.close();
}

const [, program, path, point] = process.argv;
if (program !== undefined && /killed-writer\.\w+$/.test(program) && path !== undefined && point !== undefined)
  await main(path, point);
