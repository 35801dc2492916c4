import { CheckpointError } from "../../src/kv/native/store/format/errors.ts";
import type {
  CheckpointContent,
  CheckpointWrites,
  RecordCopy,
  RecordStore,
  StagedRecord,
} from "../../src/kv/native/store/format/record-store.ts";
import { LEAP_MIN } from "../../src/kv/record-format/leap.ts";

interface Durable {
  records: Map<number, Uint8Array>;
  readonly stateItems: Map<string, Uint8Array>;
  meta: Uint8Array | undefined;
}

/**
 * A `RecordStore` in memory that behaves like one on a disk: a checkpoint takes time, and a crash before its end
 * loses it as a whole.
 */
export class MemoryRecordStore implements RecordStore {
  readonly path = "memory";
  /** Called when a write has taken effect, and nobody has heard of it yet: a moment to crash. */
  onWritten: () => void = () => {};
  /** Called after a commit of cleaning or purging, with the records that it has removed. */
  onRemoved: (items: readonly Uint8Array[]) => void = () => {};
  /** The free space of the volume. A write of more bytes of records fails. */
  freeBytes: () => number = () => Number.POSITIVE_INFINITY;
  private readonly durable: Durable = { records: new Map(), stateItems: new Map(), meta: undefined };
  private readonly later: (callback: () => void) => void;
  /** Grows with each crash, so that commits that were under way are known. */
  private life = 0;
  private nextError: Error | undefined;
  private removed = 0;
  /** The last revision that ever had a record. */
  private highest = 0;

  /** @param later  calls back when a checkpoint would be on disk; the simulator passes its clock. Default: a microtask later. */
  constructor(later: (callback: () => void) => void = queueMicrotask) {
    this.later = later;
  }

  meta(): Uint8Array | undefined {
    return this.durable.meta;
  }

  record(revision: number): Uint8Array | undefined {
    return this.durable.records.get(revision)?.slice();
  }

  view(revision: number): Uint8Array | undefined {
    return this.durable.records.get(revision);
  }

  scan(
    firstRevision: number,
    lastRevision: number,
    visit: (revision: number, bytes: Uint8Array) => boolean,
  ): void {
    const last = Math.min(lastRevision, this.highest);
    for (let revision = firstRevision; revision <= last; revision++) {
      const bytes = this.durable.records.get(revision);
      if (bytes !== undefined && !visit(revision, bytes)) return;
      // The revisions that a restore skips are too many to count through.
      if (bytes === undefined && last >= LEAP_MIN)
        revision = Math.min(...[...this.durable.records.keys()].filter((next) => next > revision)) - 1;
    }
  }

  stateItems(): ReadonlyMap<string, Uint8Array> {
    return new Map(Array.from(this.durable.stateItems, ([id, item]) => [id, new Uint8Array(item)]));
  }

  /** The state items themselves, without a copy, so that a test can damage them. */
  get storedStateItems(): Uint8Array[] {
    return [...this.durable.stateItems.values()];
  }

  async checkpoint(): Promise<CheckpointContent | undefined> {
    const { meta, stateItems } = this.durable;
    if (meta === undefined) return undefined;
    return { meta, stateItems: [...stateItems.values()].map((item) => item.slice()) };
  }

  commit(writes: CheckpointWrites): Promise<void> {
    const { firstRevision, lastRevision } = writes;
    let bytes = 0;
    for (let revision = firstRevision; revision <= lastRevision; revision++)
      bytes += writes.recordAt(revision).length;
    return this.whenDurable(() => this.apply(writes), bytes);
  }

  stage(records: readonly StagedRecord[]): Promise<void> {
    const bytes = records.reduce((sum, { item }) => sum + item.length, 0);
    return this.whenDurable(() => {
      for (const { revision, item } of records) this.set(revision, item);
    }, bytes);
  }

  unstage(revision: number): Promise<void> {
    return this.whenDurable(() => {
      for (const one of [...this.durable.records.keys()])
        if (one > revision) this.durable.records.delete(one);
    });
  }

  readonly reusableBytes = 0;

  /** Much was removed since the last copy. */
  get isLoose(): boolean {
    return this.removed * 4 > this.durable.records.size;
  }

  async beginCopy(): Promise<RecordCopy> {
    const copied = new Map<number, Uint8Array>();
    return {
      add: (records) =>
        this.whenDurable(() => {
          for (const { revision, item } of records) copied.set(revision, item.slice());
        }),
      replace: () =>
        this.whenDurable(() => {
          this.durable.records = copied;
          this.removed = 0;
        }),
      drop: async () => {},
    };
  }

  async close(): Promise<void> {}

  /**
   * Returns the store as one process sees it. Promise callbacks of a simulated process can still run after its crash,
   * so a write that it starts then never takes effect and never completes.
   */
  mount(): RecordStore {
    const store = this;
    const { life } = this;
    const whileAlive = (write: () => Promise<void>): Promise<void> =>
      life === this.life ? write() : new Promise(() => {});
    return {
      path: this.path,
      reusableBytes: this.reusableBytes,
      get isLoose() {
        return store.isLoose;
      },
      meta: () => this.meta(),
      record: (revision) => this.record(revision),
      view: (revision) => this.view(revision),
      scan: (first, last, visit) => this.scan(first, last, visit),
      stateItems: () => this.stateItems(),
      checkpoint: () => this.checkpoint(),
      commit: (writes) => whileAlive(() => this.commit(writes)),
      stage: (records) => whileAlive(() => this.stage(records)),
      unstage: (revision) => whileAlive(() => this.unstage(revision)),
      beginCopy: async () => {
        const copy = await this.beginCopy();
        return {
          add: (records) => whileAlive(() => copy.add(records)),
          replace: () => whileAlive(() => copy.replace()),
          drop: () => copy.drop(),
        };
      },
      close: () => this.close(),
    };
  }

  /** The process ends here; what opens this store next finds the last checkpoint that was complete. */
  crash(): void {
    this.life += 1;
  }

  /** The next write fails with `error`. */
  failNextCommit(error: Error): void {
    this.nextError = error;
  }

  /** The last checkpoint is that of a store with so many records. */
  get recordCount(): number {
    return this.durable.records.size;
  }

  get recordBytes(): number {
    return [...this.durable.records.values()].reduce((sum, { length }) => sum + length, 0);
  }

  /** Damages what is stored, for tests of those who read it. */
  overwriteRecord(revision: number, bytes: Uint8Array | undefined): void {
    if (bytes === undefined) this.durable.records.delete(revision);
    else this.set(revision, bytes);
  }

  private set(revision: number, item: Uint8Array): void {
    this.durable.records.set(revision, item.slice());
    this.highest = Math.max(this.highest, revision);
  }

  private whenDurable(write: () => void, recordBytes: number = 0): Promise<void> {
    const life = this.life;
    return new Promise((resolve, reject) => {
      this.later(() => {
        // The process that waited for it is gone.
        if (life !== this.life) return;
        const error = this.nextError;
        this.nextError = undefined;
        if (error !== undefined) return reject(error);
        if (recordBytes > this.freeBytes())
          return reject(new CheckpointError("ENOSPC", "no space left on device"));
        write();
        this.onWritten();
        if (life === this.life) resolve();
      });
    });
  }

  private apply(writes: CheckpointWrites): void {
    const { records, stateItems } = this.durable;
    for (let revision = writes.firstRevision; revision <= writes.lastRevision; revision++) {
      this.set(revision, writes.recordAt(revision));
    }
    const items = writes.removed?.flatMap((revision) => records.get(revision) ?? []);
    for (const revision of writes.removed ?? []) if (records.delete(revision)) this.removed += 1;
    for (const [id, state] of writes.stateItems) {
      if (state === null) stateItems.delete(id);
      else stateItems.set(id, state.slice());
    }
    this.durable.meta = writes.meta;
    if (items !== undefined) this.onRemoved(items);
  }
}
