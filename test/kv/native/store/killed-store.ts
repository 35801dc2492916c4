import type {
  CheckpointContent,
  CheckpointWrites,
  RecordCopy,
  RecordStore,
  StagedRecord,
} from "../../../../src/kv/native/store/format/record-store.ts";
import type { LmdbRecordStore } from "../../../../src/kv/native/store/lmdb/lmdb-record-store.ts";

function die(): void {
  process.kill(process.pid, "SIGKILL");
}

/**
 * Passes everything on, but dies at a point of one of the commits: `record:N` (while record N is handed over),
 * `item:N` (while the Nth state item is), `apply` (when the checkpoint counts, and its state items are still to be
 * moved); or when it stages records, `stage:N` (from record N on, a slice at a time). `none`: nowhere.
 */
export class KilledStore implements RecordStore {
  readonly path: string;
  private readonly inner: LmdbRecordStore;
  private readonly point: string;
  private readonly count: number;
  private readonly commitToDieAt: number;
  private commits = 0;

  /** @param commit  at which of the commits it is to die, counted from 1 */
  constructor(inner: LmdbRecordStore, point: string, commit: number) {
    this.path = inner.path;
    this.inner = inner;
    const [what = "", count] = point.split(":");
    this.point = what;
    this.count = Number(count);
    this.commitToDieAt = commit;
  }

  meta(): Uint8Array | undefined {
    return this.inner.meta();
  }

  record(revision: number): Uint8Array | undefined {
    return this.inner.record(revision);
  }

  view(revision: number): Uint8Array | undefined {
    return this.inner.view(revision);
  }

  scan(first: number, last: number, visit: (revision: number, bytes: Uint8Array) => boolean): void {
    this.inner.scan(first, last, visit);
  }

  stateItems(): ReadonlyMap<string, Uint8Array> {
    return this.inner.stateItems();
  }

  checkpoint(): Promise<CheckpointContent | undefined> {
    return this.inner.checkpoint();
  }

  stage(records: readonly StagedRecord[]): Promise<void> {
    if (this.point !== "stage") return this.inner.stage(records);
    const dying = records.map((record): StagedRecord => {
      if (record.revision !== this.count) return record;
      let looks = 0;
      const item = (): Uint8Array => {
        looks += 1;
        // The first look is for its length.
        if (looks === 2) die();
        return record.item;
      };
      return Object.defineProperty({ ...record }, "item", { get: item });
    });
    return this.inner.stage(dying);
  }

  unstage(revision: number): Promise<void> {
    return this.inner.unstage(revision);
  }

  get reusableBytes(): number {
    return this.inner.reusableBytes;
  }

  get isLoose(): boolean {
    return this.inner.isLoose;
  }

  beginCopy(): Promise<RecordCopy> {
    return this.inner.beginCopy();
  }

  close(): Promise<void> {
    return this.inner.close();
  }

  commit(writes: CheckpointWrites): Promise<void> {
    this.commits += 1;
    if (this.commits !== this.commitToDieAt || this.point === "none") return this.inner.commit(writes);
    if (this.point === "apply") Object.assign(this.inner, { applyStagedStateItems: die });
    return this.inner.commit({
      ...writes,
      recordAt: this.dyingAt(writes),
      stateItems: this.dyingStateItems(writes),
    });
  }

  private dyingAt(writes: CheckpointWrites): CheckpointWrites["recordAt"] {
    return (revision) => {
      if (this.point === "record" && revision === this.count) die();
      return writes.recordAt(revision);
    };
  }

  private dyingStateItems({ stateItems: changes }: CheckpointWrites): CheckpointWrites["stateItems"] {
    const { point, count } = this;
    const dying = new Map(changes);
    dying[Symbol.iterator] = function* () {
      let at = 0;
      for (const change of changes) {
        at += 1;
        if (point === "item" && at === count) die();
        yield change;
      }
    } as (typeof changes)[typeof Symbol.iterator];
    return dying;
  }
}
