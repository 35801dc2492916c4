import { LruCache } from "../../base/lru-cache.ts";
import { fileError } from "../file-system.ts";
import { type Identities, stampOf } from "./identities.ts";
import {
  hasHardLinks,
  type Inode,
  isWithin,
  type Owner,
  type PathFile,
  type Place,
  pathIn,
} from "./inode.ts";
import { KeyFilter } from "./key-filter.ts";
import type { PromisesStats } from "./promises-fs.ts";
import type { RepeatedMounts } from "./repeated-mounts.ts";
import { typeOf } from "./stats.ts";

/** At least this many of the most recently used files are remembered. */
export const INODES_KEPT = 500_000;
const REMOVED_KEPT = 10_000;
const PLACES_KEPT = 16;
const HANDLE_BYTES = 28;
/** The buffer in which handles are encoded and decoded. A DataView converts bigints much faster than a Buffer does. */
const SCRATCH = new DataView(new ArrayBuffer(HANDLE_BYTES));
const SCRATCH_BYTES = new Uint8Array(SCRATCH.buffer);

/** The contents of a file handle. */
export interface HandleFields {
  readonly rootKey: bigint;
  readonly key: bigint;
  readonly stamp: bigint;
  readonly generation: number;
}

/** @throws `EBADHANDLE` */
export function decodeHandle(handle: Uint8Array): HandleFields {
  if (handle.length !== HANDLE_BYTES) throw fileError("EBADHANDLE");
  SCRATCH_BYTES.set(handle);
  return {
    rootKey: SCRATCH.getBigUint64(0),
    key: SCRATCH.getBigUint64(8),
    stamp: SCRATCH.getBigInt64(16),
    generation: SCRATCH.getUint32(24),
  };
}

/** Remembers the files that the server has seen, with their names, and assigns their handles. It never accesses a file. */
export class InodeTable {
  private readonly identities: Identities;
  /** The root of the export. */
  top: Inode;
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
  /** The number of files in the `known` cache, plus those that the cache has evicted. */
  private fileCount = 0;

  /** @param volume  distinguishes the handles of file systems whose files could have the same identities */
  constructor(
    identities: Identities,
    root: { path: string; stats: PromisesStats },
    volume: bigint,
    repeatedMounts: RepeatedMounts | undefined,
  ) {
    this.identities = identities;
    this.volume = volume;
    this.repeatedMounts = repeatedMounts;
    this.top = this.newInode(root.stats, { parent: undefined, name: root.path });
  }

  /** Records that another directory is now at the export's path. */
  replaceRoot(stats: PromisesStats): void {
    this.formerRoots.set(this.top.key, true);
    this.top = this.newInode(stats, this.top.places[0]!);
  }

  wasEverRoot(key: bigint): boolean {
    return key === this.top.key || this.formerRoots.get(key) !== undefined;
  }

  /**
   * Returns the inode number that clients see. Existing mounts keep a former root's number, so a file that reuses it needs
   * another. Programs such as find(1) would take it for a loop.
   */
  fileIdOf(inode: Inode): bigint {
    const isTaken = inode !== this.top && this.formerRoots.get(inode.id) !== undefined;
    return isTaken ? inode.id ^ (1n << 63n) : inode.id;
  }

  refreshMounts(): void {
    this.repeatedMounts?.refresh();
  }

  /** Checks that a handle belongs to this file, and not to an earlier file with the same inode number. */
  matches(inode: Inode, { stamp, generation }: HandleFields): boolean {
    return this.handleStampOf(inode) === stamp && inode.generation <= generation;
  }

  mayBeEvicted(key: bigint): boolean {
    return this.fileCount >= INODES_KEPT && this.everKnown.mayHave(key);
  }

  removedInodeOf(key: bigint): Inode | undefined {
    return this.removed.get(key);
  }

  inodeOf(key: bigint): Inode | undefined {
    return key === this.top.key ? this.top : (this.known.get(key) ?? this.owned.get(key));
  }

  /** Returns the known file that `stats` describe, and records that it is at `place`. */
  recognise(stats: PromisesStats, place: Place): Inode | undefined {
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

  isSame(inode: Inode, stats: PromisesStats, hasSameName: boolean): boolean {
    if (inode === this.top) inode.stampNs = stampOf(stats);
    return this.identities.confirm(inode, stats, hasSameName);
  }

  remember(stats: PromisesStats, place: Place): Inode {
    const inode = this.newInode(stats, place);
    this.forget(inode.key);
    this.removed.delete(inode.key);
    this.known.set(inode.key, inode);
    this.everKnown.add(inode.key);
    this.fileCount += 1;
    return inode;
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

  pathOf({ parent, name }: Place): string {
    if (parent === undefined) return name;
    // Mark the parent directory as recently used, so that it stays in the cache for as long as its files are used.
    this.known.get(parent.key);
    return pathIn({ path: this.pathOf(parent.places[0]!) }, name);
  }

  handleOf(inode: Inode): Uint8Array {
    SCRATCH.setBigUint64(0, this.top.key);
    SCRATCH.setBigUint64(8, inode.key);
    SCRATCH.setBigInt64(16, this.handleStampOf(inode));
    SCRATCH.setUint32(24, inode.generation);
    const handle = Buffer.allocUnsafe(HANDLE_BYTES);
    handle.set(SCRATCH_BYTES);
    return handle;
  }

  /** Returns the timestamp for a file's handle. It is 0 for the root, so that a new process can take over a mount. */
  private handleStampOf(inode: Inode): bigint {
    return inode === this.top ? 0n : inode.firstStampNs + this.volume;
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

  private forget(key: bigint): void {
    if (this.known.get(key) !== undefined) this.fileCount -= 1;
    this.known.delete(key);
    this.owned.delete(key);
  }
}
