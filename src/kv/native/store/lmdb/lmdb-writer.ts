import { setImmediate } from "node:timers/promises";
import { shortageOf } from "../../../../base/shortage.ts";
import { TaskChain } from "../../../../base/task-chain.ts";
import { CheckpointError } from "../format/errors.ts";
import { type LmdbEnvironment, lastCommitOf, openEnvironment, sizesOf } from "./lmdb-environment.ts";
import type { LmdbLibrary } from "./lmdb-library.ts";
import { explainWriteFailure } from "./write-failure.ts";

const ANY_KEY = Buffer.from([0]);

export type OnTransaction = (committed: Promise<unknown>) => void;

interface LmdbWriterOptions {
  readonly lmdb: LmdbLibrary;
  readonly path: string;
  readonly file: () => LmdbEnvironment;
  readonly freeBytes: () => Promise<number>;
  readonly requireHeld: () => void;
  readonly onTransaction: OnTransaction;
}

/** Runs write transactions one at a time, and keeps the file usable when they run out of space. */
export class LmdbWriter {
  private readonly options: LmdbWriterOptions;
  private readonly queue = new TaskChain();

  constructor(options: LmdbWriterOptions) {
    this.options = options;
  }

  transaction(write: () => void): Promise<void> {
    return this.queue.run(() => this.run(write));
  }

  /** Resolves when all queued transactions have ended. */
  idle(): Promise<void> {
    return this.queue.idle();
  }

  private async run(write: () => void): Promise<void> {
    const { path, freeBytes, requireHeld, onTransaction } = this.options;
    requireHeld();
    const file = this.options.file();
    const lastCommit = lastCommitOf(file);
    pinReads(file);
    try {
      const committed = file.root.batch(write);
      onTransaction(committed);
      await committed;
    } catch (error) {
      const failure = await explainWriteFailure(error, path, freeBytes).catch(() => error);
      // Wait for a new turn of the event loop. Reopening the file takes only microtasks, so no reader can then find it
      // closed.
      await setImmediate();
      unpinReads(file);
      if (shortageOf(failure) !== undefined && !isUsable(file)) await this.reopen(file, lastCommit);
      throw failure;
    }
    unpinReads(file);
  }

  /** Recovers from a failed write of the meta page, which needs new blocks on a copy-on-write file system. */
  private async reopen(file: LmdbEnvironment, lastCommit: number): Promise<void> {
    const { lmdb, path } = this.options;
    try {
      await file.root.close();
      Object.assign(file, openEnvironment(lmdb, path));
    } catch (error) {
      throw new CheckpointError("EIO", `${path}: it could not be reopened after a failed write`, error);
    }
    if (lastCommitOf(file) !== lastCommit)
      throw new CheckpointError("EIO", `${path}: a failed write could not be rolled back`);
  }
}

/**
 * Keeps a read transaction open during a write. If LMDB's thread fails to write the meta page, no transaction can
 * start from that moment on, but an open transaction still works.
 */
function pinReads(file: LmdbEnvironment): void {
  const sizes = sizesOf(file);
  // Read any key, because the lmdb package starts its read transaction only at the first read.
  file.meta.getBinary(ANY_KEY);
  file.pinned = { transaction: file.root.useReadTransaction(), sizes };
}

/** Lets reads see the latest commit. */
function unpinReads(file: LmdbEnvironment): void {
  file.pinned.transaction?.done();
  file.pinned = {};
  file.root.resetReadTxn();
}

/** Whether a new transaction can start. If not, the file must be reopened. */
function isUsable(file: LmdbEnvironment): boolean {
  try {
    file.meta.getBinary(ANY_KEY);
    return true;
  } catch {
    return false;
  }
}
