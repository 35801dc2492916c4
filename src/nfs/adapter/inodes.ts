import { setTimeout as sleep } from "node:timers/promises";
import { LruCache } from "../../base/lru-cache.ts";
import { type FileInfo, fileError } from "../file-system.ts";
import { mountsStartingWith } from "../kernel-state.ts";
import { ReadWriteLock } from "../read-write-lock.ts";
import { ignoring } from "../status.ts";
import { type IdentifiedFile, type Identities, stampOf } from "./identities.ts";
import { hasHardLinks, type Inode, isWithin, type Owner, type Place, parentOf } from "./inode.ts";
import { KeyFilter } from "./key-filter.ts";
import { isMemoryFile } from "./memfs.ts";
import type { PathLocks } from "./path-locks.ts";
import {
  BIGINT,
  ifGone,
  namesIn,
  nativeOf,
  type PromisesFs,
  type PromisesStats,
  textOf,
} from "./promises-fs.ts";
import type { RepeatedMounts } from "./repeated-mounts.ts";
import { deviceNumbersOf, nsOf, typeOf } from "./stats.ts";

interface SearchResult {
  readonly isComplete: boolean;
  /** The first error during the search. If there is one, a file that the search did not find may still exist. */
  readonly failure: unknown;
}

export interface PathFile extends FileInfo, IdentifiedFile {
  readonly inode: Inode;
  readonly isInMemory: boolean;
  /** The value of `PathLocks.version` before `path` was resolved. */
  readonly pathVersion: number;
}

/** At least this many of the most recently used files are remembered. */
const INODES_KEPT = 500_000;
/**
 * How many directory entries to search for a file that is no longer at its known path. The limit is low, because the
 * file was probably deleted.
 */
const QUICK_SEARCH_ENTRIES = 1_000;
const REMOVED_KEPT = 10_000;
const PLACES_KEPT = 16;
const HANDLE_BYTES = 28;
/** The buffer in which handles are encoded. A DataView writes bigints much faster than a Buffer does. */
const NEW_HANDLE = new DataView(new ArrayBuffer(HANDLE_BYTES));
const NEW_HANDLE_BYTES = new Uint8Array(NEW_HANDLE.buffer);
/** The value of an inode's `seenAt` after a search of the export has failed to find the file. */
const LOST = -1;
/**
 * How long to wait until file timestamps are sure to advance. Their clock has ticks of up to 10 ms, and can be one tick
 * behind.
 */
export const CLOCK_TICK_MS = 20;

const ifUnreachable = ignoring("ENOENT", "ENOTDIR", "ELOOP", "EACCES", "ENAMETOOLONG");

/**
 * Finds files by their handles, in a file system that knows only paths. A handle contains the root's inode number,
 * and the file's inode number, stamp and generation. A remembered path is only a hint, and is verified on each use.
 */
export class Inodes {
  private readonly fs: PromisesFs;
  private readonly identities: Identities;
  private readonly locks: PathLocks;
  private top: Inode;
  /** The ids of the directories that were the root until another process replaced them. */
  private readonly formerRoots = new LruCache<bigint, true>(REMOVED_KEPT);
  private readonly volume: bigint;
  private readonly repeatedMounts: RepeatedMounts | undefined;
  /** A Bloom filter of all files that were ever in the `known` cache. */
  private readonly everKnown = new KeyFilter();
  private readonly known = new LruCache<bigint, Inode>(INODES_KEPT);
  /** The files whose owner is recorded only in memory. They are never evicted, because the owner would be lost. */
  private readonly owned = new Map<bigint, Inode>();
  /** The files that the server has removed. */
  private readonly removed = new LruCache<bigint, Inode>(REMOVED_KEPT);
  /** The keys of files that a search of the whole export did not find. It is reset when the export's mounts change. */
  private missing = new LruCache<bigint, true>(REMOVED_KEPT);
  private mounts = "";
  private readonly searchLock = new ReadWriteLock();
  /** The number of files in the `known` cache, plus those that the cache has evicted. */
  private fileCount = 0;
  private searchesStarted = 0;
  /** The number of the last full search that reached the end of the export. */
  private lastCompleteSearch = 0;

  /** @param volume  distinguishes the handles of file systems whose files could have the same identities */
  constructor(
    fs: PromisesFs,
    identities: Identities,
    locks: PathLocks,
    root: { path: string; stats: PromisesStats },
    volume: bigint,
    repeatedMounts: RepeatedMounts | undefined,
  ) {
    this.fs = fs;
    this.identities = identities;
    this.locks = locks;
    this.volume = volume;
    this.repeatedMounts = repeatedMounts;
    this.top = this.newInode(root.stats, { parent: undefined, name: root.path });
  }

  /**
   * Returns the directory that is at the export's path now. A build or a deployment may have replaced it.
   * @throws `ENOENT` if there is no directory, or if the path now leads through a symbolic link
   */
  async root(): Promise<PathFile> {
    const known = await this.atKnownPlace(this.top);
    if (known !== undefined) return known;
    const { version } = this.locks;
    const place = this.top.places[0]!;
    const stats = await this.fs.lstat(nativeOf(place.name), BIGINT).catch(ifGone);
    if (stats === undefined || typeOf(stats) !== "directory") throw fileError("ENOENT");
    if (textOf(await this.fs.realpath(place.name)) !== place.name) throw fileError("ENOENT");
    if (this.identities.idOf(stats) !== this.top.id) {
      this.formerRoots.set(this.top.key, true);
      this.top = this.newInode(stats, place);
      this.forgetSearches();
    }
    return this.fileOf(this.top, place.name, stats, version);
  }

  parent({ inode }: PathFile): Promise<PathFile> {
    const parent = parentOf(inode) ?? inode;
    return parentOf(parent) === undefined ? this.root() : this.locate(parent);
  }

  async find(handle: Uint8Array): Promise<PathFile> {
    if (handle.length !== HANDLE_BYTES) throw fileError("EBADHANDLE");
    const view = new DataView(handle.buffer, handle.byteOffset);
    const rootKey = view.getBigUint64(0);
    const key = view.getBigUint64(8);
    if (key === rootKey && view.getBigInt64(16) === 0n) return await this.findRoot(key, handle);
    if (rootKey !== this.top.key) throw fileError("ESTALE");
    const inode = this.inodeOf(key) ?? (await this.recall(key)) ?? this.inRepeatedMount(key);
    if (inode === undefined) throw fileError("ESTALE");
    if (this.handleStampOf(inode) !== view.getBigInt64(16) || inode.generation > view.getUint32(24))
      throw fileError("ESTALE");
    return await this.locate(inode);
  }

  /** A former root's handle stands for the current root, so that existing mounts keep working. */
  private async findRoot(key: bigint, handle: Uint8Array): Promise<PathFile> {
    const isKnown = key === this.top.key || this.formerRoots.get(key) !== undefined;
    if (!isKnown) throw fileError("ESTALE");
    const root = (await this.atKnownPlace(this.top)) ?? (await this.root().catch(ifGone));
    if (root === undefined) throw fileError("ESTALE");
    // Report the former inode number, because Linux treats a file whose number changes as stale.
    return root.id === key ? root : { ...root, id: key, handle };
  }

  /**
   * Looks up a name, whose path the caller must have locked.
   * @param isOwn  whether the server has just created the file
   */
  async lookup(directory: PathFile, name: string, isOwn: boolean = false): Promise<PathFile> {
    const { version } = this.locks;
    const path = pathIn(directory, name);
    const place = { parent: directory.inode, name };
    let stats = await this.fs.lstat(nativeOf(path), BIGINT);
    if (this.mayShareNumber(stats, path)) await this.requireUniqueNumber(stats, path);
    let inode = this.recognise(stats, place);
    if (
      inode === undefined &&
      !isOwn &&
      Math.abs(Date.now() - Number(stampOf(stats)) / 1e6) < CLOCK_TICK_MS
    ) {
      // The file is brand new, so wait for the file system's clock to tick. Until then, another process could replace
      // it with a file that has the same inode number and timestamp, and so the same handle.
      await sleep(CLOCK_TICK_MS);
      stats = await this.fs.lstat(nativeOf(path), BIGINT);
      if (this.mayShareNumber(stats, path)) await this.requireUniqueNumber(stats, path);
      inode = this.recognise(stats, place);
    }
    return this.fileOf(inode ?? this.remember(stats, place), path, stats, version);
  }

  /** Records an owner that the file system cannot store. Undefined restores the file system's owner. */
  setOwner({ inode }: PathFile, owner: Owner | undefined): void {
    inode.owner = owner;
    if (owner === undefined) this.owned.delete(inode.key);
    else this.owned.set(inode.key, inode);
  }

  /** Records that the server has removed a name of the file. */
  unlinked({ inode, type, links, path }: PathFile): void {
    if (type !== "directory" && links > 1) {
      const others = inode.places.filter((place) => this.pathOf(place) !== path);
      if (others.length > 0) inode.places = others;
      return;
    }
    this.forget(inode.key);
    this.removed.set(inode.key, inode);
  }

  /**
   * Checks whether an in-memory file has the inode number of a known file at another path. Volumes in memory have no
   * device numbers, so the files of combined volumes could get the same handle.
   */
  private mayShareNumber(stats: PromisesStats, path: string): boolean {
    if (!isMemoryFile(stats) || hasHardLinks(stats)) return false;
    const known = this.inodeOf(this.identities.idOf(stats));
    return known !== undefined && this.pathOf(known.places[0]!) !== path;
  }

  private async requireUniqueNumber(stats: PromisesStats, path: string): Promise<void> {
    const known = this.inodeOf(this.identities.idOf(stats))!;
    const other = await this.atKnownPlace(known).catch(ifUnreachable);
    if (other !== undefined && other.path !== path && !known.hasHardLinks)
      throw new Error(`${path} and ${other.path} have the same inode number; export each volume separately`);
  }

  private inodeOf(key: bigint): Inode | undefined {
    return key === this.top.key ? this.top : (this.known.get(key) ?? this.owned.get(key));
  }

  private keyOf(stats: PromisesStats, place: Place): bigint {
    return this.identities.idOf(stats) ^ this.mountTagOf(place);
  }

  /**
   * Returns a number for the second mount of a file system (such as a bind mount) that contains `place`, or 0 if there
   * is none. Two mounts of a file need separate handles, because their options and submounts can differ.
   */
  private mountTagOf(place: Place): bigint {
    const mountPoints = this.repeatedMounts?.mountPoints();
    if (!mountPoints?.size || place.parent === undefined) return 0n;
    if (!mountPoints.has(this.pathOf(place))) return this.mountTagOf(place.parent.places[0]!);
    return this.repeatedMounts!.tagOf(place.parent.key, place.name);
  }

  /**
   * Finds a file by its untagged id in any repeated mount, such as a bind mount. Handles from version 0.3.0 have no
   * mount tag, even if the file is visible only in a repeated mount.
   */
  private inRepeatedMount(id: bigint): Inode | undefined {
    const tags = [...(this.repeatedMounts?.tags ?? [])];
    return tags.map((tag) => this.inodeOf(id ^ tag)).find((inode) => inode !== undefined);
  }

  /** Returns the known file that `stats` describe, and records that it is at `place`. */
  private recognise(stats: PromisesStats, place: Place): Inode | undefined {
    const isElsewhere = ({ parent, name }: Place): boolean => parent !== place.parent || name !== place.name;
    let inode = this.inodeOf(this.keyOf(stats, place));
    if (inode?.places.every(isElsewhere)) {
      // Reread the mount table, because a file that seems to have moved may instead be visible through a new bind
      // mount.
      this.repeatedMounts?.refresh();
      inode = this.inodeOf(this.keyOf(stats, place));
    }
    if (inode === undefined) return undefined;
    const others = inode.places.filter(isElsewhere);
    if (!this.isSame(inode, stats, others.length < inode.places.length)) return undefined;
    if (!isWithin(place.parent, inode))
      inode.places = hasHardLinks(stats) ? [place, ...others].slice(0, PLACES_KEPT) : [place];
    return inode;
  }

  private isSame(inode: Inode, stats: PromisesStats, hasSameName: boolean): boolean {
    if (inode === this.top) inode.stampNs = stampOf(stats);
    return this.identities.confirm(inode, stats, hasSameName);
  }

  private newInode(stats: PromisesStats, place: Place): Inode {
    const key = this.keyOf(stats, place);
    const stampNs = stampOf(stats);
    const earlier = this.known.get(key) ?? this.removed.get(key);
    const generation = earlier?.firstStampNs === stampNs ? earlier.generation + 1 : 0;
    return {
      id: this.identities.idOf(stats),
      key,
      type: typeOf(stats),
      firstStampNs: stampNs,
      stampNs,
      pins: 0,
      generation,
      places: [place],
      hasHardLinks: false,
      seenAt: 0,
    };
  }

  /** Returns the timestamp for a file's handle. It is 0 for the root, so that a new process can take over a mount. */
  private handleStampOf(inode: Inode): bigint {
    return inode === this.top ? 0n : inode.firstStampNs + this.volume;
  }

  private remember(stats: PromisesStats, place: Place): Inode {
    const inode = this.newInode(stats, place);
    this.forget(inode.key);
    this.removed.delete(inode.key);
    this.missing.delete(inode.key);
    this.known.set(inode.key, inode);
    this.everKnown.add(inode.key);
    this.fileCount += 1;
    return inode;
  }

  private forget(key: bigint): void {
    if (this.known.get(key) !== undefined) this.fileCount -= 1;
    this.known.delete(key);
    this.owned.delete(key);
  }

  /** Searches for a file that was last seen before a restart, or that was evicted from the cache. */
  private async recall(key: bigint): Promise<Inode | undefined> {
    if (this.removed.get(key) !== undefined) return undefined;
    await this.checkMounts();
    const mayBeEvicted = (): boolean => this.fileCount >= INODES_KEPT && this.everKnown.mayHave(key);
    const isRuledOut = (): boolean => this.lastCompleteSearch > 0 && !mayBeEvicted();
    const isSettled = (): boolean =>
      isRuledOut() || this.inodeOf(key) !== undefined || this.missing.get(key) !== undefined;
    if (!isSettled()) await this.locks.run("search", [], () => this.searchExport(isSettled));
    const inode = this.inodeOf(key);
    if (inode === undefined) this.missing.set(key, true);
    return inode;
  }

  /** Discards earlier search results if the mounts within the export have changed, because that can reveal files. */
  private async checkMounts(): Promise<void> {
    const mounts = mountsStartingWith(this.top.places[0]!.name).join("\n");
    if (mounts === this.mounts) return;
    await this.searchLock.exclusive(async () => {
      if (mounts === this.mounts) return;
      this.mounts = mounts;
      this.repeatedMounts?.refresh();
      this.forgetSearches();
    });
  }

  private forgetSearches(): void {
    this.missing = new LruCache(REMOVED_KEPT);
    this.lastCompleteSearch = 0;
  }

  private async locate(inode: Inode): Promise<PathFile> {
    // The first attempt needs no lock, because it verifies the file's identity. If the server is just renaming the file,
    // the second attempt waits for the new path.
    const file =
      (await this.atKnownPlace(inode)) ??
      (await this.locks.run("search", [], () => this.locateOrSearch(inode)));
    if (file === undefined) throw fileError("ESTALE");
    return file;
  }

  private async locateOrSearch(inode: Inode): Promise<PathFile | undefined> {
    let file = await this.atKnownPlace(inode);
    const parent = parentOf(inode);
    const isGone = (): boolean =>
      inode.seenAt < this.lastCompleteSearch || this.removed.get(inode.key) === inode;
    if (file !== undefined || parent === undefined || isGone()) return file;
    let failure: unknown;
    for (const start of new Set([parent, this.top])) {
      if ((await this.locateOrSearch(start)) === undefined) continue;
      const result = await this.search(start, (count) => count >= QUICK_SEARCH_ENTRIES);
      failure ??= result.failure;
      file = await this.atKnownPlace(inode);
      if (file !== undefined) return file;
    }
    if (inode.hasHardLinks) {
      const { searchesStarted } = this;
      await this.searchExport(() => isGone() || inode.seenAt > searchesStarted);
      file = await this.atKnownPlace(inode);
    }
    if (file === undefined && failure !== undefined) throw failure;
    if (file === undefined) inode.seenAt = LOST;
    return file;
  }

  private async atKnownPlace(inode: Inode): Promise<PathFile | undefined> {
    const { version } = this.locks;
    for (const place of inode.places) {
      const { parent } = place;
      if (parent !== undefined && !this.isTrustedRoot(parent) && !(await this.isInExport(parent))) continue;
      const path = this.pathOf(place);
      const isLast = place === inode.places.at(-1);
      const stats = await this.fs.lstat(nativeOf(path), BIGINT).catch(isLast ? ifGone : ifUnreachable);
      if (stats !== undefined && this.isSame(inode, stats, true))
        return this.fileOf(inode, path, stats, version);
    }
    return undefined;
  }

  /** The root needs no check of its own, once the file system is known to record birth times. */
  private isTrustedRoot(directory: Inode): boolean {
    return directory === this.top && this.identities.hasBirthTimes;
  }

  /** Checks that no part of a directory's remembered path has been replaced with a symbolic link. */
  private async isInExport(directory: Inode): Promise<boolean> {
    // Check all ancestors with one realpath call if the file system is known to record birth times. Otherwise, stat
    // each ancestor, which may also reveal that birth times are recorded.
    if (this.identities.hasBirthTimes) {
      const path = this.pathOf(directory.places[0]!);
      if ((await this.fs.realpath(path).catch(ifUnreachable)) === path) return true;
    }
    return (await this.atKnownPlace(directory)) !== undefined;
  }

  /**
   * Searches the whole export for a file; only one such search runs at a time. Even after `isSettled` returns true, it
   * continues until the cache is full, because clients are likely to send other unknown handles.
   */
  private async searchExport(isSettled: () => boolean): Promise<void> {
    if (isSettled()) return;
    await this.searchLock.exclusive(async () => {
      if (isSettled()) return;
      if ((await this.atKnownPlace(this.top)) === undefined) throw fileError("ESTALE");
      this.searchesStarted += 1;
      const { isComplete, failure } = await this.search(
        this.top,
        (count) => count >= INODES_KEPT && isSettled(),
      );
      if (isComplete) this.lastCompleteSearch = this.searchesStarted;
      if (failure !== undefined && !isSettled()) throw failure;
    });
  }

  /** Records the places of the files in and below a directory, breadth first. It continues after an error. */
  private async search(start: Inode, shouldStop: (count: number) => boolean): Promise<SearchResult> {
    const directories = new Set([start]);
    let count = 0;
    let failure: unknown;
    const attempt = <Result>(step: Promise<Result>): Promise<Result | undefined> =>
      step.catch(ifUnreachable).catch((error) => {
        failure ??= error;
        return undefined;
      });
    for (const inode of directories) {
      const directory = await attempt(this.atKnownPlace(inode));
      if (directory === undefined) continue;
      const names = await attempt(namesIn(this.fs, nativeOf(directory.path)));
      for (const name of names ?? []) {
        if (shouldStop(count++)) return { isComplete: false, failure };
        const file = await attempt(this.lookup(directory, name));
        if (file?.type === "directory") directories.add(file.inode);
      }
    }
    return { isComplete: failure === undefined, failure };
  }

  private pathOf({ parent, name }: Place): string {
    if (parent === undefined) return name;
    // Mark the parent directory as recently used, so that it stays in the cache for as long as its files are used.
    this.known.get(parent.key);
    return pathIn({ path: this.pathOf(parent.places[0]!) }, name);
  }

  private handleOf(inode: Inode): Uint8Array {
    NEW_HANDLE.setBigUint64(0, this.top.key);
    NEW_HANDLE.setBigUint64(8, inode.key);
    NEW_HANDLE.setBigInt64(16, this.handleStampOf(inode));
    NEW_HANDLE.setUint32(24, inode.generation);
    const handle = Buffer.allocUnsafe(HANDLE_BYTES);
    handle.set(NEW_HANDLE_BYTES);
    return handle;
  }

  private fileOf(inode: Inode, path: string, stats: PromisesStats, pathVersion: number): PathFile {
    inode.seenAt = this.searchesStarted;
    inode.hasHardLinks = hasHardLinks(stats);
    const handle = this.handleOf(inode);
    return {
      handle,
      id: inode.id,
      type: inode.type,
      mode: Number(stats.mode) & 0o7777,
      links: Number(stats.nlink),
      uid: inode.owner?.uid ?? Number(stats.uid),
      gid: inode.owner?.gid ?? Number(stats.gid),
      size: Number(stats.size),
      allocatedBytes: stats.blocks === undefined ? undefined : Number(stats.blocks) * 512,
      deviceNumbers: deviceNumbersOf(stats),
      atimeNs: nsOf(stats, "a"),
      mtimeNs: nsOf(stats, "m"),
      ctimeNs: nsOf(stats, "c"),
      inode,
      path,
      pathVersion,
      isInMemory: isMemoryFile(stats),
      hasFixedStamp: this.identities.hasFixedStamp(stats),
    };
  }
}

export function pathIn({ path }: Pick<PathFile, "path">, name: string): string {
  return path === "/" ? path + name : `${path}/${name}`;
}
