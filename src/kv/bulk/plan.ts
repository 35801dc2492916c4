import type { KvEntry } from "../client/keys/entries.ts";
import { KV_ITEM_MAX, KV_OPS_MAX } from "../gen/kv.ts";
import { expiryOf } from "../protocol/model/expiry.ts";
import { Findings } from "./findings.ts";
import { KeptKeys } from "./kept-keys.ts";
import { bytesOf, type Step, StepLog } from "./steps.ts";

/** The numbers of keys that a change writes and deletes. */
export class WriteCounts {
  written = 0;
  deleted = 0;

  add({ value, source }: Step): void {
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
  /** The keys outside the range `Change.unchanged` that must still have these revisions. */
  readonly conditions: { readonly key: Buffer; readonly modRevision: number }[] = [];
  unchanged = 0;
  private bytes = 0;

  constructor(revision: number) {
    this.revision = revision;
    this.kept = new KeptKeys(revision);
  }

  get writes(): number {
    return this.counts.written + this.counts.deleted;
  }

  /** Whether the plan is within the protocol's limits for a transaction. A server can have lower limits. */
  get fitsOneTransaction(): boolean {
    return this.writes <= KV_OPS_MAX && this.bytes <= KV_ITEM_MAX;
  }

  add(step: Step): void {
    this.steps.add(step);
    this.counts.add(step);
    this.bytes += bytesOf(step);
  }

  /** Records that a key is already in the wanted state. The plan does not depend on a key that can expire. */
  keep(current: KvEntry | undefined): void {
    this.unchanged += 1;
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

  [Symbol.asyncDispose](): Promise<void> {
    return this.steps[Symbol.asyncDispose]();
  }
}
