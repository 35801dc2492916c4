import { resolve } from "node:path";
import { closing } from "../../../base/closing.ts";
import { stepByStep } from "../../../base/steps.ts";
import type { OnEvent } from "../../events/events.ts";
import { nextTurn } from "../../front/real-ports.ts";
import type { Disk } from "../../platform/ports.ts";
import { KvServerError } from "../../platform/server-error.ts";
import { SnapshotFileError } from "../../snapshot-file/errors.ts";
import { hashAtEndOf, SnapshotFileReader, type StoredSnapshotFile } from "../../snapshot-file/reader.ts";
import { segmentNumber } from "../log/format.ts";
import type { Log } from "../log/log.ts";
import { SPARE_NAME } from "../log/spare-segment.ts";
import { type DirectoryIdentity, saveIdentity } from "../members/identity.ts";
import { restoredStateItem } from "../state/restored-leases.ts";
import { SnapshotError } from "../store/format/errors.ts";
import type { RecordStore } from "../store/format/record-store.ts";
import { MvccStore } from "../store/mvcc-store.ts";
import { leapingHash } from "./leaping.ts";

/**
 * The value of `DirectoryIdentity.beganWith` while a restore is in progress. The backup's hash replaces it at the end.
 */
const UNFINISHED = "unfinished";

/** The data directory of a server that has outlived its cluster. */
export interface Survivor {
  readonly path: string;
  /** Returns the surviving server's cluster id and server id, as stored in `DirectoryIdentity.heirOf`. */
  readonly name: () => Promise<string>;
  /** Converts the directory to a temporary snapshot file, which exists until `use` has finished. */
  readonly salvage: <Result>(use: (file: StoredSnapshotFile) => Promise<Result>) => Promise<Result>;
}

/** A `--restore` path that cannot be read. That is an error only if the server still needs it. */
export interface UnreadableSource {
  readonly path: string;
  readonly error: KvServerError;
}

export type RestoreSource = StoredSnapshotFile | Survivor | UnreadableSource;

export interface RestoreParts {
  /**
   * Proposes the revision to jump to after the restore. If undefined, the cluster continues at the backup's revision.
   */
  readonly propose?: ((revision: number) => number) | undefined;
  readonly identity: DirectoryIdentity;
  /** The data directory. */
  readonly disk: Disk;
  /** The log's directory. */
  readonly logDisk: Disk;
  /** The names of the store's files in the data directory. */
  readonly storeFiles: readonly string[];
  readonly openLog: () => Promise<Log>;
  readonly openRecords: () => Promise<RecordStore>;
  readonly onEvent: OnEvent;
}

/**
 * Restores the store from `source`, if that is given and the server does not belong to a cluster yet.
 * @returns the identity that belongs to the store
 * @throws KvServerError as `restore` does. It also throws `USAGE` if an earlier restore was interrupted and no source
 *   is given, because a partial store must not be mistaken for a new store.
 */
export async function restoreIfAsked(
  source: RestoreSource | undefined,
  parts: RestoreParts,
): Promise<DirectoryIdentity> {
  const { identity, disk } = parts;
  if (source !== undefined)
    return identity.cluster === null ? restoreFrom(source, parts) : keepRestored(source, parts);
  if (identity.beganWith !== UNFINISHED) return identity;
  throw new KvServerError(
    "USAGE",
    `${disk.path}: the server exited before the restore finished; start it with --restore again, or remove the directory`,
  );
}

/**
 * Replaces the store of a server that has no cluster yet with the content of a snapshot file.
 *
 * The file is installed like a snapshot from another server. When the log is next opened, it restarts after the
 * snapshot's last entry (`consistency.ts`). All servers of the new cluster therefore start at the same position, with
 * the same records and state items. The sessions prevent a write in the backup from being applied again.
 * @returns the identity that belongs to the store
 * @throws KvServerError `USAGE` if the directory holds data of unknown origin, or `DAMAGED` if the file is damaged.
 *   Neither case leaves a partly restored store.
 */
async function restore(file: StoredSnapshotFile, parts: RestoreParts): Promise<DirectoryIdentity> {
  const { disk } = parts;
  const { beganWith, mustLeap: _, wasAdded: __, ...identity } = parts.identity;
  const hash = await hashAtEndOf(file);
  if (beganWith === undefined) await requireNoData(parts);
  await saveIdentity(disk, { ...identity, beganWith: UNFINISHED });
  await clear(parts);
  try {
    const revision = await fill(file, parts);
    // Keep the incarnation of an earlier attempt with this file, because other servers may already know it.
    const incarnation = beganWith === leapingHash(hash) ? identity.incarnation : parts.propose?.(revision);
    const restored: DirectoryIdentity =
      parts.propose === undefined
        ? { ...identity, beganWith: hash }
        : { ...identity, incarnation: incarnation!, beganWith: leapingHash(hash), mustLeap: true };
    await saveIdentity(disk, restored);
    return restored;
  } catch (error) {
    if (!(error instanceof SnapshotFileError || error instanceof SnapshotError)) throw error;
    await clear(parts);
    await saveIdentity(disk, identity);
    const where = error instanceof SnapshotFileError ? "" : `${file.path}: `;
    throw new KvServerError(
      "DAMAGED",
      `${where}${error.message}: nothing was restored; use another copy of the file, or another backup`,
      error,
    );
  }
}

async function restoreFrom(source: RestoreSource, parts: RestoreParts): Promise<DirectoryIdentity> {
  if ("error" in source) throw source.error;
  const { heirOf: _, ...before } = parts.identity;
  const identity = { ...before, restoredFrom: resolve(source.path) };
  if (!("salvage" in source)) return restore(source, { ...parts, identity });
  const heirOf = await source.name();
  return source.salvage((file) => restore(file, { ...parts, identity: { ...identity, heirOf } }));
}

/**
 * Accepts a `--restore` flag that has stayed on the command line of a restored server, even if the backup was
 * rotated or deleted since. Nothing is restored.
 *
 * @throws KvServerError `USAGE` if the flag names another source, since the operator then expects a restore
 */
async function keepRestored(source: RestoreSource, parts: RestoreParts): Promise<DirectoryIdentity> {
  const { identity, disk } = parts;
  const path = resolve(source.path);
  const isUnchanged = await isOriginOf(identity, source);
  const isPathUnrecorded = identity.beganWith !== undefined && identity.restoredFrom === undefined;
  const isLeftOver = isUnchanged || identity.restoredFrom === path || (isPathUnrecorded && "error" in source);
  if (!isLeftOver) throw "error" in source ? source.error : otherClusterError(disk, source);
  parts.onEvent({ kind: isUnchanged ? "restoredBefore" : "restoreSourceChanged", file: source.path });
  if (!isUnchanged || identity.restoredFrom === path) return identity;
  const updated = { ...identity, restoredFrom: path };
  await saveIdentity(disk, updated);
  return updated;
}

async function isOriginOf({ beganWith, heirOf }: DirectoryIdentity, source: RestoreSource): Promise<boolean> {
  if ("error" in source) return false;
  try {
    if ("salvage" in source) return heirOf === (await source.name());
    const hash = await hashAtEndOf(source);
    return beganWith === hash || beganWith === leapingHash(hash);
  } catch {
    // Treat an unreadable backup as a mismatch instead of throwing, so that a server with intact data can still start.
    return false;
  }
}

function otherClusterError(disk: Disk, { path }: { readonly path: string }): KvServerError {
  if (resolve(path) === disk.path)
    return new KvServerError(
      "USAGE",
      `--restore=${path} is this server's own data directory; run "kv_server --data-dir=${path} --salvage=FILE", and restore FILE into an empty data directory on every server (see docs/operations/restore.md)`,
    );
  return new KvServerError(
    "USAGE",
    `${disk.path} already belongs to a cluster that was not restored from ${path}; start the server without --restore to keep its data, or give it another --data-dir`,
  );
}

/** Throws if the directory has data. Without its identity file it looks new, but may hold a cluster's last copy. */
async function requireNoData({ disk, openLog, openRecords }: RestoreParts): Promise<void> {
  const log = await openLog();
  await log.close();
  const records = await openRecords();
  const { appliedIndex } = (await stepByStep(MvccStore.opening(records), nextTurn)).recovered;
  await records.close();
  if (log.lastIndex === 0 && appliedIndex === 0) return;
  throw new KvServerError(
    "USAGE",
    `${disk.path} already contains data, but identity.json does not identify its server; nothing was restored: give the server another --data-dir`,
  );
}

/** Empties the data directory of a newly added server. It is marked as unfinished meanwhile, in case of a crash. */
export async function startAfresh(
  identity: DirectoryIdentity,
  parts: Pick<RestoreParts, "disk" | "logDisk" | "storeFiles">,
): Promise<DirectoryIdentity> {
  await saveIdentity(parts.disk, { ...identity, beganWith: UNFINISHED });
  await clear(parts);
  await saveIdentity(parts.disk, identity);
  return identity;
}

/** Removes log and store, if there are any, and nothing else that lies there. */
async function clear({
  disk,
  logDisk,
  storeFiles,
}: Pick<RestoreParts, "disk" | "logDisk" | "storeFiles">): Promise<void> {
  const isLogFile = (name: string): boolean => name === SPARE_NAME || segmentNumber(name) !== undefined;
  for (const name of await logDisk.list()) if (isLogFile(name)) await logDisk.remove(name);
  await logDisk.syncDirectory();
  for (const name of await disk.list()) if (storeFiles.includes(name)) await disk.remove(name);
  await disk.syncDirectory();
}

/** Loads a snapshot file into the empty store, and returns the file's revision. */
async function fill(
  file: StoredSnapshotFile,
  { openLog, openRecords, onEvent }: RestoreParts,
): Promise<number> {
  const reader = await SnapshotFileReader.open(file);
  onEvent({ kind: "restoring", file: file.path, revision: reader.about.revision });
  const log = await openLog();
  const { id: logId, durableSequence: logSequence } = log;
  await log.close();
  await using records = closing(await openRecords());
  // Mark the backup's compacted history as free of obsolete records, because a server removes
  // them before it sends a backup.
  const missing = { ...reader.about.missing, cleaned: reader.about.missing.gapsUntil };
  const incoming = MvccStore.open(records).receiveSnapshot(missing);
  for await (const piece of reader.pieces()) {
    incoming.addStateItems(piece.stateItems.map((item) => restoredStateItem(item, reader.about.logTimeMs)));
    if (piece.records.length > 0) await incoming.addRecords(piece.records);
  }
  const { appliedIndex, appliedTerm, logTimeMs } = reader.about;
  const origin = { term: appliedTerm, logSequence };
  await incoming.switchTo({ logId, appliedIndex, appliedTerm, logTimeMs }, origin, nextTurn);
  return reader.about.revision;
}
