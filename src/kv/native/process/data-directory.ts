import { totalmem } from "node:os";
import { join } from "node:path";
import { errnoOf } from "../../../base/system-error.ts";
import { type OnSync, timedDisk } from "../../front/monitor/timed-disk.ts";
import { nextTurn, realClock, realRandom } from "../../front/real-ports.ts";
import type { Disk } from "../../platform/ports.ts";
import { KvServerError } from "../../platform/server-error.ts";
import { Log } from "../log/log.ts";
import type { LogOpening } from "../log/log-options.ts";
import {
  type Identity,
  loadAnyIdentity,
  loadIdentity,
  renewIdentity,
  settleIdentity,
} from "../members/identity.ts";
import { IMAGE_FILES, openImage } from "../node/background/image-keeper.ts";
import { openingLimitBytes } from "../node/key-memory.ts";
import type { StoredSnapshotFile } from "../snapshot-file/reader.ts";
import type { RecordStore } from "../store/format/record-store.ts";
import type { KeyImage } from "../store/index/key-image.ts";
import { ARENA_LIMIT_BYTES } from "../store/index/ref.ts";
import { LmdbRecordStore } from "../store/lmdb/lmdb-record-store.ts";
import { RECORD_CACHE_BYTES } from "../store/record-cache.ts";
import { LOG_DIRECTORY, STORE_FILE } from "./directory-copy.ts";
import { DirectoryLock } from "./directory-lock.ts";
import type { DiskWatchdog } from "./disk-watchdog.ts";
import type { ServerEvent } from "./events.ts";
import { type FileSystem, fileSystemAt, keepBlocks, networkRefused } from "./file-system.ts";
import { proposalOf } from "./leaping.ts";
import { type OpenState, openState } from "./open-state.ts";
import { RealDisk, type RequireHeld } from "./real-disk.ts";
import { type RestoreSource, restoreIfAsked, startAfresh, type UnreadableSource } from "./restore.ts";
import { survivorAt } from "./salvage.ts";
import { toServerError } from "./to-server-error.ts";

const MEMORY_BYTES = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);

/** For keys, when nobody says otherwise: half of the machine's memory, or of what the container allows. */
export const KEY_MEMORY_BYTES: number = Math.min(MEMORY_BYTES / 2, ARENA_LIMIT_BYTES);

/** A segment is filled with zeros before it is used, and a new server waits for that. */
const FIRST_SEGMENT_BYTES = 1 << 20;

export { STORE_FILE };

/** LMDB maps it, and makes it again where it is missing. */
const STORE_LOCK = `${STORE_FILE}-lock`;
const STORE_FILES = [STORE_FILE, STORE_LOCK, ...IMAGE_FILES];

export interface DataDirectoryOptions {
  readonly id: number;
  /** True: `id` holds only for forming a cluster, and is 0 if the server forms none. Default: false. */
  readonly isIdAutomatic?: boolean;
  /** True: the cluster has just added this server, and whatever the directory holds is removed. Default: false. */
  readonly isAdded?: boolean;
  readonly advertise: string;
  readonly dataDir: string;
  /** The store that a new cluster is to begin with. */
  readonly restore?: StoredSnapshotFile | { readonly directory: string } | UnreadableSource;
  /** True: its revisions continue where that ends, and are given again. Default: false, they leap. */
  readonly keepRevisions?: boolean;
  /**
   * True: if the end of the log is lost, the server goes on as if it had never existed. Default: false, see
   * `Identity.former`.
   */
  readonly acceptLoss?: boolean;
  /** Goes on a network file system all the same. Default: false. */
  readonly acceptNetworkDisk?: boolean;
  /** What keys and their history may take in memory. Default: half of what there is. */
  readonly keyMemoryBytes?: number;
  readonly onEvent: (event: ServerEvent) => void;
  /** Is told how long each sync of the log took. Default: nobody is. */
  readonly onLogSync?: OnSync;
  /** Tracks the writes to the log and the store. Default: they are not tracked. */
  readonly watchdog?: DiskWatchdog;
}

/** Everything that a server has on its disk, opened and locked. */
export interface DataDirectory extends OpenState {
  readonly lock: DirectoryLock;
  readonly disk: RealDisk;
  readonly logDisk: RealDisk;
}

/**
 * Opens the data directory, part by part; what was opened before a failure is closed again.
 *
 * @param requireStart  rejects when the server cannot start for another reason. It is asked before anything
 *   is changed, since another server may use the directory after all, whose lock somebody has removed.
 * @throws KvServerError
 */
export async function openDataDirectory(
  options: DataDirectoryOptions,
  requireStart: () => Promise<void>,
): Promise<DataDirectory> {
  const { dataDir, acceptLoss = false, keyMemoryBytes = KEY_MEMORY_BYTES } = options;
  const watch = options.watchdog?.watch ?? ((operation) => operation);
  const undo: (() => Promise<void>)[] = [];
  try {
    const lock = new DirectoryLock(dataDir);
    const requireHeld = (withinMs?: number): void => lock.requireHeld(withinMs);
    const disk = await watch(openDirectory(dataDir, requireHeld));
    undo.push(() => disk.close());
    const fileSystem = await requireOwnDisk(options);
    await lock.acquire();
    undo.push(() => lock.release());
    await requireStart();
    lock.take((error) => options.onEvent({ kind: "failed", error }));
    const logDisk = await watch(RealDisk.open(join(dataDir, LOG_DIRECTORY), requireHeld));
    undo.push(() => logDisk.close());
    if (fileSystem.kind === "copyOnWrite") await prepareCopyOnWrite(options, disk, logDisk);
    const watched = options.watchdog?.watchDisk(disk) ?? disk;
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
      onBegin: (file, revision) => options.onEvent({ kind: "restoring", file, revision }),
      onRestoredBefore: (file, isUnchanged) =>
        options.onEvent({ kind: isUnchanged ? "restoredBefore" : "restoreSourceChanged", file }),
    });
    const identity = acceptLoss ? await acceptEarlierLoss(disk, restored) : restored;
    const renew = async (): Promise<Identity> =>
      acceptLoss ? identity : renewIdentity(watched, realRandom, identity);
    const hashKey = { low: realRandom.identifier() | 0, high: realRandom.identifier() | 0 };
    const limits = { indexBytes: openingLimitBytes(keyMemoryBytes), cacheBytes: RECORD_CACHE_BYTES, hashKey };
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
    undo.push(() => closeState(state));
    if (acceptLoss && !state.hasLostEnd && identity === restored) throw nothingLost(dataDir);
    if (acceptLoss) await leaveLostTerms(state.log);
    return { lock, disk, logDisk, ...state };
  } catch (error) {
    for (const close of undo.reverse()) await close();
    throw toServerError(error, options.dataDir);
  }
}

function openLogIn(logDisk: RealDisk, options: DataDirectoryOptions, how?: LogOpening): Promise<Log> {
  const { onLogSync = () => () => {}, watchdog } = options;
  const disk = timedDisk(watchdog?.watchDisk(logDisk) ?? logDisk, onLogSync);
  return Log.open(disk, { random: realRandom, firstSegmentBytes: FIRST_SEGMENT_BYTES, ...how });
}

function identityFor(options: DataDirectoryOptions, disk: Disk, logDisk: Disk): Promise<Identity> {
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
  { wasAdded, cluster }: Identity,
): RestoreSource | undefined {
  // The flag may stay in the command line that all servers share.
  if (restore !== undefined && (isAdded || (wasAdded && cluster !== null))) {
    onEvent({ kind: "restoreIgnored" });
    return undefined;
  }
  if (restore === undefined || !("directory" in restore)) return restore;
  return survivorAt(restore.directory, dataDir, (message) => onEvent({ kind: "finding", message }));
}

/** Why a data directory cannot be made, if its name is the reason. */
const NO_DIRECTORY: Readonly<Record<string, string>> = {
  EEXIST: "is not a directory",
  ENOTDIR: "has a path component that is not a directory",
  ENOENT: "cannot be created, because the file system does not allow new directories",
};

/** Makes the directory if need be. */
async function openDirectory(dataDir: string, requireHeld: RequireHeld): Promise<RealDisk> {
  try {
    return await RealDisk.open(dataDir, requireHeld);
  } catch (error) {
    const problem = NO_DIRECTORY[errnoOf(error) ?? ""];
    if (problem === undefined) throw error;
    throw new KvServerError("USAGE", `--data-dir=${dataDir} ${problem}; choose another path`, error);
  }
}

/** @throws KvServerError `USAGE` on a network file system */
async function requireOwnDisk(options: DataDirectoryOptions): Promise<FileSystem> {
  const { dataDir, acceptNetworkDisk = false, onEvent } = options;
  const fileSystem = await fileSystemAt(dataDir);
  const { kind, name } = fileSystem;
  if (kind === "network" && !acceptNetworkDisk) throw networkRefused(dataDir, name);
  if (kind === "network" || kind === "ofProgram") onEvent({ kind: "unusualDisk", fileSystem: kind, name });
  return fileSystem;
}

/** Prepares for a full disk. Files of an earlier version stay as they are, except LMDB's lock. */
async function prepareCopyOnWrite(
  { onEvent }: DataDirectoryOptions,
  disk: RealDisk,
  logDisk: RealDisk,
): Promise<void> {
  if (!(await keepBlocks([disk.path, logDisk.path])))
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
  await records.close();
  await log.close();
}

/** The server waits to be readmitted, and is to go on without that. */
async function acceptEarlierLoss(disk: RealDisk, identity: Identity): Promise<Identity> {
  const { former } = identity;
  return former === undefined ? identity : settleIdentity(disk, { ...identity, incarnation: former });
}

/**
 * The lost entries belong to terms that this server may not know any more. If it led in one of them, its
 * entries could not be told from those that other servers still have. So it goes on in one that nobody has
 * come to: there was never an election in each millisecond since 1970. After another loss it is a later one.
 */
async function leaveLostTerms(log: Log): Promise<void> {
  await log.enterTerm(Math.max(log.recovered.hardState.currentTerm + 1, realClock.timeOfDayMs()), 0);
}

/** Probably the flag was left in a script, where it would do harm one day. */
function nothingLost(dataDir: string): KvServerError {
  return new KvServerError("USAGE", `${dataDir}: nothing is lost; start the server without --accept-loss`);
}
