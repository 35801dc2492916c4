import type {
  DiskTurn,
  RecordLoader,
  SpanToLoad,
} from "../../../src/kv/native/store/format/record-loader.ts";
import type { RecordStore } from "../../../src/kv/native/store/format/record-store.ts";

export interface ColdStoreOptions {
  /** The longest time that loading takes. */
  readonly loadMs: number;
  /** The chance that a read makes the store cold, and that a load makes it warm. With 0, it is always cold. */
  readonly switchChance: number;
}

interface PageCacheParts extends ColdStoreOptions {
  readonly random: () => number;
  readonly after: (delayMs: number, callback: () => void) => void;
}

/** Delays the loading of records, and notes each read of a record that has not been loaded. */
export class SimulatedPageCache implements RecordLoader {
  readonly concurrency = 8;
  readonly isClosed = false;
  isCold = true;
  /** The records whose reads would have blocked the event loop. */
  readonly faults: Set<number> = new Set();
  /** The number of loads, and the number of records in them. */
  loads = 0;
  loadedRecords = 0;
  /** The time that each record adds to a load. */
  recordMs = 0;
  /** Loads do not end before this promise resolves. */
  gate: Promise<void> | undefined;
  private readonly records: RecordStore;
  private readonly parts: PageCacheParts;
  private readonly cached = new Set<number>();

  constructor(records: RecordStore, parts: PageCacheParts) {
    this.records = records;
    this.parts = parts;
  }

  /** Returns the store, with this cache in front of it. */
  mount(): RecordStore {
    const { records } = this;
    const reads: Partial<RecordStore> = {
      loader: this,
      record: (revision) => records.record(this.noteRead(revision)),
      view: (revision) => records.view(this.noteRead(revision)),
      scan: (first, last, visit) =>
        records.scan(first, last, (revision, bytes) => visit(this.noteRead(revision), bytes)),
    };
    return Object.setPrototypeOf(reads, records);
  }

  /** Empties the cache, and resets the counters. */
  evict(): void {
    this.cached.clear();
    this.faults.clear();
    this.loads = 0;
    this.loadedRecords = 0;
  }

  async loadRecords(revisions: readonly number[], turn: DiskTurn): Promise<void> {
    const { loadMs, switchChance, random, after } = this.parts;
    this.loads += 1;
    this.loadedRecords += revisions.length;
    await turn(async () => {
      await this.gate;
      await new Promise<void>((resolve) =>
        after(loadMs * random() ** 2 + this.recordMs * revisions.length, resolve),
      );
    });
    for (const revision of revisions) this.cached.add(revision);
    if (random() < switchChance) this.isCold = false;
  }

  async loadSpan({ first, last, limitRecords, limitBytes }: SpanToLoad, turn: DiskTurn): Promise<number> {
    const revisions: number[] = [];
    let bytes = 0;
    let through = last;
    this.records.scan(first, last, (revision, item) => {
      bytes += item.length;
      if (revisions.push(revision) >= limitRecords || bytes >= limitBytes) through = revision;
      return revision < through;
    });
    await this.loadRecords(revisions, turn);
    return through;
  }

  async loadForRemoval(revisions: readonly number[], limitBytes: number, turn: DiskTurn): Promise<number> {
    let count = 0;
    for (let bytes = 0; count < revisions.length && bytes < limitBytes; count++)
      bytes += this.records.view(revisions[count]!)?.length ?? 0;
    // As on a real disk, scattered records can end the batch earlier.
    count = Math.max(1, Math.ceil(count * this.parts.random()));
    await this.loadRecords(revisions.slice(0, count), turn);
    return count;
  }

  loadStateItems(turn: DiskTurn): Promise<void> {
    return this.loadRecords([], turn);
  }

  private noteRead(revision: number): number {
    if (!this.cached.has(revision)) this.faults.add(revision);
    if (!this.isCold) this.isCold = this.parts.random() < this.parts.switchChance;
    return revision;
  }
}
