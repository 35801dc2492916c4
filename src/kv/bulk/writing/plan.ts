/**
 * This folder holds a plan, and turns it into transactions. Start reading at `Plan`, and then `StepWriter`.
 */
import type { KvEntry } from "../../client/keys/entries.ts";
import { KV_ITEM_MAX, KV_OPS_MAX } from "../../gen/kv.ts";
import { expiryOf } from "../../protocol/model/expiry.ts";
import { Findings } from "../base/findings.ts";
import { CONCURRENT_BATCHES } from "../base/policy.ts";
import {
  bytesOf,
  type PlannedStep,
  type Step,
  StepLog,
  type StoredValue,
  type Write,
  writesOf,
} from "../base/steps.ts";
import { mapAhead } from "../base/streams.ts";
import { type MarkEdit, MarkPlan, type MarkRules } from "../marks/mark-plan.ts";
import { writesOfEdits } from "../marks/mark-writer.ts";
import type { StoreReader } from "../reading/store-reader.ts";
import { KeptKeys } from "./kept-keys.ts";

/** The numbers of keys that a change writes and deletes. */
export class WriteCounts {
  written = 0;
  deleted = 0;

  get total(): number {
    return this.written + this.deleted;
  }

  add({ value, source }: PlannedStep): void {
    if (value !== undefined) this.written += 1;
    if (value === undefined || source?.isMoved) this.deleted += 1;
  }
}

/** Everything that a change would do. It is complete before the first write, so that it can be checked as a whole. */
export class Plan implements AsyncDisposable {
  /** The revision at which the change started. A key that was written later belongs to another client. */
  readonly revision: number;
  readonly steps: StepLog = new StepLog();
  readonly findings: Findings = new Findings();
  readonly counts: WriteCounts = new WriteCounts();
  readonly kept: KeptKeys;
  readonly marks: MarkPlan;
  unchanged = 0;
  private readonly reader: StoreReader;
  private bytes = 0;
  private markWrites = 0;
  private markBytes = 0;

  constructor(reader: StoreReader, revision: number, rules: MarkRules) {
    this.reader = reader;
    this.revision = revision;
    this.kept = new KeptKeys(revision);
    this.marks = new MarkPlan(reader, revision, rules);
  }

  /** The number of writes in the transactions, including those of marks. */
  get writes(): number {
    return this.counts.total + this.markWrites;
  }

  /** Whether the plan is within the protocol's limits for a transaction. A server can have lower limits. */
  get fitsOneTransaction(): boolean {
    return this.writes <= KV_OPS_MAX && this.bytes + this.markBytes <= KV_ITEM_MAX;
  }

  add(step: PlannedStep): void {
    for (const { key, value } of writesOf(step))
      this.marks.record(key, value === undefined ? "deleted" : "written");
    this.steps.add(step);
    this.counts.add(step);
    this.bytes += bytesOf(step);
  }

  /** Returns the value of an entry for a step. Only a small plan holds the values that the history has too. */
  valueOf({ key, value, size }: KvEntry, revision: number): Buffer | StoredValue {
    return value.length === size && this.bytes <= KV_ITEM_MAX ? value : { key, revision, length: size };
  }

  /** Records that a key is already in the wanted state. The plan does not depend on a key that can expire. */
  keep(current: KvEntry | undefined): void {
    this.unchanged += 1;
    if (current !== undefined) this.marks.record(current.key, "kept");
    if (current !== undefined && expiryOf(current) === "permanent") this.kept.add(current);
  }

  /** Returns whether a key may be overwritten. If it belongs to a lock or to another client, records that instead. */
  mayOverwrite(current: KvEntry | undefined): boolean {
    if (current?.isLock) this.findings.add("wouldOverwriteLock", current.key);
    else if (current !== undefined && current.modRevision > this.revision)
      this.findings.add("changed", current.key);
    else return true;
    return false;
  }

  /** The last stage. Call it after the last key. */
  async addMarks(): Promise<void> {
    const { marks } = this;
    for await (const { entry, isConflict } of marks.finish(this.writes > 0)) {
      if (isConflict) this.findings.add("changed", entry.key);
      if (isConflict || !this.mayOverwrite(entry)) continue;
      this.unchanged -= 1;
      this.add({ key: entry.key, value: entry.value, modRevision: entry.modRevision });
      await this.steps.spill();
    }
    const mightFit = this.fitsOneTransaction;
    this.countMarks();
    if (mightFit && !this.fitsOneTransaction) await this.detachIdleMarks();
  }

  /** Makes a small plan's transaction smaller, by the marks that change no type yet. Returns false if it has none. */
  async detachIdleMarks(): Promise<boolean> {
    const { markWrites } = this;
    for await (const steps of this.pages()) for (const step of steps) await this.marks.detachIdleEdits(step);
    this.countMarks();
    return this.markWrites < markWrites;
  }

  /** Returns the writes to keys of marks that the steps cause, together with some further edits. */
  writesOfMarks(further: readonly MarkEdit[] = []): Write[] {
    const { stored, ofKeys, ofMaps } = this.marks;
    return writesOfEdits(stored, [...ofKeys.values(), ...ofMaps.values(), further].flat()).writes;
  }

  private countMarks(): void {
    const writes = this.writesOfMarks();
    this.markWrites = writes.length;
    this.markBytes = writes.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0);
  }

  /** Yields the steps with their values, page by page. */
  pages(): AsyncGenerator<Step[], void> {
    return mapAhead(this.steps.pages(), CONCURRENT_BATCHES, async (steps) => {
      const stored = steps.flatMap(({ value }) =>
        value === undefined || Buffer.isBuffer(value) ? [] : value,
      );
      const values = (await this.reader.valuesOf(stored)).values();
      return steps.map(({ value, ...step }) => ({
        ...step,
        value: value === undefined || Buffer.isBuffer(value) ? value : values.next().value,
      }));
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.steps[Symbol.asyncDispose]();
  }
}
