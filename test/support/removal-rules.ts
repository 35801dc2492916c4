import { StoreRecordKind } from "../../src/kv/gen/store.ts";
import { metaItemCodec } from "../../src/kv/native/store/format/meta-item.ts";
import { toLatin1 } from "../../src/kv/protocol/model/latin1.ts";
import { changeCodec } from "../../src/kv/record-format/change-codec.ts";
import { isWhole, unseal } from "../../src/kv/record-format/record-codec.ts";
import type { MemoryRecordStore } from "./memory-record-store.ts";

/**
 * Checks a disk against the rules of `HistoryCleaner`, after a commit that has removed these records. It does not use the
 * key index. Returns the first violation. A damaged disk is not judged.
 */
export function removalViolation(
  records: MemoryRecordStore,
  removed: readonly Uint8Array[],
): string | undefined {
  const { revision: last, history } = unseal(metaItemCodec, records.meta()!);
  const oldestOfKey = new Map<string, number>();
  let violation: string | undefined;
  let isDamaged = !removed.every(isWhole);
  records.scan(1, last, (revision, item) => {
    isDamaged ||= !isWhole(item);
    if (isDamaged) return false;
    const key = toLatin1(unseal(changeCodec, item).key);
    if (!oldestOfKey.has(key)) oldestOfKey.set(key, revision);
    else if (revision <= history.cleaned)
      violation = `record ${oldestOfKey.get(key)} remains in cleaned history`;
    return true;
  });
  if (isDamaged) return undefined;
  for (const item of removed) {
    const { kind, key, recordRevision: revision } = unseal(changeCodec, item);
    const oldest = oldestOfKey.get(toLatin1(key)) ?? Number.POSITIVE_INFINITY;
    if (oldest < revision) return `record ${revision} was removed before record ${oldest} of the same key`;
    const isPurged = kind === StoreRecordKind.STORE_DELETE && revision <= history.purgedUntil;
    if (!isPurged && oldest > Math.min(history.gapsUntil, history.compacted))
      return `record ${revision} was removed without a successor in the declared gaps`;
  }
  return violation;
}
