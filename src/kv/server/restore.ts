import { stepByStep } from "../../base/steps.ts";
import { KvServerError } from "../errors.ts";
import { nextTurn } from "../front/real-ports.ts";
import { segmentNumber } from "../log/format.ts";
import type { Log } from "../log/log.ts";
import { SPARE_NAME } from "../log/spare-segment.ts";
import { type Identity, saveIdentity } from "../members/identity.ts";
import type { Disk } from "../ports.ts";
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
  /** The store of this directory began with the same file. */
  readonly onRestoredBefore: (file: string) => void;
}

/**
 * Puts the store that a server is to begin with in its place, if it is told of one.
 *
 * @returns the identity that belongs to the store
 * @throws KvServerError as `restore`; and `USAGE` when a restore was not finished, and nothing is said of
 *   another one: a part of a store must not pass for a new one
 */
export async function restoreIfAsked(
  file: StoredSnapshotFile | Survivor | undefined,
  parts: RestoreParts,
): Promise<Identity> {
  const { identity, disk } = parts;
  if (file !== undefined && !("salvage" in file)) return restore(file, parts);
  if (file !== undefined) return inherit(file, parts);
  if (identity.beganWith !== UNFINISHED) return identity;
  throw new KvServerError(
    "USAGE",
    `${disk.path}: the server ended before the snapshot was restored; start it with --restore again, or remove the directory`,
  );
}

/**
 * Gives a server that belongs to no cluster yet the store of a snapshot file, in the place of whatever it
 * has. One that belongs to the cluster that began with the file keeps what it has.
 *
 * The store gets it as if another server had sent it, and the log follows at the next opening, where it
 * begins after the snapshot's last entry (`consistency.ts`). So all servers of the new cluster begin at the
 * same position: with the same records, and with the sessions as they were, by which a write that is in the
 * file is not applied again.
 *
 * @returns the identity that belongs to the store
 * @throws KvServerError `USAGE` when the directory belongs to a cluster, or holds data of unknown origin,
 *   `DAMAGED` when the file is; there is no part of a store in the directory then that was not there before
 */
async function restore(file: StoredSnapshotFile, parts: RestoreParts): Promise<Identity> {
  const { disk } = parts;
  const { beganWith, mustLeap: _, wasAdded: __, ...identity } = parts.identity;
  const hash = await hashAtEndOf(file);
  if (identity.cluster !== null && (beganWith === hash || beganWith === leapingHash(hash))) {
    // The flag may stay in the unit file that starts the server.
    parts.onRestoredBefore(file.path);
    return parts.identity;
  }
  if (identity.cluster !== null) throw ofAnotherCluster(disk, file);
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
      `${where}${error.message}: nothing was restored; take another copy of the file, or another file`,
      error,
    );
  }
}

async function inherit(survivor: Survivor, parts: RestoreParts): Promise<Identity> {
  const { identity, disk } = parts;
  const heirOf = await survivor.name();
  if (identity.cluster === null)
    return survivor.salvage((file) => restore(file, { ...parts, identity: { ...identity, heirOf } }));
  if (identity.heirOf !== heirOf) throw ofAnotherCluster(disk, survivor);
  parts.onRestoredBefore(survivor.path);
  return identity;
}

function ofAnotherCluster(disk: Disk, { path }: { readonly path: string }): KvServerError {
  return new KvServerError(
    "USAGE",
    `${disk.path} belongs to a cluster already, which did not begin with ${path}; start the server without --restore to go on with what it has, or give it another --data-dir`,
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
    `${disk.path} holds data already, though identity.json does not say whose; nothing was restored: give the server another --data-dir`,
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
