import { startsWith } from "../../../kv/bulk/base/key-prefix.ts";
import type { KvEntry } from "../../../kv/client/keys/entries.ts";
import { type StoreLease, StoreLeaseKind, StoreRecordKind } from "../../../kv/gen/store.ts";
import { leasePageIn } from "../../../kv/native/state/restored-leases.ts";
import { modRevisionOf } from "../../../kv/native/store/change.ts";
import { toLatin1 } from "../../../kv/protocol/model/latin1.ts";
import { type Change, changeCodec } from "../../../kv/record-format/change-codec.ts";
import { isLeap } from "../../../kv/record-format/leap.ts";
import { decodeVerified } from "../../../kv/record-format/record-codec.ts";
import type { SnapshotFile } from "../../../kv/snapshot-file/reader.ts";
import { verified } from "./backup-file.ts";

export interface BackupSelection {
  readonly prefix: Buffer;
  /** Whether the entry of a key under the prefix needs its value. */
  needsValue(key: Buffer): boolean;
}

export interface BackupEntries {
  readonly revision: number;
  /** The entries in key order. Their leases have no id, and all of their time left, as after a restore. */
  readonly entries: readonly KvEntry[];
}

type Entry = { -readonly [Field in keyof KvEntry]: KvEntry[Field] } & { readonly record: number };

const NO_VALUE = Buffer.alloc(0);

/**
 * Returns the selected keys as they were at a backup's revision. The file is read once, so it can be a pipe. Its records
 * are in the order of their revisions, so the last record of a key decides.
 * @throws CommandFailure if the file is damaged or cannot be read
 */
export async function entriesOfBackup(
  file: SnapshotFile,
  selection: BackupSelection,
): Promise<BackupEntries> {
  const leasePages: LeasedRecords[] = [];
  const byKey = new Map<string, Entry>();
  const { about } = await verified(file, ({ stateItems, records }) => {
    for (const item of stateItems) {
      const page = leasePageIn(item);
      if (page !== undefined) leasePages.push(new LeasedRecords(page.leases.map(({ lease }) => lease)));
    }
    for (const item of records) {
      const change = decodeVerified(changeCodec, item, 0, item.length);
      if (isLeap(change) || !startsWith(change.key, selection.prefix)) continue;
      if (change.kind === StoreRecordKind.STORE_DELETE) byKey.delete(toLatin1(change.key));
      else byKey.set(toLatin1(change.key), entryOf(change, selection));
    }
  });
  const entries = [...byKey.keys()].sort().map((key) => byKey.get(key)!);
  const byRecord = new Map(entries.map((entry) => [entry.record, entry]));
  for (const page of leasePages) page.markEntries(byRecord);
  return { revision: about.revision, entries };
}

function entryOf(change: Change, selection: BackupSelection): Entry {
  const key = ownCopyOf(change.key);
  return {
    key,
    value: selection.needsValue(key) ? ownCopyOf(change.value) : NO_VALUE,
    size: change.value.length,
    record: change.recordRevision,
    createRevision: change.createRevision,
    modRevision: modRevisionOf(change),
    keyVersion: change.keyVersion,
    isLevel: false,
    isLock: false,
    lease: undefined,
  };
}

/** Copies bytes outside the Buffer pool, where they would keep the memory of replaced values alive. */
function ownCopyOf(bytes: Uint8Array): Buffer<ArrayBuffer> {
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}

/**
 * The records that one page of leases owns. Leases precede the records in a backup, so it is not yet known which of them
 * are selected. They are therefore all kept, in 13 bytes per record.
 */
class LeasedRecords {
  private readonly records: Float64Array;
  private readonly ttlsMs: Uint32Array;
  private readonly kinds: Uint8Array;

  constructor(leases: readonly StoreLease[]) {
    const owners = leases.flatMap((lease) => lease.keys.map(() => lease));
    this.records = new Float64Array(leases.flatMap(({ keys }) => keys));
    this.ttlsMs = new Uint32Array(owners.map(({ ttlMs }) => ttlMs));
    this.kinds = new Uint8Array(owners.map(({ kind }) => kind));
  }

  markEntries(byRecord: ReadonlyMap<number, Entry>): void {
    for (const [at, record] of this.records.entries()) {
      const entry = byRecord.get(record);
      if (entry === undefined) continue;
      const ttlMs = this.ttlsMs[at]!;
      entry.lease = { id: undefined, ttlMs, leftMs: ttlMs };
      entry.isLock = this.kinds[at] === StoreLeaseKind.STORE_PLACE;
    }
  }
}
