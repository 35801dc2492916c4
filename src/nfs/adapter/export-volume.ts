import { fileError } from "../file-system.ts";
import { mountedDevices } from "../kernel-state.ts";
import { contains } from "./path-locks.ts";
import { textOf } from "./promises-fs.ts";

/** Keeps the mount point of an export's volume while the server's process is replaced. */
export interface VolumeRecord {
  /** The mount point that an earlier process has saved. */
  readonly mountPoint: string | undefined;
  save(mountPoint: string): void;
}

/**
 * The volume that holds an exported directory. Once it is unmounted, the export's path leads to the file system underneath,
 * where the returning volume would hide whatever clients have written. Compare the option `mountpoint` in exports(5).
 */
export class ExportVolume {
  private readonly root: string;
  private readonly record: VolumeRecord | undefined;
  private mountPoint: string;
  private isLossReported = false;

  /** @throws Error if the volume in `record` is gone */
  constructor(root: string, record: VolumeRecord | undefined) {
    this.root = root;
    this.record = record;
    this.mountPoint = record?.mountPoint ?? "/";
    this.requireMounted();
  }

  /**
   * Checks that a volume is at the known mount point, or nearer to the export. The nearest becomes the export's volume.
   * @throws an error that clients get as EIO. The first of an outage has no code, so the server also passes it to `onError`
   */
  requireMounted(): void {
    const current = mountPointHolding(this.root);
    if (current === this.mountPoint) return;
    if (contains(this.mountPoint, current)) {
      this.mountPoint = current;
      this.record?.save(current);
      return;
    }
    if (this.isLossReported) throw fileError("EIO");
    this.isLossReported = true;
    throw new Error(
      `the volume at ${this.mountPoint} was unmounted, so ${this.root} is not served; mount the volume again`,
    );
  }

  /** Notes that the export has been found, so that the next loss of its volume is reported again. */
  endOutage(): void {
    this.isLossReported = false;
  }
}

function mountPointHolding(path: string): string {
  const mountPoints = mountedDevices().map((mount) => textOf(mount.path));
  const enclosing = mountPoints.filter((mountPoint) => contains(mountPoint, path));
  return enclosing.sort().at(-1) ?? "/";
}
