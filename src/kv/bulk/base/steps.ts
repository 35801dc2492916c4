/**
 * This folder has the values that all stages share: steps, findings, errors and budgets. It makes no request to a server.
 * Start reading at `Step`.
 */
import { XdrReader } from "../../../xdr/reader.ts";
import { XdrWriter } from "../../../xdr/writer.ts";
import { KV_ITEM_MAX } from "../../gen/kv.ts";
import { BATCH_BYTES, PLAN_MEMORY_BYTES } from "./policy.ts";
import { ScratchFile } from "./scratch-file.ts";

/** The revision that a key must still have. For a key that must not exist, it is 0. */
export interface RevisionCheck {
  readonly key: Buffer;
  readonly modRevision: number;
}

/** A value that is read from the history when it is written, so that a large plan need not hold it. */
export interface StoredValue {
  readonly key: Buffer;
  readonly revision: number;
  readonly length: number;
}

export interface Write<Value = Buffer> {
  readonly key: Buffer;
  /** The new value, or undefined to delete the key. */
  readonly value: Value | undefined;
}

/** One write with its conditions. For a move, it includes the deletion of the source. */
export interface Step<Value = Buffer> extends Write<Value> {
  /** The revision that the key must still have, or undefined to write it without a check. */
  readonly modRevision: number | undefined;
  /** The key from which the value was taken, if the step depends on it. */
  readonly source?: (RevisionCheck & { readonly isMoved: boolean }) | undefined;
  /** The lease of the new value. Without an id, a new lease is granted that lasts until `endMs` on `processClock`. */
  readonly lease?: { readonly id: string | undefined; readonly endMs: number } | undefined;
  /** Whether the result is still complete if another client's write prevents the step. */
  readonly mayYield?: boolean;
}

export type PlannedStep = Step<Buffer | StoredValue>;

export function writesOf<Value>(step: Step<Value>): Write<Value>[] {
  return step.source?.isMoved ? [step, { key: step.source.key, value: undefined }] : [step];
}

export function checksOf({ key, modRevision, source }: Step): RevisionCheck[] {
  const checks = modRevision === undefined ? [] : [{ key, modRevision }];
  return source === undefined ? checks : [source, ...checks];
}

export function bytesOf({ key, value, source }: PlannedStep): number {
  return key.length + (value?.length ?? 0) + (source?.isMoved ? source.key.length : 0);
}

/** Holds the steps of a plan until it has been checked. A large plan goes to a temporary file, if there can be one. */
export class StepLog implements AsyncDisposable {
  private readonly writer = new XdrWriter();
  private readonly file = new ScratchFile();
  /** The size of each page, in the file and then in memory. A page is decoded as a whole. */
  private readonly pageBytes: number[] = [];
  private pageStart = 0;
  private pagesInFile = 0;
  /** The size of the last page once its stored values have been read. */
  private loadedBytes = 0;
  private hasStoredValues = false;
  private isFileUnusable = false;

  add(step: PlannedStep): void {
    encodeStep(this.writer, step);
    const isStored = step.value !== undefined && !Buffer.isBuffer(step.value);
    this.hasStoredValues ||= isStored;
    if (isStored) this.loadedBytes += step.value!.length;
    if (this.writer.position - this.pageStart >= BATCH_BYTES / 4 || this.loadedBytes >= BATCH_BYTES)
      this.endPage();
  }

  /** Keeps the memory bounded. Call it after every few steps. */
  async spill(): Promise<void> {
    if (this.writer.position < PLAN_MEMORY_BYTES || this.isFileUnusable) return;
    this.endPage();
    try {
      await this.file.append(this.writer.view());
    } catch (error) {
      // The memory can hold keys without their values.
      if (!this.hasStoredValues) throw error;
      this.isFileUnusable = true;
      return;
    }
    this.writer.truncate(0);
    this.pageStart = 0;
    this.pagesInFile = this.pageBytes.length;
  }

  /** Yields the steps in their order, page by page. */
  async *pages(): AsyncGenerator<PlannedStep[], void> {
    this.endPage();
    let position = 0;
    for (const length of this.pageBytes.slice(0, this.pagesInFile)) {
      const page = Buffer.allocUnsafe(length);
      const { bytesRead } = await this.file.read(page, 0, length, position);
      if (bytesRead !== length) throw new Error("the temporary file of a plan was truncated");
      position += length;
      yield decodeSteps(page);
    }
    position = 0;
    for (const length of this.pageBytes.slice(this.pagesInFile)) {
      yield decodeSteps(this.writer.view().subarray(position, position + length));
      position += length;
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.file[Symbol.asyncDispose]();
  }

  private endPage(): void {
    const { position } = this.writer;
    if (position > this.pageStart) this.pageBytes.push(position - this.pageStart);
    this.pageStart = position;
    this.loadedBytes = 0;
  }
}

/** The bits that precede an encoded step. */
const HAS_VALUE = 1;
const HAS_REVISION = 2;
const HAS_SOURCE = 4;
const HAS_LEASE = 8;
const MAY_YIELD = 16;
const IS_STORED = 32;

function encodeStep(
  writer: XdrWriter,
  { key, value, modRevision, source, lease, mayYield }: PlannedStep,
): void {
  writer.uint32(
    (value === undefined ? 0 : Buffer.isBuffer(value) ? HAS_VALUE : IS_STORED) |
      (modRevision === undefined ? 0 : HAS_REVISION) |
      (source === undefined ? 0 : HAS_SOURCE) |
      (lease === undefined ? 0 : HAS_LEASE) |
      (mayYield ? MAY_YIELD : 0),
  );
  writer.varOpaque(key, KV_ITEM_MAX);
  if (Buffer.isBuffer(value)) writer.varOpaque(value, KV_ITEM_MAX);
  else if (value !== undefined) {
    writer.varOpaque(value.key, KV_ITEM_MAX);
    writer.uhyperNumber(value.revision);
    writer.uint32(value.length);
  }
  if (modRevision !== undefined) writer.uhyperNumber(modRevision);
  if (source !== undefined) {
    writer.varOpaque(source.key, KV_ITEM_MAX);
    writer.uhyperNumber(source.modRevision);
    writer.bool(source.isMoved);
  }
  if (lease !== undefined) {
    writer.string(lease.id ?? "", KV_ITEM_MAX);
    writer.double(lease.endMs);
  }
}

function decodeSteps(page: Uint8Array): PlannedStep[] {
  const reader = new XdrReader(page);
  const bytes = (): Buffer => {
    const { buffer, byteOffset, length } = reader.varOpaque(KV_ITEM_MAX);
    return Buffer.from(buffer, byteOffset, length);
  };
  const stored = (): StoredValue => ({
    key: bytes(),
    revision: reader.uhyperNumber(),
    length: reader.uint32(),
  });
  const steps: PlannedStep[] = [];
  while (reader.remaining > 0) {
    const bits = reader.uint32();
    steps.push({
      key: bytes(),
      value: bits & HAS_VALUE ? bytes() : bits & IS_STORED ? stored() : undefined,
      modRevision: bits & HAS_REVISION ? reader.uhyperNumber() : undefined,
      source:
        bits & HAS_SOURCE
          ? { key: bytes(), modRevision: reader.uhyperNumber(), isMoved: reader.bool() }
          : undefined,
      lease:
        bits & HAS_LEASE
          ? { id: reader.string(KV_ITEM_MAX) || undefined, endMs: reader.double() }
          : undefined,
      mayYield: (bits & MAY_YIELD) !== 0,
    });
  }
  return steps;
}
