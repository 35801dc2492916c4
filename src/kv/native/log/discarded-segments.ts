import { shortageOf } from "../../../base/shortage.ts";
import { TaskChain } from "../../../base/task-chain.ts";
import type { Disk, DiskFile } from "../../platform/ports.ts";
import { KEPT_SEGMENT_POLLS, KEPT_SEGMENTS_MAX } from "../policy.ts";

/**
 * The files of discarded segments, until they are deleted or reused. While the log grows quickly, reusing a file as the
 * next segment saves filling a new one with zeros.
 *
 * A file keeps its name meanwhile, so recovery takes it for an old part of the log. The files go one at a time, oldest
 * first. Otherwise a crash could leave a hole in the log.
 */
export class DiscardedSegments {
  private readonly disk: Disk;
  private readonly onFailure: (error: unknown) => void;
  private readonly names: string[] = [];
  /** The number of polls for which files are still kept, unless one is reused. */
  private pollsLeft = 0;
  private readonly steps = new TaskChain();

  /** @param onFailure  called if a sync fails, which is final even if its cause is a lack of space */
  constructor(disk: Disk, onFailure: (error: unknown) => void) {
    this.disk = disk;
    this.onFailure = onFailure;
  }

  get isEmpty(): boolean {
    return this.names.length === 0;
  }

  /** Whether there are files that will not be reused. */
  get hasSurplus(): boolean {
    return this.names.length > (this.pollsLeft > 0 ? KEPT_SEGMENTS_MAX : 0);
  }

  add(name: string): void {
    if (this.isEmpty) this.pollsLeft = KEPT_SEGMENT_POLLS;
    this.names.push(name);
  }

  poll(): void {
    if (this.pollsLeft > 0) this.pollsLeft -= 1;
  }

  /** Makes all files surplus. */
  giveUp(): void {
    this.pollsLeft = 0;
  }

  /** Resolves with false if a full copy-on-write file system refuses to delete a file. */
  deleteSurplus(): Promise<boolean> {
    return this.steps.run(async () => {
      try {
        while (this.hasSurplus) await this.deleteOldest();
        return true;
      } catch (error) {
        if (shortageOf(error) === undefined) throw error;
        return false;
      }
    });
  }

  /** Durably renames the oldest file that has `sizeBytes`, and returns it. Older files of other sizes are deleted. */
  reuseAs(name: string, sizeBytes: number): Promise<DiskFile | undefined> {
    return this.steps.run(async () => {
      while (!this.isEmpty) {
        const file = await this.renameOldest(name, sizeBytes);
        if (file !== undefined) return file;
        await this.deleteOldest();
      }
      return undefined;
    });
  }

  private async renameOldest(name: string, sizeBytes: number): Promise<DiskFile | undefined> {
    await using undo = new AsyncDisposableStack();
    const file = undo.adopt(await this.disk.open(this.names[0]!), (opened) => opened.close());
    if ((await file.size()) !== sizeBytes) return undefined;
    await this.disk.rename(this.names[0]!, name);
    if (this.pollsLeft > 0) this.pollsLeft = KEPT_SEGMENT_POLLS;
    await this.forgetOldest();
    undo.move();
    return file;
  }

  private async deleteOldest(): Promise<void> {
    await this.disk.remove(this.names[0]!);
    await this.forgetOldest();
  }

  private async forgetOldest(): Promise<void> {
    this.names.shift();
    try {
      await this.disk.syncDirectory();
    } catch (error) {
      this.onFailure(error);
      throw error;
    }
  }
}
