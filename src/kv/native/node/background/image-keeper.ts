import { logFor } from "../../../../base/debug-log.ts";
import type { Clock, Disk, DiskFile } from "../../../platform/ports.ts";
import { sleep } from "../../../platform/sleep.ts";
import type { HashKey } from "../../../record-format/key-hash.ts";
import { IMAGE_CHANGES_SHARE, IMAGE_RETRY_MS } from "../../policy.ts";
import { type KeyImage, readKeyImage } from "../../store/index/key-image.ts";
import type { MvccStore } from "../../store/mvcc-store.ts";
import type { StateMemory } from "../state-memory.ts";

const debug = logFor("kv:images");

const FILE = "store.keys";
/** The temporary file name of a saved key index, until it is complete and a checkpoint covers its contents. */
const UNFINISHED = "store.keys.new";
export const IMAGE_FILES: readonly string[] = [FILE, UNFINISHED];

/** The pause between two steps of saving the key index, which leaves most of the time to other work. */
const SAVE_STEP_PAUSE_MS = 5;
/** The key index is saved to disk only if this much space would remain free. */
const SPARE_BYTES = 1 << 30;

export interface ImageKeeperParts {
  /** The data directory. */
  readonly disk: Disk;
  readonly freeBytes: () => Promise<number>;
  readonly store: Pick<
    MvccStore,
    | "revision"
    | "savedRevision"
    | "imageRevision"
    | "indexBytes"
    | "keysEver"
    | "oldestRevision"
    | "reclaimer"
    | "writeImage"
  >;
  readonly memory: Pick<StateMemory, "isFull">;
  readonly clock: Clock;
  /** The minimum number of changes between images. */
  readonly changesMin: number;
}

/**
 * Periodically writes an image of the key index, so that start-up need not read millions of records. The
 * image is optional, so failures here do not disturb the server or its operator.
 */
export class ImageKeeper {
  private readonly parts: ImageKeeperParts;
  private lastRevision: number;
  private durableRevision: number;
  private hasPolled = false;
  private work: Promise<void> | null = null;
  private isStopped = false;
  /** The revision that must be checkpointed before the new image gets its final name, or 0 if no image is waiting. */
  private waitsFor = 0;
  private notBeforeMs = 0;

  constructor(parts: ImageKeeperParts) {
    this.parts = parts;
    this.lastRevision = parts.store.imageRevision;
    this.durableRevision = parts.store.imageRevision;
  }

  /** The revision of the image that a restart would load, or infinity if there is no image. */
  get savedRevision(): number {
    return this.durableRevision === 0 ? Number.POSITIVE_INFINITY : this.durableRevision;
  }

  /** Starts writing, finishing or removing an image, if one of these is due. */
  poll(): void {
    if (this.work !== null || this.isStopped) return;
    const { clock, store } = this.parts;
    if (!this.hasPolled) {
      this.hasPolled = true;
      // Remove any saved key index that start-up could not use, because it might later be mistaken for a valid one.
      if (store.imageRevision === 0) this.run(() => this.drop());
    } else if (this.waitsFor !== 0) {
      if (this.hasCheckpoint) this.run(() => this.finish());
    } else if (this.isDue && clock.nowMs() >= this.notBeforeMs) this.run(() => this.write());
  }

  /** Call after the last checkpoint. Abandons an image that is being written. */
  async stop(): Promise<void> {
    this.isStopped = true;
    await this.work;
    if (this.hasCheckpoint) this.run(() => this.finish());
    await this.work;
  }

  /** Whether a checkpoint now covers all changes in the newly saved key index. */
  private get hasCheckpoint(): boolean {
    return this.waitsFor !== 0 && this.parts.store.savedRevision >= this.waitsFor;
  }

  private get isDue(): boolean {
    const { store, memory } = this.parts;
    // Tombstones are purged only up to the image's revision. With full memory no further changes would trigger a new
    // image, so write it now.
    if (store.oldestRevision > this.savedRevision && store.reclaimer.hasDeleted && memory.isFull) return true;
    return store.revision - this.lastRevision >= this.intervalChanges;
  }

  /** The number of changes from the start of one image until the next is due. */
  private get intervalChanges(): number {
    const { store, changesMin } = this.parts;
    return Math.max(changesMin, IMAGE_CHANGES_SHARE * store.keysEver);
  }

  private run(work: () => Promise<void>): void {
    this.work = work()
      .catch(async (error: Error) => {
        debug("no image of the index: %s", error.message);
        this.waitsFor = 0;
        this.notBeforeMs = this.parts.clock.nowMs() + IMAGE_RETRY_MS;
        // Remove the outdated saved key index, which would prevent deleted keys from being purged.
        if (!this.isStopped) await this.drop().catch(() => {});
      })
      .finally(() => {
        this.work = null;
      });
  }

  private async write(): Promise<void> {
    const { disk, freeBytes, store } = this.parts;
    if ((await freeBytes()) < SPARE_BYTES + 2 * store.indexBytes) throw new Error("not enough disk space");
    const { revision } = store;
    await removeIfThere(disk, UNFINISHED);
    const file = await disk.create(UNFINISHED);
    try {
      this.waitsFor = await store.writeImage(file, (copiedKeys) => this.pause(revision, copiedKeys));
    } catch (error) {
      await file.close();
      await removeIfThere(disk, UNFINISHED);
      throw error;
    }
    await file.close();
    this.lastRevision = revision;
  }

  private async drop(): Promise<void> {
    const { disk } = this.parts;
    await removeIfThere(disk, FILE);
    await disk.syncDirectory();
    this.durableRevision = 0;
  }

  private async finish(): Promise<void> {
    const { disk } = this.parts;
    await disk.rename(UNFINISHED, FILE);
    await disk.syncDirectory();
    debug("an image of the index as of revision %d", this.lastRevision);
    this.waitsFor = 0;
    this.durableRevision = this.lastRevision;
  }

  /**
   * Pauses only while the image is on course to be complete when the next is due. Otherwise, a bulk load would leave it
   * far behind, and a restart would replay half of the store. Other work still runs while each piece is written.
   */
  private async pause(startRevision: number, copiedKeys: number): Promise<void> {
    if (this.isStopped) throw new Error("the server is stopping");
    const { store, clock } = this.parts;
    const dueKeys = (store.keysEver * (store.revision - startRevision)) / this.intervalChanges;
    if (copiedKeys >= dueKeys) await sleep(clock, SAVE_STEP_PAUSE_MS);
  }
}

/** The image in a data directory; undefined if there is no usable one. */
export async function openImage(disk: Disk, hashKey?: HashKey): Promise<KeyImage | undefined> {
  const names = await disk.list();
  if (names.includes(UNFINISHED)) await disk.remove(UNFINISHED);
  if (!names.includes(FILE)) return undefined;
  try {
    const file: DiskFile = await disk.open(FILE);
    return await readKeyImage(file, hashKey).finally(() => file.close());
  } catch (error) {
    debug("the image of the index cannot be read: %s", (error as Error).message);
    return undefined;
  }
}

async function removeIfThere(disk: Disk, name: string): Promise<void> {
  if ((await disk.list()).includes(name)) await disk.remove(name);
}
