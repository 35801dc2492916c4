import { resolve } from "node:path";
import { stepByStep } from "../../../base/steps.ts";
import { nextTurn } from "../../front/real-ports.ts";
import type { Disk } from "../../platform/ports.ts";
import { KvServerError } from "../../platform/server-error.ts";
import { segmentNumber } from "../log/format.ts";
import type { Log } from "../log/log.ts";
import { SPARE_NAME } from "../log/spare-segment.ts";
import { type Identity, saveIdentity } from "../members/identity.ts";
import { SnapshotFileError } from "../snapshot-file/errors.ts";
import { hashAtEndOf, SnapshotFileReader, type StoredSnapshotFile } from "../snapshot-file/reader.ts";
import { restoredSession } from "../state/restored-leases.ts";
import { SnapshotError } from "../store/format/errors.ts";
import type { RecordStore } from "../store/format/record-store.ts";
import { MvccStore } from "../store/mvcc-store.ts";
import { leapingHash } from "./leaping.ts";

/** In place of the hash as long as the store is not whole. */
const UNFINISHED = "unfinished";

/** The data directory of a server that has outlived its cluster. */
export interface Survivor {
  readonly path: string;
  /** See `Identity.heirOf`. */
  readonly name: () => Promise<string>;
  /** Makes a snapshot file of it, for as long as `use` takes. */
  readonly salvage: <Result>(use: (file: StoredSnapshotFile) => Promise<Result>) => Promise<Result>;
}

/** A `--restore` path that cannot be read. That is an error only if the server still needs it. */
export interface UnreadableSource {
  readonly path: string;
  readonly error: KvServerError;
}

export type RestoreSource = StoredSnapshotFile | Survivor | UnreadableSource;

export interface RestoreParts {
  /** The revision that this server proposes for the leap; undefined: revisions continue where the file ends. */
  readonly propose?: ((revision: number) => number) | undefined;
  readonly identity: Identity;
  /** The data directory. */
  readonly disk: Disk;
  /** The log's directory. */
  readonly logDisk: Disk;
  /** The names of the store's files in the data directory. */
  readonly storeFiles: readonly string[];
  readonly openLog: () => Promise<Log>;
  readonly openRecords: () => Promise<RecordStore>;
  /** It is known how far the file goes, and the work begins. */
  readonly onBegin: (file: string, revision: number) => void;
  /** The directory was restored from this source before. The source may have been deleted or overwritten since. */
  readonly onRestoredBefore: (file: string, isUnchanged: boolean) => void;
}

/**
 * Puts the store that a server is to begin with in its place, if it is told of one.
 *
 * @returns the identity that belongs to the store
 * @throws KvServerError as `restore`; and `USAGE` when a restore was not finished, and nothing is said of
 *   another one: a part of a store must not pass for a new one
 */
export async function restoreIfAsked(
  source: RestoreSource | undefined,
  parts: RestoreParts,
): Promise<Identity> {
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
 * Gives a server that belongs to no cluster yet the store of a snapshot file, in the place of whatever it
 * has.
 *
 * The store gets it as if another server had sent it, and the log follows at the next opening, where it
 * begins after the snapshot's last entry (`consistency.ts`). So all servers of the new cluster begin at the
 * same position: with the same records, and with the sessions as they were, by which a write that is in the
 * file is not applied again.
 *
 * @returns the identity that belongs to the store
 * @throws KvServerError `USAGE` when the directory holds data of unknown origin,
 *   `DAMAGED` when the file is; there is no part of a store in the directory then that was not there before
 */
async function restore(file: StoredSnapshotFile, parts: RestoreParts): Promise<Identity> {
  const { disk } = parts;
  const { beganWith, mustLeap: _, wasAdded: __, ...identity } = parts.identity;
  const hash = await hashAtEndOf(file);
  if (beganWith === undefined) await requireNoData(parts);
  await saveIdentity(disk, { ...identity, beganWith: UNFINISHED });
  await clear(parts);
  try {
    const revision = await fill(file, parts);
    // Other servers may know its incarnation from an earlier try.
    const incarnation = beganWith === leapingHash(hash) ? identity.incarnation : parts.propose?.(revision);
    const restored: Identity =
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

async function restoreFrom(source: RestoreSource, parts: RestoreParts): Promise<Identity> {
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
async function keepRestored(source: RestoreSource, parts: RestoreParts): Promise<Identity> {
  const { identity, disk } = parts;
  const path = resolve(source.path);
  const isUnchanged = await isOriginOf(identity, source);
  const isPathUnrecorded = identity.beganWith !== undefined && identity.restoredFrom === undefined;
  const isLeftOver = isUnchanged || identity.restoredFrom === path || (isPathUnrecorded && "error" in source);
  if (!isLeftOver) throw "error" in source ? source.error : ofAnotherCluster(disk, source);
  parts.onRestoredBefore(source.path, isUnchanged);
  if (!isUnchanged || identity.restoredFrom === path) return identity;
  const updated = { ...identity, restoredFrom: path };
  await saveIdentity(disk, updated);
  return updated;
}

async function isOriginOf({ beganWith, heirOf }: Identity, source: RestoreSource): Promise<boolean> {
  if ("error" in source) return false;
  try {
    if ("salvage" in source) return heirOf === (await source.name());
    const hash = await hashAtEndOf(source);
    return beganWith === hash || beganWith === leapingHash(hash);
  } catch {
    // A damaged or half-written source must not keep a server with intact data from starting.
    return false;
  }
}

function ofAnotherCluster(disk: Disk, { path }: { readonly path: string }): KvServerError {
  if (resolve(path) === disk.path)
    return new KvServerError(
      "USAGE",
      `--restore=${path} is this server's own data directory; run "kv_server --data-dir=${path} --salvage=FILE", and restore FILE into an empty data directory on every server (see docs/backup.md)`,
    );
  return new KvServerError(
    "USAGE",
    `${disk.path} already belongs to a cluster that was not restored from ${path}; start the server without --restore to keep its data, or give it another --data-dir`,
  );
}

/**
 * A directory whose identity was lost passes for a new one, and yet may hold all that is left of a cluster.
 */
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

/** Empties a data directory for a server that the cluster has just added. Half of that never passes for a store. */
export async function startAfresh(
  identity: Identity,
  parts: Pick<RestoreParts, "disk" | "logDisk" | "storeFiles">,
): Promise<Identity> {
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
  const isOfLog = (name: string): boolean => name === SPARE_NAME || segmentNumber(name) !== undefined;
  for (const name of await logDisk.list()) if (isOfLog(name)) await logDisk.remove(name);
  await logDisk.syncDirectory();
  for (const name of await disk.list()) if (storeFiles.includes(name)) await disk.remove(name);
  await disk.syncDirectory();
}

/** @returns the revision of the file */
async function fill(
  file: StoredSnapshotFile,
  { openLog, openRecords, onBegin }: RestoreParts,
): Promise<number> {
  const reader = await SnapshotFileReader.open(file);
  onBegin(file.path, reader.about.revision);
  const log = await openLog();
  const { id: logId, durableSequence: logSequence } = log;
  await log.close();
  const records = await openRecords();
  try {
    // No server gives a client what it has still to clean.
    const missing = { ...reader.about.missing, cleaned: reader.about.missing.gapsUntil };
    const incoming = MvccStore.open(records).receiveSnapshot(missing);
    for await (const piece of reader.pieces()) {
      incoming.addSessions(piece.sessions.map((item) => restoredSession(item, reader.about.logTimeMs)));
      if (piece.records.length > 0) await incoming.addRecords(piece.records);
    }
    const { appliedIndex, appliedTerm, logTimeMs } = reader.about;
    const origin = { term: appliedTerm, logSequence };
    await incoming.switchTo({ logId, appliedIndex, appliedTerm, logTimeMs }, origin, nextTurn);
    return reader.about.revision;
  } finally {
    await records.close();
  }
}
