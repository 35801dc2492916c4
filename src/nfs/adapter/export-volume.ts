import { fileError } from "../file-system.ts";
import { type MountedDevice, mountedDevices } from "../kernel-state.ts";
import { contains } from "./path-locks.ts";
import { textOf } from "./promises-fs.ts";

/** The position of an export's volume among the mounts. */
export interface VolumeMount {
  readonly mountPoint: string;
  readonly key: string;
  /** The keys of the mounts that would hold the export without this volume. */
  readonly covered: readonly string[];
}

/** Keeps the mount of an export's volume while the server's process is replaced. */
export interface VolumeRecord {
  /** The mount that an earlier process has saved. */
  readonly mount: VolumeMount | undefined;
  save(mount: VolumeMount): void;
}

const ROOT_VOLUME: VolumeMount = { mountPoint: "/", key: "/", covered: [] };

/**
 * The volume that holds an exported directory. Once it is unmounted, the export's path leads to the file system underneath,
 * where the returning volume would hide whatever clients have written. Compare the option `mountpoint` in exports(5).
 */
export class ExportVolume {
  private readonly root: string;
  private readonly record: VolumeRecord | undefined;
  private mount: VolumeMount;
  private isLossReported = false;

  /** @throws Error if the volume in `record` is gone */
  constructor(root: string, record: VolumeRecord | undefined) {
    this.root = root;
    this.record = record;
    this.mount = record?.mount ?? ROOT_VOLUME;
    this.requireMounted();
  }

  /**
   * Checks that the export is on its volume, or on a successor, which then becomes the export's volume.
   * @throws an error that clients get as EIO. The first of an outage has no code, so the server also passes it to `onError`
   */
  requireMounted(): void {
    const mounts = mountsEnclosing(this.root);
    const visible = visibleAmong(mounts);
    // An automounter's directory takes no writes, and using it brings the volume back.
    if (visible?.type === "autofs") return;
    const current = visible === undefined ? ROOT_VOLUME : volumeOf(visible, mounts);
    if (canSucceed(current, this.mount)) {
      this.mount = current;
      this.record?.save(current);
      return;
    }
    if (this.isLossReported) throw fileError("EIO");
    this.isLossReported = true;
    throw new Error(
      `the volume at ${this.mount.mountPoint} was unmounted, so ${this.root} is not served; mount the volume again`,
    );
  }

  /** Notes that the export has been found, so that the next loss of its volume is reported again. */
  endOutage(): void {
    this.isLossReported = false;
  }
}

/** A successor was not underneath the known volume. It covers that volume, or is at least as near to the export. */
function canSucceed(current: VolumeMount, known: VolumeMount): boolean {
  if (known.covered.includes(current.key)) return false;
  return current.covered.includes(known.key) || contains(known.mountPoint, current.mountPoint);
}

/** Returns the mounts at and above a path, including hidden mounts. Mounts on `/` do not change where a path leads. */
function mountsEnclosing(path: string): MountedDevice[] {
  return mountedDevices().filter((mount) => {
    const mountPoint = textOf(mount.path);
    return mountPoint !== "/" && contains(mountPoint, path);
  });
}

/** Follows the mounts that enclose a path as the kernel does: of those with one parent, the outermost hides the others. */
function visibleAmong(mounts: readonly MountedDevice[]): MountedDevice | undefined {
  const outerFirst = [...mounts].sort((a, b) => a.path.length - b.path.length);
  const topOf = (mount: MountedDevice): MountedDevice => {
    const child = outerFirst.find(({ parentId }) => parentId === mount.id);
    return child === undefined ? mount : topOf(child);
  };
  const first = outerFirst.find(({ parentId }) => !mounts.some(({ id }) => id === parentId));
  return first && topOf(first);
}

function volumeOf(visible: MountedDevice, mounts: readonly MountedDevice[]): VolumeMount {
  const key = keyOf(visible);
  return {
    mountPoint: textOf(visible.path),
    key,
    covered: mounts.map(keyOf).filter((other) => other !== key),
  };
}

/** Identifies a mount by what it shows and where, because the kernel reuses the ids of mounts. */
function keyOf({ device, subtree, path }: MountedDevice): string {
  return `${device} ${subtree} ${textOf(path)}`;
}
