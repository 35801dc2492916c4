import { KvServerError } from "../errors.ts";
import { segmentNumber } from "../log/format.ts";
import type { Log } from "../log/log.ts";
import { SPARE_NAME } from "../log/spare-segment.ts";
import { type Identity, saveIdentity } from "../members/identity.ts";
import type { Disk } from "../ports.ts";
import { SnapshotFileError } from "../snapshot-file/errors.ts";
import { hashAtEndOf, SnapshotFileReader, type StoredSnapshotFile } from "../snapshot-file/reader.ts";
import { restoredSession } from "../state/restored-leases.ts";
import { SnapshotError } from "../store/errors.ts";
import { MvccStore } from "../store/mvcc-store.ts";
import type { RecordStore } from "../store/record-store.ts";

/** In place of the hash as long as the store is not whole. */
const UNFINISHED = "unfinished";

export interface RestoreParts {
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
  file: StoredSnapshotFile | undefined,
  parts: RestoreParts,
): Promise<Identity> {
  if (file !== undefined) return restore(file, parts);
  const { identity, disk } = parts;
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
  const { beganWith, ...identity } = parts.identity;
  if (identity.cluster !== null && beganWith === (await hashAtEndOf(file))) {
    // The flag may stay in the unit file that starts the server.
    parts.onRestoredBefore(file.path);
    return parts.identity;
  }
  if (identity.cluster !== null)
    throw new KvServerError(
      "USAGE",
      `${disk.path} belongs to a cluster already, which did not begin with ${file.path}; start the server without --restore to go on with what it has, or give it another --data-dir`,
    );
  if (beganWith === undefined) await requireNoData(parts);
  await saveIdentity(disk, { ...identity, beganWith: UNFINISHED });
  await clear(parts);
  try {
    const restored = { ...identity, beganWith: await fill(file, parts) };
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

/**
 * A directory whose identity was lost passes for a new one, and yet may hold all that is left of a cluster.
 */
async function requireNoData({ disk, openLog, openRecords }: RestoreParts): Promise<void> {
  const log = await openLog();
  await log.close();
  const records = await openRecords();
  const { appliedIndex } = MvccStore.open(records).recovered;
  await records.close();
  if (log.lastIndex === 0 && appliedIndex === 0) return;
  throw new KvServerError(
    "USAGE",
    `${disk.path} holds data already, though identity.json does not say whose; nothing was restored: give the server another --data-dir`,
  );
}

/** Removes log and store, if there are any, and nothing else that lies there. */
async function clear({ disk, logDisk, storeFiles }: RestoreParts): Promise<void> {
  const isOfLog = (name: string): boolean => name === SPARE_NAME || segmentNumber(name) !== undefined;
  for (const name of await logDisk.list()) if (isOfLog(name)) await logDisk.remove(name);
  await logDisk.syncDirectory();
  for (const name of await disk.list()) if (storeFiles.includes(name)) await disk.remove(name);
  await disk.syncDirectory();
}

/** @returns the hash of the file */
async function fill(
  file: StoredSnapshotFile,
  { openLog, openRecords, onBegin }: RestoreParts,
): Promise<string> {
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
    // Nothing else happens in this process yet.
    const pause = (): Promise<void> => Promise.resolve();
    await incoming.switchTo({ logId, appliedIndex, appliedTerm, logTimeMs }, origin, pause);
    return Buffer.from(reader.hash).toString("hex");
  } finally {
    await records.close();
  }
}
