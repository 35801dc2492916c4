/**
 * Maps NFS file handles to the paths of an exported file system.
 *
 * Tested in `test/nfs/identity.test.ts` and `test/nfs/server.test.ts`.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { LruCache } from "../../base/lru-cache.ts";
import { fileError } from "../file-system.ts";
import { mountsStartingWith } from "../kernel-state.ts";
import { ReadWriteLock } from "../read-write-lock.ts";
import { ignoring } from "../status.ts";
import type { ExportVolume } from "./export-volume.ts";
import { type Identities, stampOf } from "./identities.ts";
import { hasHardLinks, type Inode, modeOf, type PathFile, parentOf, pathIn } from "./inode.ts";
import { decodeHandle, INODES_KEPT, type InodeTable } from "./inode-table.ts";
import { KNOWN_FILE } from "./link-proof-fs.ts";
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
import { deviceNumbersOf, nsOf, typeOf } from "./stats.ts";

interface SearchResult {
  readonly isComplete: boolean;
  /** The first error during the search. If there is one, a file that the search did not find may still exist. */
  readonly failure: unknown;
}

/**
 * How many directory entries to search for a file that is no longer at its known path. The limit is low, because the
 * file was probably deleted.
 */
const QUICK_SEARCH_ENTRIES = 1_000;
const MISSING_KEPT = 10_000;
/** The value of an inode's `seenAt` after a search of the export has failed to find the file. */
const LOST = -1;
/**
 * How long to wait until file timestamps are sure to advance. Their clock has ticks of up to 10 ms, and can be one tick
 * behind.
 */
export const CLOCK_TICK_MS = 20;

const ifUnreachable = ignoring("ENOENT", "ENOTDIR", "ELOOP", "EACCES", "ENAMETOOLONG");

/**
 * Finds files by their handles, in a file system that knows only paths. A remembered path is only a hint,
 * and is verified on each use. If it is out of date, the export is searched.
 */
export class Inodes {
  private readonly fs: PromisesFs;
  private readonly identities: Identities;
  private readonly locks: PathLocks;
  private readonly table: InodeTable;
  /** Undefined unless the export is a directory of this machine. */
  private readonly volume: ExportVolume | undefined;
  /** The keys of files that a search of the whole export did not find. It is reset when the export's mounts change. */
  private missing = new LruCache<bigint, true>(MISSING_KEPT);
  private mounts = "";
  private readonly searchLock = new ReadWriteLock();
  private searchesStarted = 0;
  /** The number of the last full search that reached the end of the export. */
  private lastCompleteSearch = 0;

  constructor(
    fs: PromisesFs,
    identities: Identities,
    locks: PathLocks,
    table: InodeTable,
    volume: ExportVolume | undefined,
  ) {
    this.fs = fs;
    this.identities = identities;
    this.locks = locks;
    this.table = table;
    this.volume = volume;
  }

  /**
   * Returns the directory that is at the export's path now. A build or a deployment may have replaced it.
   * @throws `ENOENT` if there is no directory, or if the path now leads through a symbolic link
   * @throws Error if the directory's volume has been unmounted
   */
  async root(): Promise<PathFile> {
    const root = (await this.atKnownPlace(this.table.top)) ?? (await this.replacedRoot());
    this.volume?.endOutage();
    return root;
  }

  private async replacedRoot(): Promise<PathFile> {
    const { version } = this.locks;
    const place = this.table.top.places[0]!;
    const stats = await this.fs.lstat(nativeOf(place.name), BIGINT).catch(ifGone);
    this.volume?.requireMounted();
    if (stats === undefined || typeOf(stats) !== "directory") throw fileError("ENOENT");
    if (textOf(await this.fs.realpath(place.name)) !== place.name) throw fileError("ENOENT");
    if (this.identities.idOf(stats) !== this.table.top.id) {
      this.table.replaceRoot(stats);
      this.forgetSearches();
    }
    return this.fileOf(this.table.top, place.name, stats, version);
  }

  async parent({ inode }: PathFile): Promise<PathFile> {
    const parent = parentOf(inode) ?? inode;
    if (parentOf(parent) === undefined) return this.root();
    return (await this.atKnownPlace(parent)) ?? this.relocate(parent);
  }

  async find(handle: Uint8Array): Promise<PathFile> {
    const fields = decodeHandle(handle);
    const { rootKey, key } = fields;
    if (key === rootKey && fields.stamp === 0n) return await this.findRoot(key, handle);
    if (rootKey !== this.table.top.key) throw fileError("ESTALE");
    const inode = this.table.inodeOf(key) ?? (await this.recall(key));
    if (inode === undefined || !this.table.matches(inode, fields)) throw fileError("ESTALE");
    return (await this.atKnownPlace(inode)) ?? (await this.relocate(inode));
  }

  /** A former root's handle stands for the current root, so that existing mounts keep working. */
  private async findRoot(key: bigint, handle: Uint8Array): Promise<PathFile> {
    if (!this.table.wasEverRoot(key)) throw fileError("ESTALE");
    const root = await this.root().catch(ifGone);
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
    let inode = this.table.recognise(stats, place);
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
      inode = this.table.recognise(stats, place);
    }
    if (inode === undefined) {
      inode = this.table.remember(stats, place);
      this.missing.delete(inode.key);
    }
    return this.fileOf(inode, path, stats, version);
  }

  /**
   * Checks whether an in-memory file has the inode number of a known file at another path. Volumes in memory have no
   * device numbers, so the files of combined volumes could get the same handle.
   */
  private mayShareNumber(stats: PromisesStats, path: string): boolean {
    if (!isMemoryFile(stats) || hasHardLinks(stats)) return false;
    const known = this.table.inodeOf(this.identities.idOf(stats));
    return known !== undefined && this.table.pathOf(known.places[0]!) !== path;
  }

  private async requireUniqueNumber(stats: PromisesStats, path: string): Promise<void> {
    const known = this.table.inodeOf(this.identities.idOf(stats))!;
    const other = await this.atKnownPlace(known).catch(ifUnreachable);
    if (other !== undefined && other.path !== path && !known.hasHardLinks)
      throw new Error(`${path} and ${other.path} have the same inode number; export each volume separately`);
  }

  /** Searches for a file that was last seen before a restart, or that was evicted from the cache. */
  private async recall(key: bigint): Promise<Inode | undefined> {
    if (this.table.removedInodeOf(key) !== undefined) return undefined;
    await this.checkMounts();
    const isRuledOut = (): boolean => this.lastCompleteSearch > 0 && !this.table.mayBeEvicted(key);
    const isSettled = (): boolean =>
      isRuledOut() || this.table.inodeOf(key) !== undefined || this.missing.get(key) !== undefined;
    if (!isSettled()) await this.locks.run("search", [], () => this.searchExport(isSettled));
    const inode = this.table.inodeOf(key);
    if (inode === undefined) this.missing.set(key, true);
    return inode;
  }

  /** Discards earlier search results if the mounts within the export have changed, because that can reveal files. */
  private async checkMounts(): Promise<void> {
    const mounts = mountsStartingWith(this.table.top.places[0]!.name).join("\n");
    if (mounts === this.mounts) return;
    await this.searchLock.exclusive(async () => {
      if (mounts === this.mounts) return;
      this.mounts = mounts;
      this.table.refreshMounts();
      this.forgetSearches();
    });
  }

  private forgetSearches(): void {
    this.missing = new LruCache(MISSING_KEPT);
    this.lastCompleteSearch = 0;
  }

  /** Finds a file that was not at its known place. If the server is just renaming it, this waits for the new path. */
  private async relocate(inode: Inode): Promise<PathFile> {
    const file = await this.locks.run("search", [], () => this.locateOrSearch(inode));
    if (file === undefined) throw fileError("ESTALE");
    return file;
  }

  private async locateOrSearch(inode: Inode): Promise<PathFile | undefined> {
    let file = await this.atKnownPlace(inode);
    const parent = parentOf(inode);
    const isGone = (): boolean =>
      inode.seenAt < this.lastCompleteSearch || this.table.removedInodeOf(inode.key) === inode;
    if (file !== undefined || parent === undefined || isGone()) return file;
    let failure: unknown;
    for (const start of new Set([parent, this.table.top])) {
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

  /** Tries a file's remembered paths. This needs no lock, because it verifies the file's identity. */
  private async atKnownPlace(inode: Inode): Promise<PathFile | undefined> {
    const { version } = this.locks;
    for (const place of inode.places) {
      const { parent } = place;
      if (parent !== undefined && !this.isTrustedRoot(parent) && !(await this.isInExport(parent))) continue;
      const path = this.table.pathOf(place);
      const ignore = place === inode.places.at(-1) ? ifGone : ifUnreachable;
      try {
        const stats = await this.fs.lstat(nativeOf(path), KNOWN_FILE);
        if (this.table.isSame(inode, stats, true)) return this.fileOf(inode, path, stats, version);
      } catch (error) {
        ignore(error);
      }
    }
    return undefined;
  }

  /** The root needs no check of its own, once the file system is known to record birth times. */
  private isTrustedRoot(directory: Inode): boolean {
    return directory === this.table.top && this.identities.hasBirthTimes;
  }

  /** Checks that no part of a directory's remembered path has been replaced with a symbolic link. */
  private async isInExport(directory: Inode): Promise<boolean> {
    // Check all ancestors with one realpath call if the file system is known to record birth times. Otherwise, stat
    // each ancestor, which may also reveal that birth times are recorded.
    if (this.identities.hasBirthTimes) {
      const path = this.table.pathOf(directory.places[0]!);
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
      if ((await this.atKnownPlace(this.table.top)) === undefined) throw fileError("ESTALE");
      this.searchesStarted += 1;
      const { isComplete, failure } = await this.search(
        this.table.top,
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

  private fileOf(inode: Inode, path: string, stats: PromisesStats, pathVersion: number): PathFile {
    inode.seenAt = this.searchesStarted;
    inode.hasHardLinks = hasHardLinks(stats);
    const handle = this.table.handleOf(inode);
    return {
      handle,
      id: this.table.fileIdOf(inode),
      type: inode.type,
      mode: modeOf(inode, stats),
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
