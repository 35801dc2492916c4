import { constants } from "node:fs";
import { LruCache } from "../../base/lru-cache.ts";
import { type FileInfo, type FileType, fileError } from "../file-system.ts";
import { ignoring } from "../status.ts";
import { BIGINT, namesIn, nativeOf, nsOf, type PromisesFs, type PromisesStats } from "./promises-fs.ts";

/** Where a file was seen. A directory that moves takes all below it along. */
interface Inode {
  readonly id: bigint;
  /** Tells it from an earlier file with its number. */
  readonly birthNs: bigint;
  /** Counts the files that had this number and time of birth before: the clock of files ticks in milliseconds. */
  readonly generation: number;
  /** undefined: it is the root. */
  parent: Inode | undefined;
  name: string;
  /** The other names that were seen of a file with several. */
  links: readonly Place[] | undefined;
  /** What `detours` was when it was last found by a path without links. */
  checkedAt?: number;
  /** Takes the place of what the file system says. */
  owner?: { readonly uid: number; readonly gid: number };
}

type Place = Pick<Inode, "parent" | "name">;

export interface PathFile extends FileInfo {
  readonly inode: Inode;
  readonly path: string;
}

/** So many files are remembered at least, and searched after a restart. */
const INODES_KEPT = 500_000;
/** So many entries of its directory, and below, are searched for a file that somebody else has moved. */
const NEARBY = 1_000;
const REMOVED_KEPT = 10_000;
const LINKS_KEPT = 16;
const HANDLE_BYTES = 28;
const TYPES = new Map<number, FileType>([
  [constants.S_IFREG, "file"],
  [constants.S_IFDIR, "directory"],
  [constants.S_IFLNK, "symlink"],
  [constants.S_IFBLK, "block"],
  [constants.S_IFCHR, "character"],
  [constants.S_IFSOCK, "socket"],
]);

export const ifGone: (error: unknown) => undefined = ignoring("ENOENT", "ENOTDIR", "ELOOP");

/**
 * Finds files by their handles, in a file system that knows only paths. A handle holds the inode number and time of
 * birth of the file, and the number of the root. Where the file was seen is only a hint, which is checked at each use.
 */
export class Inodes {
  private readonly fs: PromisesFs;
  private readonly top: Inode;
  private readonly topPath: string;
  private readonly device: bigint;
  private readonly birthOf: (stats: PromisesStats) => bigint;
  private readonly known = new LruCache<bigint, Inode>(INODES_KEPT);
  private readonly removed = new LruCache<bigint, Inode>(REMOVED_KEPT);
  private searched: Promise<void> | undefined;
  /** Where the system tells no time of birth, Node gives that of the last change. */
  private hasBirthTimes = false;
  /** Counts the links and directories seen at a new place. Each may put a link into a path that is remembered. */
  private detours = 0;

  /**
   * @param stats  of `path`, which is the root
   * @param isOverlay  overlayfs gives a file of a lower layer a new time of birth with its first change
   */
  constructor(fs: PromisesFs, path: string, stats: PromisesStats, isOverlay: boolean) {
    this.birthOf = (of) => (isOverlay ? 0n : nsOf(of, "birth"));
    this.fs = fs;
    this.topPath = path;
    this.device = BigInt(stats.dev);
    this.top = {
      id: this.idOf(stats),
      birthNs: 0n,
      generation: 0,
      parent: undefined,
      name: "",
      links: undefined,
    };
  }

  root(): Promise<PathFile> {
    return this.locate(this.top);
  }

  parent({ inode }: PathFile): Promise<PathFile> {
    return this.locate(inode.parent ?? inode);
  }

  async find(handle: Uint8Array): Promise<PathFile> {
    if (handle.length !== HANDLE_BYTES) throw fileError("EBADHANDLE");
    const view = new DataView(handle.buffer, handle.byteOffset);
    const id = view.getBigUint64(8);
    if (view.getBigUint64(0) !== this.top.id) throw fileError("ESTALE");
    if (this.inodeOf(id) === undefined && !this.removed.get(id)) {
      // It may be a handle from before a restart. One search finds all of these.
      this.searched ??= this.root().then((root) => this.search(root, INODES_KEPT));
      await this.searched.catch((error) => {
        this.searched = undefined;
        throw error;
      });
    }
    const inode = this.inodeOf(id);
    if (inode === undefined || inode.generation > view.getUint32(24)) throw fileError("ESTALE");
    if (this.hasBirthTimes && inode.birthNs !== view.getBigInt64(16)) throw fileError("ESTALE");
    return this.locate(inode);
  }

  async lookup(directory: PathFile, name: string): Promise<PathFile> {
    const path = pathIn(directory, name);
    const stats = await this.fs.lstat(nativeOf(path), BIGINT);
    const id = this.idOf(stats);
    const parent = directory.inode;
    let inode = this.inodeOf(id);
    if (inode === undefined || !this.isSame(inode, stats)) {
      const earlier = this.removed.get(id);
      const generation = earlier !== undefined && this.isSame(earlier, stats) ? earlier.generation + 1 : 0;
      inode = { id, birthNs: this.birthOf(stats), generation, parent, name, links: undefined };
      this.known.set(id, inode);
      if (typeOf(stats) === "symlink") this.detours += 1;
    } else if ((inode.parent !== parent || inode.name !== name) && !isWithin(parent, inode)) {
      const others = placesOf(inode).filter((place) => place.parent !== parent || place.name !== name);
      const links =
        stats.nlink > 1 && typeOf(stats) !== "directory" ? others.slice(0, LINKS_KEPT) : undefined;
      Object.assign(inode, { parent, name, links });
      if (typeOf(stats) !== "file") this.detours += 1;
    }
    return this.fileOf(inode, path, stats);
  }

  /** It is on no device, as memfs. */
  get isInMemory(): boolean {
    return this.device === 0n;
  }

  /** memfs knows no superuser: it would refuse us what we gave away. */
  async giveTo({ inode, path }: PathFile, uid: number, gid: number): Promise<void> {
    if (this.isInMemory) inode.owner = { uid, gid };
    else await this.fs.lchown(nativeOf(path), uid, gid);
  }

  /** A name of the file was removed. */
  unlinked({ inode, type, links }: PathFile): void {
    if (type !== "directory" && links > 1) return;
    this.known.delete(inode.id);
    this.removed.set(inode.id, inode);
  }

  isSame(inode: Inode, stats: PromisesStats): boolean {
    const birthNs = this.birthOf(stats);
    this.hasBirthTimes ||= birthNs !== nsOf(stats, "c");
    return (
      inode.id === this.idOf(stats) &&
      (inode === this.top || !this.hasBirthTimes || inode.birthNs === birthNs)
    );
  }

  private inodeOf(id: bigint): Inode | undefined {
    return id === this.top.id ? this.top : this.known.get(id);
  }

  /** Below the root other file systems may be mounted, whose numbers are the same. */
  private idOf({ dev, ino }: PromisesStats): bigint {
    return BigInt.asUintN(64, BigInt(ino) ^ ((BigInt(dev) ^ this.device) << 40n));
  }

  private async locate(inode: Inode): Promise<PathFile> {
    let file = await this.atItsPlace(inode);
    if (file === undefined && inode.parent !== undefined) {
      await this.search(await this.locate(inode.parent), NEARBY);
      file = await this.atItsPlace(inode);
    }
    if (file === undefined) throw fileError("ESTALE");
    return file;
  }

  private async atItsPlace(inode: Inode): Promise<PathFile | undefined> {
    const { detours } = this;
    for (const place of placesOf(inode)) {
      const { parent } = place;
      if (parent !== undefined && parent.checkedAt !== detours && !(await this.atItsPlace(parent))) continue;
      const path = this.pathOf(place);
      const stats = await this.fs.lstat(nativeOf(path), BIGINT).catch(ifGone);
      if (stats === undefined || !this.isSame(inode, stats)) continue;
      inode.checkedAt = detours;
      return this.fileOf(inode, path, stats);
    }
    return undefined;
  }

  /** Takes note of the first files in and below a directory. */
  private async search(from: PathFile, limit: number): Promise<void> {
    const passing = ignoring("ENOENT", "ENOTDIR", "EACCES", "ENAMETOOLONG");
    const open = [from.inode];
    let left = limit;
    for (const inode of open) {
      const directory = left > 0 ? await this.atItsPlace(inode).catch(passing) : undefined;
      if (directory?.type !== "directory") continue;
      for (const name of ((await namesIn(this.fs, nativeOf(directory.path)).catch(passing)) ?? []).slice(
        0,
        left,
      )) {
        const file = await this.lookup(directory, name).catch(passing);
        if (file?.type === "directory") open.push(file.inode);
        left -= 1;
      }
    }
  }

  private pathOf({ parent, name }: Place): string {
    // Directories are remembered for as long as what is in them.
    if (parent !== undefined) this.known.get(parent.id);
    return parent === undefined ? this.topPath : pathIn({ path: this.pathOf(parent) }, name);
  }

  private fileOf(inode: Inode, path: string, stats: PromisesStats): PathFile {
    const handle = Buffer.allocUnsafe(HANDLE_BYTES);
    handle.writeBigUInt64BE(this.top.id, 0);
    handle.writeBigUInt64BE(inode.id, 8);
    handle.writeBigInt64BE(inode.birthNs, 16);
    handle.writeUInt32BE(inode.generation, 24);
    return {
      handle,
      id: inode.id,
      type: typeOf(stats),
      mode: Number(stats.mode) & 0o7777,
      links: Number(stats.nlink),
      uid: inode.owner?.uid ?? Number(stats.uid),
      gid: inode.owner?.gid ?? Number(stats.gid),
      size: Number(stats.size),
      atimeNs: nsOf(stats, "a"),
      mtimeNs: nsOf(stats, "m"),
      ctimeNs: nsOf(stats, "c"),
      inode,
      path,
    };
  }
}

export function pathIn({ path }: Pick<PathFile, "path">, name: string): string {
  return path === "/" ? path + name : `${path}/${name}`;
}

function typeOf({ mode }: PromisesStats): FileType {
  return TYPES.get(Number(mode) & constants.S_IFMT) ?? "fifo";
}

function placesOf({ parent, name, links = [] }: Inode): Place[] {
  return [{ parent, name }, ...links];
}

/** A directory can be seen within itself where it is bound there. */
function isWithin(inode: Inode | undefined, directory: Inode): boolean {
  return inode !== undefined && (inode === directory || isWithin(inode.parent, directory));
}
