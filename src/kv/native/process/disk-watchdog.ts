import type { OnEvent } from "../../events/events.ts";
import type { Clock, Disk, DiskFile } from "../../platform/ports.ts";
import { DISK_CHECK_MS, HUNG_AFTER_MS } from "../policy.ts";

interface PendingOperation {
  /**
   * How long the operation has been pending. It advances only at each check, so that a pause of the whole process is
   * not blamed on the disk.
   */
  ageMs: number;
}

/** Detects disk operations that do not complete. Latency histograms cannot, because they count only finished ones. */
export class DiskWatchdog {
  private readonly clock: Pick<Clock, "after">;
  private readonly onEvent: OnEvent;
  /** The disk operations in progress, oldest first. */
  private readonly pending = new Set<PendingOperation>();
  private hung = false;
  private cancelCheck: (() => void) | undefined;

  constructor(clock: Pick<Clock, "after">, onEvent: OnEvent) {
    this.clock = clock;
    this.onEvent = onEvent;
  }

  get isHung(): boolean {
    return this.hung;
  }

  /** The age of the oldest pending operation; 0 if there is none. */
  get pendingMs(): number {
    const [oldest] = this.pending;
    return oldest?.ageMs ?? 0;
  }

  /** Tracks an operation until it settles, and returns the same promise. */
  readonly watch = <Result>(operation: Promise<Result>): Promise<Result> => {
    const entry: PendingOperation = { ageMs: 0 };
    const finish = (): boolean => this.pending.delete(entry);
    this.pending.add(entry);
    operation.then(finish, finish);
    this.scheduleCheck();
    return operation;
  };

  /** Wraps a directory so that every operation that changes it is tracked. */
  watchDisk(disk: Disk): Disk {
    return {
      path: disk.path,
      list: () => disk.list(),
      open: async (name) => this.watchFile(await disk.open(name)),
      openDurable: async (name) => this.watchFile(await disk.openDurable(name)),
      create: async (name) => this.watchFile(await this.watch(disk.create(name))),
      rename: (from, to) => this.watch(disk.rename(from, to)),
      remove: (name) => this.watch(disk.remove(name)),
      syncDirectory: () => this.watch(disk.syncDirectory()),
    };
  }

  stop(): void {
    this.cancelCheck?.();
  }

  private watchFile(file: DiskFile): DiskFile {
    return {
      size: () => file.size(),
      read: (position, lengthBytes, buffer) => file.read(position, lengthBytes, buffer),
      write: (position, bytes) => this.watch(file.write(position, bytes)),
      truncate: (sizeBytes) => this.watch(file.truncate(sizeBytes)),
      sync: () => this.watch(file.sync()),
      close: () => file.close(),
    };
  }

  private scheduleCheck(): void {
    this.cancelCheck ??= this.clock.after(DISK_CHECK_MS, () => this.check());
  }

  private check(): void {
    this.cancelCheck = undefined;
    for (const operation of this.pending) operation.ageMs += DISK_CHECK_MS;
    if (this.pending.size > 0) this.scheduleCheck();
    const isHung = this.pendingMs >= HUNG_AFTER_MS;
    if (isHung === this.hung) return;
    this.hung = isHung;
    this.onEvent(isHung ? { kind: "diskHung", pendingMs: HUNG_AFTER_MS } : { kind: "diskRecovered" });
  }
}
