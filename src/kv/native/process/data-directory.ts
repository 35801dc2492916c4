import { join } from "node:path";
import { memoryLimit } from "../../../base/memory-limit.ts";
import { errnoOf } from "../../../base/system-error.ts";
import type { OnEvent } from "../../events/events.ts";
import { type OnSync, timedDisk } from "../../front/monitor/timed-disk.ts";
import { nextTurn, realClock, realRandom } from "../../front/real-ports.ts";
import type { Disk } from "../../platform/ports.ts";
import { KvServerError } from "../../platform/server-error.ts";
import type { StoredSnapshotFile } from "../../snapshot-file/reader.ts";
import { Log } from "../log/log.ts";
import type { LogOpening } from "../log/log-options.ts";
import { segmentBytesFor } from "../log/segment-size.ts";
import {
  type DirectoryIdentity,
  loadAnyIdentity,
  loadIdentity,
  renewIdentity,
  settleIdentity,
} from "../members/identity.ts";
import { IMAGE_FILES, openImage } from "../node/background/image-keeper.ts";
import { openingLimitBytes } from "../node/key-memory.ts";
import { FIRST_SEGMENT_BYTES } from "../policy.ts";
import type { RecordStore } from "../store/format/record-store.ts";
import type { KeyImage } from "../store/index/key-image.ts";
import { LmdbRecordStore } from "../store/lmdb/lmdb-record-store.ts";
import { LOG_DIRECTORY, STORE_FILE } from "./directory-copy.ts";
import { DirectoryLock } from "./directory-lock.ts";
import type { DiskWatchdog } from "./disk-watchdog.ts";
import { disableCopyOnWrite, type FileSystem, fileSystemAt, networkRefused } from "./file-system.ts";
import { proposalOf } from "./leaping.ts";
import { memoryLimits } from "./memory-limits.ts";
import { type OpenState, openState } from "./open-state.ts";
import { hasDanglingLink, RealDisk, type RequireHeld } from "./real-disk.ts";
import { type RestoreSource, restoreIfAsked, startAfresh, type UnreadableSource } from "./restore.ts";
import { survivorAt } from "./salvage.ts";
import { toServerError } from "./to-server-error.ts";

export { STORE_FILE };

/** LMDB's lock file. LMDB maps it into memory, and recreates it if it is missing. */
const STORE_LOCK = `${STORE_FILE}-lock`;
const STORE_FILES = [STORE_FILE, STORE_LOCK, ...IMAGE_FILES];

export interface DataDirectoryOptions {
  readonly id: number;
  /** Whether `--id=auto` is used. If so, `id` applies only to forming a cluster, and is 0 otherwise. Default: false. */
  readonly isIdAutomatic?: boolean;
  /** Whether the cluster has just added this server. If so, the directory's old data is removed. Default: false. */
  readonly isAdded?: boolean;
  readonly advertise: string;
  readonly dataDir: string;
  /** The backup file, or a surviving server's data directory, from which to restore a new cluster. */
  readonly restore?: StoredSnapshotFile | { readonly directory: string } | UnreadableSource;
  /**
   * Whether a restored cluster continues at the backup's revision, and so may reuse revision numbers. By default it
   * jumps to a far higher revision.
   */
  readonly keepRevisions?: boolean;
  /**
   * Whether to continue without readmission if the end of the log is lost (see `DirectoryIdentity.former`). Default:
   * false.
   */
  readonly acceptLoss?: boolean;
  /** Whether to allow a data directory on a network file system. Default: false. */
  readonly acceptNetworkDisk?: boolean;
  /** The memory limit for the index of keys and their history. Default: half of the available memory. */
  readonly keyMemoryBytes?: number;
  readonly onEvent: OnEvent;
}

interface OpeningOptions extends DataDirectoryOptions {
  /** Measures the duration of each sync of the log. */
  readonly onLogSync: OnSync;
  /** Tracks the writes to the log and the store. */
  readonly watchdog: DiskWatchdog;
}

/** Everything that a server has on its disk, opened and locked. */
export interface DataDirectory extends OpenState {
  readonly lock: DirectoryLock;
  readonly disk: RealDisk;
  readonly logDisk: RealDisk;
}

/**
 * Locks and opens the data directory. After a failure, everything that was already opened is closed again.
 * @param requireStart rejects if the server cannot start for another reason, such as a port in use. It runs before any
 *   data is changed, in case a running server uses the directory and its lock was removed.
 * @throws KvServerError
 */
export async function openDataDirectory(
  options: OpeningOptions,
  requireStart: () => Promise<void>,
): Promise<DataDirectory> {
  const { bytes, ownBytes } = memoryLimit.latest;
  const { dataDir, acceptLoss = false, keyMemoryBytes = memoryLimits(ownBytes).keyBytes } = options;
  const { watch } = options.watchdog;
  try {
    await using undo = new AsyncDisposableStack();
    const lock = new DirectoryLock(dataDir);
    const requireHeld = (withinMs?: number): void => lock.requireHeld(withinMs);
    const disk = await watch(openDirectory(dataDir, requireHeld));
    undo.defer(() => disk.close());
    const fileSystem = await requireLocalDisk(options);
    await lock.acquire();
    undo.defer(() => lock.release());
    await requireStart();
    lock.take((error) => options.onEvent({ kind: "failed", error }));
    const logDisk = await watch(RealDisk.open(join(dataDir, LOG_DIRECTORY), requireHeld));
    undo.defer(() => logDisk.close());
    if (fileSystem.kind === "copyOnWrite") await prepareCopyOnWrite(options, disk, logDisk);
    const watched = options.watchdog.watchDisk(disk);
    const found = await identityFor(options, watched, logDisk);
    const openLog = (how?: LogOpening): Promise<Log> => openLogIn(logDisk, options, how);
    const openRecords = (): Promise<RecordStore> =>
      LmdbRecordStore.open(join(dataDir, STORE_FILE), undefined, requireHeld, watch);
    const restored = await restoreIfAsked(originOf(options, found), {
      propose: options.keepRevisions
        ? undefined
        : (revision) => proposalOf(revision, realClock.timeOfDayMs(), realRandom.identifier()),
      identity: found,
      disk: watched,
      logDisk,
      storeFiles: STORE_FILES,
      openLog,
      openRecords,
      onEvent: options.onEvent,
    });
    const identity = acceptLoss ? await acceptEarlierLoss(disk, restored) : restored;
    const renew = async (): Promise<DirectoryIdentity> =>
      acceptLoss ? identity : renewIdentity(watched, realRandom, identity);
    const hashKey = { low: realRandom.identifier() | 0, high: realRandom.identifier() | 0 };
    const limits = {
      indexBytes: openingLimitBytes(keyMemoryBytes),
      cacheBytes: memoryLimits(bytes).cacheBytes,
      hashKey,
    };
    const openIndex = (): Promise<KeyImage | undefined> => openImage(disk, hashKey);
    const state = await openState({
      identity,
      renew,
      openLog,
      openRecords,
      openImage: openIndex,
      dataDir,
      limits,
      pause: nextTurn,
    });
    undo.defer(() => closeState(state));
    if (acceptLoss && !state.hasLostEnd && identity === restored) throw nothingLost(dataDir);
    if (acceptLoss) await enterUnusedTerm(state.log);
    undo.move();
    return { lock, disk, logDisk, ...state };
  } catch (error) {
    throw toServerError(error, options.dataDir);
  }
}

async function openLogIn(logDisk: RealDisk, options: OpeningOptions, how?: LogOpening): Promise<Log> {
  const { onLogSync, watchdog } = options;
  const disk = timedDisk(watchdog.watchDisk(logDisk), onLogSync);
  const freeBytes = async (): Promise<number | undefined> => (await logDisk.space())?.freeBytes;
  const segmentBytes = segmentBytesFor((await logDisk.space())?.totalBytes);
  const sizes = { segmentBytes, firstSegmentBytes: FIRST_SEGMENT_BYTES };
  return Log.open(disk, { random: realRandom, freeBytes, ...sizes, ...how });
}

function identityFor(options: DataDirectoryOptions, disk: Disk, logDisk: Disk): Promise<DirectoryIdentity> {
  const { id: server, advertise: address } = options;
  if (options.isAdded !== true)
    return (options.isIdAutomatic ? loadAnyIdentity : loadIdentity)(disk, realRandom, server, address);
  const identity = {
    server,
    incarnation: realRandom.identifier(),
    address,
    cluster: null,
    wasAdded: true,
  } as const;
  return startAfresh(identity, { disk, logDisk, storeFiles: STORE_FILES });
}

function originOf(
  { restore, dataDir, isAdded, onEvent }: DataDirectoryOptions,
  { wasAdded, cluster }: DirectoryIdentity,
): RestoreSource | undefined {
  // An added server ignores --restore, which may remain in a command line that all servers share.
  if (restore !== undefined && (isAdded || (wasAdded && cluster !== null))) {
    onEvent({ kind: "restoreIgnored" });
    return undefined;
  }
  if (restore === undefined || !("directory" in restore)) return restore;
  return survivorAt(restore.directory, dataDir, (message) => onEvent({ kind: "finding", message }));
}

/** Messages for the error codes which mean that no directory can be created at the given path. */
const NO_DIRECTORY: Readonly<Record<string, string>> = {
  EEXIST: "is not a directory",
  ENOTDIR: "has a path component that is not a directory",
  ENOENT: "cannot be created, because the file system does not allow new directories",
};

/** Opens the data directory, and creates it if necessary. */
async function openDirectory(dataDir: string, requireHeld: RequireHeld): Promise<RealDisk> {
  try {
    return await RealDisk.open(dataDir, requireHeld);
  } catch (error) {
    const code = errnoOf(error) ?? "";
    const problem = NO_DIRECTORY[code === "ENOENT" && hasDanglingLink(dataDir) ? "EEXIST" : code];
    if (problem === undefined) throw error;
    throw new KvServerError("USAGE", `--data-dir=${dataDir} ${problem}; choose another path`, error);
  }
}

/** @throws KvServerError `USAGE` on a network file system */
async function requireLocalDisk(options: DataDirectoryOptions): Promise<FileSystem> {
  const { dataDir, acceptNetworkDisk = false, onEvent } = options;
  const fileSystem = await fileSystemAt(dataDir);
  const { kind, name } = fileSystem;
  if (kind === "network" && !acceptNetworkDisk) throw networkRefused(dataDir, name);
  if (kind === "network" || kind === "ofProgram") onEvent({ kind: "unusualDisk", fileSystem: kind, name });
  return fileSystem;
}

/**
 * Disables copy-on-write on btrfs, so that overwrites still work on a full disk. That affects only new files, so LMDB's
 * lock file is recreated. Other existing files stay as they are.
 */
async function prepareCopyOnWrite(
  { onEvent }: DataDirectoryOptions,
  disk: RealDisk,
  logDisk: RealDisk,
): Promise<void> {
  if (!(await disableCopyOnWrite([disk.path, logDisk.path])))
    onEvent({ kind: "unusualDisk", fileSystem: "copyOnWrite", name: "btrfs" });
  else if ((await disk.list()).includes(STORE_LOCK)) await disk.remove(STORE_LOCK);
}

export async function closeDataDirectory({
  records,
  log,
  disk,
  logDisk,
  lock,
}: DataDirectory): Promise<void> {
  await closeState({ records, log });
  await logDisk.close();
  await disk.close();
  await lock.release();
}

async function closeState({ records, log }: Pick<OpenState, "records" | "log">): Promise<void> {
  await records.close().finally(() => log.close());
}

/** Restores the previous incarnation of a server that is waiting for readmission, so that it starts without it. */
async function acceptEarlierLoss(disk: RealDisk, identity: DirectoryIdentity): Promise<DirectoryIdentity> {
  const { former } = identity;
  return former === undefined ? identity : settleIdentity(disk, { ...identity, incarnation: former });
}

/**
 * Moves to an unused term after the end of the log was lost. The server may have forgotten the lost entries' terms. If
 * it led one of those terms again, its entries would be indistinguishable from those that other servers still have. The
 * current time in milliseconds is unused as a term, because elections are less frequent than that, and it is higher
 * after each further loss.
 */
async function enterUnusedTerm(log: Log): Promise<void> {
  await log.enterTerm(Math.max(log.recovered.hardState.currentTerm + 1, realClock.timeOfDayMs()), 0);
}

/** Builds the error for an unnecessary `--accept-loss`. Left in a script, the flag would hide a real loss later. */
function nothingLost(dataDir: string): KvServerError {
  return new KvServerError("USAGE", `${dataDir}: nothing is lost; start the server without --accept-loss`);
}
